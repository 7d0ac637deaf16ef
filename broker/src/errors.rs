//! Errors as data to Kafka's codes: the one place where they meet. No wildcard arm, so that a new error asks for its code.

use std::borrow::Cow;

use jackdaw_broker_core::controller::deleted_topics::DeletedTopicError;
use jackdaw_broker_core::controller::leaders::ElectError;
use jackdaw_broker_core::controller::mirrors::{MirrorError, TopicError};
use jackdaw_broker_core::controller::reassign::ReassignError;
use jackdaw_broker_core::controller::registration::{BrokerEpochError, RegistrationError};
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::metadata::catalog::{AddPartitionsError, CreateTopicError};
use jackdaw_broker_core::metadata::read_only::ReadOnly;
use jackdaw_broker_core::metadata::{NotChanged, NotChangedCause};
use jackdaw_broker_core::share::state::StateError;
use jackdaw_broker_core::txn::TxnError;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::legacy::LegacyError;
use jackdaw_protocol::records::{BatchError, CompressionError};
use jackdaw_quorum::MembershipError;
use jackdaw_security::acl::ResourceType;
use jackdaw_storage::{AppendError, DeleteRecordsError, ReadError, StorageError};

use crate::clients::telemetry::instances::TelemetryError;
use crate::coordinator::NotAdded;
use crate::partition::leader::FetchRefused;
use crate::partition::read::ReadFailure;
use crate::partition::validation::IntakeError;
use crate::partition::validation::legacy::SetError;
use crate::partition::{NotDurable, NotServed};
use crate::topics::{ChangeError, DeleteTopicError, FindError, MoveError};

mod releases;
mod unexpected;

pub(crate) use releases::Release;
pub(crate) use unexpected::{PLACEHOLDER, job_failed, unexpected, without_code};

/// A wire error, and where the API has room for it what the client should know.
#[derive(Debug, Clone)]
pub struct Failure {
    /// Kafka's error.
    pub error: ResponseError,
    /// Cause, value and fix.
    pub message: Option<Cow<'static, str>>,
    /// Records of a batch that are to blame, by their place in it.
    pub records: Vec<(i32, String)>,
}

impl Failure {
    /// An error with an explanation.
    pub fn with(error: ResponseError, message: impl Into<Cow<'static, str>>) -> Failure {
        Failure { error, message: Some(message.into()), records: Vec::new() }
    }

    /// The explanation, or else the name of the error.
    pub(crate) fn reason(&self) -> String {
        self.message.as_deref().map_or_else(|| self.error.to_string(), str::to_owned)
    }
}

impl From<ResponseError> for Failure {
    fn from(error: ResponseError) -> Failure {
        Failure { error, message: None, records: Vec::new() }
    }
}

/// Describes an error in another node's response: its message, or else the error's name and code.
pub(crate) fn reason(code: i16, message: Option<String>) -> String {
    message.filter(|message| !message.is_empty()).unwrap_or_else(|| match ResponseError::try_from_code(code) {
        Some(error) => format!("{error} ({code})"),
        None => format!("error {code}"),
    })
}

/// That a client may not do what it asked for, in Kafka's words.
pub(crate) fn denied(resource_type: ResourceType) -> Failure {
    let (error, message) = match resource_type {
        ResourceType::Topic => (ResponseError::TopicAuthorizationFailed, "Topic authorization failed."),
        ResourceType::Group => (ResponseError::GroupAuthorizationFailed, "Group authorization failed."),
        ResourceType::Cluster => (ResponseError::ClusterAuthorizationFailed, "Cluster authorization failed."),
        ResourceType::TransactionalId => {
            (ResponseError::TransactionalIdAuthorizationFailed, "Transactional Id authorization failed.")
        }
        ResourceType::DelegationToken | ResourceType::User => {
            (ResponseError::DelegationTokenAuthorizationFailed, "Delegation Token authorization failed.")
        }
    };
    Failure::with(error, message)
}

