use std::time::Duration;

use jackdaw_broker_core::metadata::record_versions::Unread;
use jackdaw_quorum::ProposeError;

use super::*;
use crate::topics::MetadataError;

/// On KAFKA_STORAGE_ERROR, Java's admin client and Kafka Streams give up.
#[test]
fn a_refusal_is_final_only_if_no_other_node_and_no_second_attempt_can_change_it() {
    let proposed = |error| ChangeError::Storage(MetadataError::Propose(error));
    let full = || ProposeError::NoRoom { why: "the disk is full".to_owned() };
    let waits = ProposeError::WaitsForRoom { why: "the disk is full".to_owned() };
    let ended = ProposeError::Fatal("it was stopped".to_owned());
    for (error, code) in [
        (ChangeError::NotController { leader: None }, ResponseError::NotController),
        (ChangeError::GivesWay(full()), ResponseError::NotController),
        (ChangeError::Storage(MetadataError::Stopped), ResponseError::NotController),
        (proposed(ProposeError::NotLeader { leader: None }), ResponseError::NotController),
        (proposed(ProposeError::Deposed { leader: None }), ResponseError::NotController),
        (proposed(ended), ResponseError::NotController),
        (proposed(ProposeError::TimedOut { within: Duration::ZERO }), ResponseError::RequestTimedOut),
        (ChangeError::Unread(Unread { node: 2 }), ResponseError::UnsupportedVersion),
        (proposed(full()), ResponseError::KafkaStorageError),
        (proposed(waits), ResponseError::KafkaStorageError),
        (proposed(ProposeError::TooLarge { bytes: 2, limit: 1 }), ResponseError::PolicyViolation),
    ] {
        assert_eq!(change(&error).error, code, "{error:?}");
        assert_eq!(not_changed(&NotChanged::from(error)).error, code);
    }
    let no_logs = NotChanged::from("every log directory is full".to_owned());
    assert_eq!(not_changed(&no_logs).error, ResponseError::KafkaStorageError);
    let ended = MembershipError::Fatal("it was stopped".to_owned());
    assert_eq!(membership(&ended).error, ResponseError::NotLeaderOrFollower);
}
