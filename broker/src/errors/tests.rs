use std::time::Duration;

use jackdaw_broker_core::metadata::record_versions::Unread;
use jackdaw_quorum::ProposeError;

use super::*;
use crate::topics::MetadataError;

/// On KAFKA_STORAGE_ERROR, Java's admin client and Kafka Streams give up.
#[test]
fn a_refusal_is_final_only_if_no_other_node_and_no_second_attempt_can_change_it() {
    let proposed = |error| ChangeError::Storage(MetadataError::Propose(error));
    let full = || ProposeError::NoDiskSpace { why: "the disk is full".to_owned() };
    let waits = ProposeError::WaitsForDiskSpace { why: "the disk is full".to_owned() };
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

#[test]
fn an_old_release_gets_only_codes_that_it_knows() {
    for release in [Release::V0_8_1, Release::V0_9, Release::V0_10_1, Release::V0_10_2] {
        for code in (-1..140).filter(|code| ![29, 30].contains(code)) {
            let known = release.code(code);
            assert!(known <= release as i16 && (known == 0) == (code == 0), "{code} became {known}");
            assert!(known == code || code > release as i16, "{code} became {known}");
        }
    }
    assert_eq!([16, 28, 29].map(|code| Release::V0_8_1.code(code)), [7, 12, 29]);
}

#[test]
fn error_without_a_message_is_described_by_its_name_and_code() {
    assert_eq!(reason(74, None), "FencedLeaderEpoch (74)");
    assert_eq!(reason(74, Some("its own".to_owned())), "its own");
}

/// Clients retry on the first code, and give up on the second.
#[test]
fn a_log_that_cannot_be_provided_is_a_storage_error_and_a_write_to_a_mirror_is_an_invalid_record() {
    let path = || std::path::Path::new("/data/orders-0").into();
    let cause = jackdaw_storage::OpenError::BadFile { path: "partition.metadata".into(), reason: String::new() };
    for error in [
        StorageError::Evicted { dir: path() },
        StorageError::Unloadable { path: path(), cause: cause.into() },
        StorageError::StrayExists { path: path(), stray_epoch: 2, metadata_epoch: 1 },
        StorageError::CorruptTieredProducers { path: path(), reason: "too short".into() },
    ] {
        let failure = append(&error.into());
        assert_eq!((failure.error, failure.message), (ResponseError::KafkaStorageError, None));
    }
    assert_eq!(append(&AppendError::ReadOnlyMirror).error, ResponseError::InvalidRecord);
}