/// What is wrong with a produced batch.
pub(crate) fn batch(error: &BatchError) -> Failure {
    let code = match error {
        BatchError::TooShort(_) | BatchError::BadCrc { .. } => ResponseError::CorruptMessage,
        BatchError::BadMagic(_) | BatchError::BadLength { .. } | BatchError::BadCount { .. } => {
            ResponseError::InvalidRecord
        }
        // Kafka's codec lookup throws an exception that it has no code for.
        BatchError::UnknownCodec(_) => without_code(error),
    };
    Failure::with(code, error.to_string())
}

/// Why the records of a batch are not taken.
pub(crate) fn intake(error: &IntakeError) -> Failure {
    let code = match error {
        IntakeError::Malformed(_) => ResponseError::InvalidRecord,
        IntakeError::Unpacked { .. } | IntakeError::Repacked { .. } => ResponseError::MessageTooLarge,
        IntakeError::Codec(_) => without_code(error),
        IntakeError::Records { timestamps: true, .. } => ResponseError::InvalidTimestamp,
        IntakeError::Records { timestamps: false, .. } => ResponseError::InvalidRecord,
    };
    // Each version that has the message also has the reason for each record.
    let message = match error {
        IntakeError::Records { timestamps: true, .. } => {
            "One or more records have been rejected due to invalid timestamp".to_owned()
        }
        _ => error.to_string(),
    };
    let mut failure = Failure::with(code, message);
    if let IntakeError::Records { faults, .. } = error {
        failure.records = faults.iter().map(|fault| (fault.index as i32, fault.reason.clone())).collect();
    }
    failure
}

/// Why a produced message set is rejected.
pub(crate) fn message_set(error: &SetError) -> Failure {
    let code = match error {
        SetError::Intake(error) => return intake(error),
        SetError::LogAppendTime => ResponseError::InvalidTimestamp,
        SetError::TooLarge { .. } => ResponseError::MessageTooLarge,
        SetError::Conversion(error) => match error {
            LegacyError::TooLarge { .. } | LegacyError::Compression(CompressionError::TooLarge { .. }) => {
                ResponseError::MessageTooLarge
            }
            LegacyError::Compression(CompressionError::Failed { .. }) => without_code(error),
            LegacyError::Truncated(_)
            | LegacyError::BadSize(_)
            | LegacyError::BadMagic(_)
            | LegacyError::MixedMagic
            | LegacyError::BadCrc { .. }
            | LegacyError::UnknownCodec(_)
            | LegacyError::Nested
            | LegacyError::Empty
            | LegacyError::BadOffset { .. }
            | LegacyError::Compression(CompressionError::Corrupt { .. }) => ResponseError::CorruptMessage,
        },
    };
    Failure::with(code, error.to_string())
}

/// The error code for a client of Produce 0 to 2 or Fetch 0 to 3, which knows none that came after Kafka 0.10.0.
pub(crate) fn for_message_set_client(code: i16) -> i16 {
    use ResponseError::*;
    let known = match ResponseError::try_from_code(code) {
        _ if code <= UnsupportedVersion.code() => return code,
        Some(InvalidRecord | UnsupportedCompressionType) => CorruptMessage,
        Some(KafkaStorageError | OffsetNotAvailable | StaleBrokerEpoch) => NotLeaderOrFollower,
        _ => unexpected::too_new(code),
    };
    known.code()
}

/// Why a batch was not appended.
pub(crate) fn append(error: &AppendError) -> Failure {
    let code = match error {
        AppendError::OutOfOrderSequence { .. } => ResponseError::OutOfOrderSequenceNumber,
        AppendError::InvalidProducerEpoch { .. } => ResponseError::InvalidProducerEpoch,
        AppendError::InvalidTxnState { .. } | AppendError::NotInTransaction { .. } => ResponseError::InvalidTxnState,
        AppendError::CoordinatorFenced { .. } => ResponseError::TransactionCoordinatorFenced,
        AppendError::InvalidTimestamp { .. } => ResponseError::InvalidTimestamp,
        AppendError::TooLarge { .. } => ResponseError::MessageTooLarge,
        AppendError::LargerThanSegment { .. } => ResponseError::RecordListTooLarge,
        AppendError::InvalidRecord { .. } | AppendError::ReadOnlyMirror => ResponseError::InvalidRecord,
        AppendError::Fenced { .. } => ResponseError::NotLeaderOrFollower,
        // Of a leader's batches only, which no client sends.
        AppendError::NotNext { .. } | AppendError::EpochFalls { .. } => unexpected(error),
        AppendError::Storage(error) => return storage(error),
    };
    Failure::with(code, error.to_string())
}

/// Why a read gave nothing.
pub(crate) fn read(error: &ReadError) -> Failure {
    match error {
        ReadError::OutOfRange { .. } => Failure::with(ResponseError::OffsetOutOfRange, error.to_string()),
        ReadError::NotLocal { .. } => Failure::with(ResponseError::KafkaStorageError, error.to_string()),
        // Consumers give up on this code and name the offset; on the code for a failed disk they would ask for ever.
        ReadError::Storage(StorageError::Corrupt { .. }) => Failure::from(ResponseError::CorruptMessage),
        ReadError::Storage(error) => storage(error),
    }
}

/// What the disk's failure means to a client. The path stays in our log: clients learn the kind of failure only.
pub(crate) fn storage(error: &StorageError) -> Failure {
    match error {
        StorageError::Deleted { .. } => Failure::from(ResponseError::UnknownTopicOrPartition),
        // To be asked again: it is served, from another directory.
        StorageError::Moved { .. } => Failure::from(ResponseError::NotLeaderOrFollower),
        StorageError::Io { .. }
        | StorageError::Corrupt { .. }
        | StorageError::Evicted { .. }
        | StorageError::Unloadable { .. }
        | StorageError::StrayExists { .. }
        | StorageError::CorruptTieredProducers { .. } => Failure::from(ResponseError::KafkaStorageError),
        StorageError::Truncated { .. } | StorageError::Exists { .. } | StorageError::BadName { .. } => {
            Failure::from(unexpected(error))
        }
    }
}

/// Why a durable ack cannot be given.
pub(crate) fn not_durable(error: &NotDurable) -> Failure {
    match error {
        NotDurable::Storage(error) => storage(error),
        NotDurable::Stopping | NotDurable::NotLeader | NotDurable::CutOff => {
            Failure::from(ResponseError::NotLeaderOrFollower)
        }
        NotDurable::TimedOut => Failure::from(ResponseError::RequestTimedOut),
        NotDurable::TooFewReplicas { .. } => {
            Failure::with(ResponseError::NotEnoughReplicasAfterAppend, error.to_string())
        }
    }
}

/// Why a request is not for this replica.
pub(crate) fn not_served(error: &NotServed) -> ResponseError {
    match error {
        NotServed::NotLeader { .. } => ResponseError::NotLeaderOrFollower,
        NotServed::FencedEpoch { .. } => ResponseError::FencedLeaderEpoch,
        NotServed::UnknownEpoch { .. } => ResponseError::UnknownLeaderEpoch,
        NotServed::OffsetNotAvailable { .. } => ResponseError::OffsetNotAvailable,
    }
}

/// The error code of a partition that cannot be read.
pub(crate) fn read_failure(failure: &ReadFailure) -> i16 {
    let error = match failure {
        ReadFailure::Rejected(code) => return *code,
        ReadFailure::NotServed(error) => not_served(error),
        ReadFailure::EpochAhead => ResponseError::UnknownLeaderEpoch,
        ReadFailure::NotFollower(FetchRefused::StaleBroker { .. }) => ResponseError::StaleBrokerEpoch,
        ReadFailure::NotFollower(FetchRefused::NotAReplica(_)) | ReadFailure::AheadOfReplica { is_leader: true } => {
            ResponseError::NotLeaderOrFollower
        }
        ReadFailure::AheadOfReplica { is_leader: false } => ResponseError::OffsetNotAvailable,
        ReadFailure::Deleted => ResponseError::UnknownTopicOrPartition,
        ReadFailure::Quarantined | ReadFailure::NotLocal => ResponseError::KafkaStorageError,
        ReadFailure::OutOfRange { .. } | ReadFailure::BeyondEnd => ResponseError::OffsetOutOfRange,
        ReadFailure::MovedToTieredStorage { .. } => ResponseError::OffsetMovedToTieredStorage,
        ReadFailure::Unconvertible => ResponseError::CorruptMessage,
        ReadFailure::Records(error) => read(&ReadError::Storage(error.clone())).error,
        ReadFailure::TransactionIndex(error) => storage(error).error,
    };
    error.code()
}

/// Why a partition cannot be had.
pub(crate) fn find(error: FindError) -> ResponseError {
    match error {
        FindError::UnknownTopic | FindError::UnknownPartition => ResponseError::UnknownTopicOrPartition,
        FindError::Offline => ResponseError::KafkaStorageError,
        FindError::Elsewhere => ResponseError::NotLeaderOrFollower,
    }
}

/// Why a topic was not created.
pub(crate) fn create_topic(error: &CreateTopicError) -> Failure {
    let code = match error {
        CreateTopicError::InvalidName(_) | CreateTopicError::Collides { .. } => ResponseError::InvalidTopicException,
        CreateTopicError::AlreadyExists { .. } => ResponseError::TopicAlreadyExists,
        CreateTopicError::MetadataTopic | CreateTopicError::AssignmentAnd(_) => ResponseError::InvalidRequest,
        CreateTopicError::NullConfigs { .. } | CreateTopicError::InvalidConfig(_) => ResponseError::InvalidConfig,
        CreateTopicError::InvalidPartitions => ResponseError::InvalidPartitions,
        CreateTopicError::ReplicationFactor(_) => ResponseError::InvalidReplicationFactor,
        CreateTopicError::Assignment(_) => ResponseError::InvalidReplicaAssignment,
        CreateTopicError::TooManyPartitions(_) => ResponseError::PolicyViolation,
        CreateTopicError::Storage(error) => return not_changed(error),
    };
    Failure::with(code, error.to_string())
}

/// Why a partition is not moved to another log directory.
pub(crate) fn move_partition(error: &MoveError) -> ResponseError {
    match error {
        MoveError::UnknownPartition => ResponseError::UnknownTopicOrPartition,
        MoveError::Offline | MoveError::DirOffline(_) => ResponseError::KafkaStorageError,
        MoveError::UnknownDir(_) => ResponseError::LogDirNotFound,
        MoveError::Cordoned(_) => ResponseError::InvalidReplicaAssignment,
        // Kafka's answer where the topic's name leaves no room for what the copy's directory is called.
        MoveError::Storage(StorageError::BadName { .. }) => ResponseError::InvalidTopicException,
        MoveError::Storage(StorageError::Exists { .. }) => ResponseError::KafkaStorageError,
        MoveError::Storage(error) => storage(error).error,
    }
}

/// Why partitions were not added.
pub(crate) fn add_partitions(error: &AddPartitionsError) -> Failure {
    let code = match error {
        AddPartitionsError::UnknownTopic => ResponseError::UnknownTopicOrPartition,
        AddPartitionsError::SameCount(_) | AddPartitionsError::NotAnIncrease { .. } => ResponseError::InvalidPartitions,
        AddPartitionsError::ReplicationFactor(_) => ResponseError::InvalidReplicationFactor,
        AddPartitionsError::Assignment(_) => ResponseError::InvalidReplicaAssignment,
        AddPartitionsError::TooManyPartitions(_) | AddPartitionsError::ReadOnly(_) => ResponseError::PolicyViolation,
        AddPartitionsError::Storage(error) => return not_changed(error),
    };
    Failure::with(code, error.to_string())
}

/// Why a topic was not deleted.
pub(crate) fn delete_topic(error: &DeleteTopicError) -> Failure {
    let code = match error {
        DeleteTopicError::UnknownTopicId => ResponseError::UnknownTopicId,
        DeleteTopicError::Storage(error) => return not_changed(error),
    };
    Failure::with(code, error.to_string())
}

/// Why a topic is not undeleted or purged.
pub(crate) fn deleted_topic(error: &DeletedTopicError) -> Failure {
    let code = match error {
        DeletedTopicError::Unknown => ResponseError::UnknownTopicId,
        DeletedTopicError::InternalName(_) => ResponseError::InvalidTopicException,
        DeletedTopicError::PartitionCount { .. } => ResponseError::InvalidRequest,
        DeletedTopicError::Creation(error) => return create_topic(error),
        DeletedTopicError::NotChanged(error) => return not_changed(error),
    };
    Failure::with(code, error.to_string())
}

/// Why a broker is not registered.
pub(crate) fn registration(error: &RegistrationError) -> Failure {
    let code = match error {
        RegistrationError::Duplicate { .. } => ResponseError::DuplicateBrokerRegistration,
        RegistrationError::OtherCluster { .. } => ResponseError::InconsistentClusterId,
        RegistrationError::Invalid { .. } | RegistrationError::DirectoryTaken { .. } => {
            ResponseError::InvalidRegistration
        }
        RegistrationError::Size(_) => ResponseError::InvalidConfig,
    };
    Failure::with(code, error.to_string())
}

/// Why a request of a broker is not of its registered life.
pub(crate) fn broker_epoch(error: BrokerEpochError) -> Failure {
    let code = match error {
        BrokerEpochError::NotRegistered { .. } => ResponseError::BrokerIdNotRegistered,
        BrokerEpochError::Stale { .. } => ResponseError::StaleBrokerEpoch,
    };
    Failure::with(code, error.to_string())
}

/// Why the metadata was not changed. Clients ask again after the first two.
fn cause(cause: NotChangedCause) -> ResponseError {
    match cause {
        NotChangedCause::NotController => ResponseError::NotController,
        NotChangedCause::TimedOut => ResponseError::RequestTimedOut,
        NotChangedCause::Unread => ResponseError::UnsupportedVersion,
        NotChangedCause::Disk => ResponseError::KafkaStorageError,
        // Kafka's code for a change with too many records.
        NotChangedCause::TooLarge => ResponseError::PolicyViolation,
    }
}

/// Why the metadata was not changed.
pub(crate) fn change(error: &ChangeError) -> Failure {
    Failure::with(cause(error.cause()), error.to_string())
}

/// The same, shared by several answers.
pub(crate) fn not_changed(error: &NotChanged) -> Failure {
    Failure::with(cause(error.cause), error.message.clone())
}

/// Why an action on a mirror is rejected.
pub(crate) fn mirror(error: &MirrorError) -> Failure {
    let code = match error {
        MirrorError::Unknown(_) => ResponseError::ResourceNotFound,
        MirrorError::Exists(_) => ResponseError::DuplicateResource,
        MirrorError::Invalid(_) => ResponseError::InvalidRequest,
        MirrorError::Stopped(_) | MirrorError::InUse { .. } => ResponseError::PolicyViolation,
        MirrorError::Unchecked => ResponseError::OffsetNotAvailable,
    };
    Failure::with(code, error.to_string())
}

/// Why a topic is not mirrored, or does not change its state.
pub(crate) fn mirror_topic(error: &TopicError) -> Failure {
    let code = match error {
        // Unlike UNKNOWN_TOPIC_OR_PARTITION, this is not retriable.
        TopicError::Unknown => ResponseError::ResourceNotFound,
        TopicError::NameTaken | TopicError::NeedsFailback | TopicError::OtherMirror(_) => {
            ResponseError::TopicAlreadyExists
        }
        TopicError::MorePartitions { .. } => ResponseError::InvalidPartitions,
        TopicError::EpochTooHigh(_) | TopicError::Rejected(_) | TopicError::OverLimit(_) | TopicError::State { .. } => {
            ResponseError::PolicyViolation
        }
    };
    Failure::with(code, error.to_string())
}

/// That a client may not change a mirror topic.
pub(crate) fn read_only(error: &ReadOnly) -> Failure {
    Failure::with(ResponseError::PolicyViolation, error.to_string())
}

/// Why the voters are as they were.
pub(crate) fn membership(error: &MembershipError) -> Failure {
    let code = match error {
        MembershipError::NotLeader { .. } | MembershipError::Fatal(_) => ResponseError::NotLeaderOrFollower,
        MembershipError::TimedOut { .. } | MembershipError::Behind { .. } | MembershipError::Busy => {
            ResponseError::RequestTimedOut
        }
        MembershipError::AlreadyVoter { .. } => ResponseError::DuplicateVoter,
        MembershipError::Unknown { .. } => ResponseError::VoterNotFound,
        MembershipError::LastVoter { .. } | MembershipError::TooFewLeft { .. } | MembershipError::CannotAdd { .. } => {
            ResponseError::InvalidRequest
        }
        MembershipError::NoDiskSpace { .. } => ResponseError::KafkaStorageError,
    };
    Failure::with(code, error.to_string())
}

/// Why no leader was elected.
pub(crate) fn elect(error: &ElectError) -> Failure {
    let code = match error {
        ElectError::UnknownTopic(_) | ElectError::UnknownPartition { .. } => ResponseError::UnknownTopicOrPartition,
        ElectError::NotNeeded => ResponseError::ElectionNotNeeded,
        ElectError::PreferredNotAvailable => ResponseError::PreferredLeaderNotAvailable,
        ElectError::NobodyEligible => ResponseError::EligibleLeadersNotAvailable,
    };
    Failure::with(code, error.to_string())
}

/// Why a partition is not reassigned.
pub(crate) fn reassign(error: &ReassignError) -> Failure {
    let code = match error {
        ReassignError::UnknownTopic(_) | ReassignError::UnknownPartition { .. } => {
            ResponseError::UnknownTopicOrPartition
        }
        ReassignError::Assignment(_) | ReassignError::Cordoned(_) | ReassignError::UncleanRevert { .. } => {
            ResponseError::InvalidReplicaAssignment
        }
        ReassignError::OtherFactor { .. } => ResponseError::InvalidReplicationFactor,
        ReassignError::NotInProgress => ResponseError::NoReassignmentInProgress,
    };
    Failure::with(code, error.to_string())
}

/// Why records were not deleted.
pub(crate) fn delete_records(error: &DeleteRecordsError) -> Failure {
    match error {
        DeleteRecordsError::OutOfRange { .. } => Failure::with(ResponseError::OffsetOutOfRange, error.to_string()),
        DeleteRecordsError::Storage(error) => storage(error),
    }
}

/// Why a group request was refused.
pub(crate) fn group(error: &GroupError) -> Failure {
    let code = match error {
        GroupError::LoadInProgress => ResponseError::CoordinatorLoadInProgress,
        GroupError::TooManyGroups => ResponseError::GroupMaxSizeReached,
        GroupError::OverBudget(error) if error.is_over_share() => ResponseError::GroupMaxSizeReached,
        GroupError::NotAvailable(_) | GroupError::OverBudget(_) => ResponseError::CoordinatorNotAvailable,
        GroupError::NotCoordinator => ResponseError::NotCoordinator,
        GroupError::InvalidGroupId => ResponseError::InvalidGroupId,
        GroupError::InvalidSessionTimeout { .. } => ResponseError::InvalidSessionTimeout,
        GroupError::UnknownMemberId => ResponseError::UnknownMemberId,
        GroupError::IllegalGeneration => ResponseError::IllegalGeneration,
        GroupError::RebalanceInProgress => ResponseError::RebalanceInProgress,
        GroupError::InconsistentGroupProtocol => ResponseError::InconsistentGroupProtocol,
        GroupError::MemberIdRequired => ResponseError::MemberIdRequired,
        GroupError::FencedInstanceId => ResponseError::FencedInstanceId,
        GroupError::GroupMaxSizeReached => ResponseError::GroupMaxSizeReached,
        GroupError::GroupIdNotFound | GroupError::WrongGroupType(_) => ResponseError::GroupIdNotFound,
        GroupError::NonEmptyGroup => ResponseError::NonEmptyGroup,
        GroupError::OffsetMetadataTooLarge => ResponseError::OffsetMetadataTooLarge,
        GroupError::GroupSubscribedToTopic => ResponseError::GroupSubscribedToTopic,
        // Kafka's answer to an assignment that does not fit into its log.
        GroupError::RecordTooLarge { .. } => without_code(error),
        GroupError::InvalidRequest(_) => ResponseError::InvalidRequest,
        GroupError::FencedMemberEpoch(_) => ResponseError::FencedMemberEpoch,
        GroupError::StaleMemberEpoch => ResponseError::StaleMemberEpoch,
        GroupError::UnreleasedInstanceId => ResponseError::UnreleasedInstanceId,
        GroupError::UnsupportedAssignor(_) => ResponseError::UnsupportedAssignor,
        GroupError::InvalidRegularExpression(_) => ResponseError::InvalidRegularExpression,
        GroupError::InvalidTopology(_) => ResponseError::StreamsInvalidTopology,
        GroupError::UnsupportedVersion(_) => ResponseError::UnsupportedVersion,
    };
    Failure::with(code, error.to_string())
}

/// Why the share coordinator rejected a request.
pub(crate) fn share_state(error: &StateError) -> Failure {
    let code = match error {
        StateError::LoadInProgress => ResponseError::CoordinatorLoadInProgress,
        StateError::NotCoordinator => ResponseError::NotCoordinator,
        StateError::NotAvailable(_) | StateError::OverBudget(_) => ResponseError::CoordinatorNotAvailable,
        StateError::Uninitialized | StateError::Invalid(_) => ResponseError::InvalidRequest,
        StateError::FencedLeaderEpoch => ResponseError::FencedLeaderEpoch,
        StateError::FencedStateEpoch => ResponseError::FencedStateEpoch,
        StateError::UnknownPartition => ResponseError::UnknownTopicOrPartition,
    };
    Failure::with(code, error.to_string())
}

/// Why a request about a transaction was refused.
pub(crate) fn transaction(error: &TxnError) -> Failure {
    let code = match error {
        // The runtime gets the id itself.
        TxnError::LoadInProgress | TxnError::NeedsProducerId => ResponseError::CoordinatorLoadInProgress,
        TxnError::NotAvailable(_) | TxnError::TooManyIds | TxnError::OverBudget(_) => {
            ResponseError::CoordinatorNotAvailable
        }
        TxnError::NotCoordinator => ResponseError::NotCoordinator,
        TxnError::InvalidRequest(_) => ResponseError::InvalidRequest,
        TxnError::InvalidTransactionTimeout { .. } => ResponseError::InvalidTransactionTimeout,
        TxnError::InvalidProducerIdMapping => ResponseError::InvalidProducerIdMapping,
        TxnError::ProducerFenced => ResponseError::ProducerFenced,
        TxnError::InvalidTxnState => ResponseError::InvalidTxnState,
        TxnError::ConcurrentTransactions => ResponseError::ConcurrentTransactions,
        TxnError::TransactionAbortable => ResponseError::TransactionAbortable,
        TxnError::RecordTooLarge { .. } => without_code(error),
    };
    Failure::with(code, error.to_string())
}
/// Why a partition is not part of a transaction.
pub(crate) fn not_added(error: &NotAdded) -> ResponseError {
    match error {
        NotAdded::Rejected(error) => transaction(error).error,
        NotAdded::NoPartition(error) => *error,
        NotAdded::NotAttempted => ResponseError::OperationNotAttempted,
    }
}

/// The error of a rejected telemetry request.
pub(crate) fn telemetry(error: TelemetryError) -> ResponseError {
    match error {
        TelemetryError::InvalidInstance => ResponseError::InvalidRequest,
        TelemetryError::TooEarly => ResponseError::ThrottlingQuotaExceeded,
        TelemetryError::UnknownSubscription => ResponseError::UnknownSubscriptionId,
        TelemetryError::UnsupportedCompression => ResponseError::UnsupportedCompressionType,
        TelemetryError::TooLarge => ResponseError::TelemetryTooLarge,
        TelemetryError::Malformed => ResponseError::InvalidRecord,
    }
}

#[cfg(test)]
mod tests;
