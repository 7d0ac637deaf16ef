//! The Java exceptions that Kafka's tools print for an error. Scripts search the output for their class names.

use jackdaw_client::{ClientError, code_name};
use jackdaw_protocol::messages::ResponseError;
use jackdaw_terminal::output::CliError;

const PACKAGE: &str = "org.apache.kafka.common.errors";

/// The classes of the error codes 1, 2 and so on, without the suffix `Exception`.
const CLASSES: &str = "\
    OffsetOutOfRange CorruptRecord UnknownTopicOrPartition InvalidFetchSize LeaderNotAvailable NotLeaderOrFollower \
    Timeout BrokerNotAvailable ReplicaNotAvailable RecordTooLarge ControllerMoved OffsetMetadataTooLarge Network \
    CoordinatorLoadInProgress CoordinatorNotAvailable NotCoordinator InvalidTopic RecordBatchTooLarge \
    NotEnoughReplicas NotEnoughReplicasAfterAppend InvalidRequiredAcks IllegalGeneration InconsistentGroupProtocol \
    InvalidGroupId UnknownMemberId InvalidSessionTimeout RebalanceInProgress InvalidCommitOffsetSize \
    TopicAuthorization GroupAuthorization ClusterAuthorization InvalidTimestamp UnsupportedSaslMechanism \
    IllegalSaslState UnsupportedVersion TopicExists InvalidPartitions InvalidReplicationFactor \
    InvalidReplicaAssignment InvalidConfiguration NotController InvalidRequest UnsupportedForMessageFormat \
    PolicyViolation OutOfOrderSequence DuplicateSequence InvalidProducerEpoch InvalidTxnState InvalidPidMapping \
    InvalidTxnTimeout ConcurrentTransactions TransactionCoordinatorFenced TransactionalIdAuthorization \
    SecurityDisabled OperationNotAttempted KafkaStorage LogDirNotFound SaslAuthentication UnknownProducerId \
    ReassignmentInProgress DelegationTokenDisabled DelegationTokenNotFound DelegationTokenOwnerMismatch \
    UnsupportedByAuthentication DelegationTokenAuthorization DelegationTokenExpired InvalidPrincipalType \
    GroupNotEmpty GroupIdNotFound FetchSessionIdNotFound InvalidFetchSessionEpoch ListenerNotFound \
    TopicDeletionDisabled FencedLeaderEpoch UnknownLeaderEpoch UnsupportedCompressionType StaleBrokerEpoch \
    OffsetNotAvailable MemberIdRequired PreferredLeaderNotAvailable GroupMaxSizeReached FencedInstanceId \
    EligibleLeadersNotAvailable ElectionNotNeeded NoReassignmentInProgress GroupSubscribedToTopic InvalidRecord \
    UnstableOffsetCommit ThrottlingQuotaExceeded ProducerFenced ResourceNotFound DuplicateResource \
    UnacceptableCredential InconsistentVoterSet InvalidUpdateVersion FeatureUpdateFailed PrincipalDeserialization \
    SnapshotNotFound PositionOutOfRange UnknownTopicId DuplicateBrokerRegistration BrokerIdNotRegistered \
    InconsistentTopicId InconsistentClusterId TransactionalIdNotFound FetchSessionTopicId IneligibleReplica \
    NewLeaderElected OffsetMovedToTieredStorage FencedMemberEpoch UnreleasedInstanceId UnsupportedAssignor \
    StaleMemberEpoch MismatchedEndpointType UnsupportedEndpointType UnknownControllerId UnknownSubscriptionId \
    TelemetryTooLarge InvalidRegistration TransactionAbortable InvalidRecordState ShareSessionNotFound \
    InvalidShareSessionEpoch FencedStateEpoch InvalidVoterKey DuplicateVoter VoterNotFound InvalidRegularExpression \
    RebootstrapRequired StreamsInvalidTopology StreamsInvalidTopologyEpoch StreamsTopologyFenced \
    ShareSessionLimitReached GroupDeletionFailed StreamsTopologyDescriptionUpdateFailed ControllerIdNotRegistered";

/// The qualified class name for an error code. As in Kafka, an unknown code is an unknown server error.
pub(crate) fn class_of_code(code: i16) -> String {
    let index = usize::try_from(code).ok().and_then(|code| code.checked_sub(1));
    match index.and_then(|index| CLASSES.split(' ').nth(index)).unwrap_or("UnknownServer") {
        name @ ("OffsetMetadataTooLarge" | "InvalidRegularExpression") => format!("{PACKAGE}.{name}"),
        "InvalidRecord" => "org.apache.kafka.common.InvalidRecordException".to_owned(),
        name => format!("{PACKAGE}.{name}Exception"),
    }
}

/// The qualified class name for an error. Kafka's clients retry a broker that they cannot reach until they time out.
pub(crate) fn class(error: &ClientError) -> String {
    let code = match error {
        ClientError::Kafka { code, .. } => return class_of_code(*code),
        ClientError::Insecure { .. } => return format!("{PACKAGE}.SslAuthenticationException"),
        ClientError::Garbled { .. } => return "org.apache.kafka.common.protocol.types.SchemaException".to_owned(),
        ClientError::NoEntry { .. } => ResponseError::SaslAuthenticationFailed,
        ClientError::Unsupported { .. } | ClientError::Encode { .. } => ResponseError::UnsupportedVersion,
        ClientError::Connect { .. }
        | ClientError::Closed { .. }
        | ClientError::Timeout { .. }
        | ClientError::NoLeader { .. } => ResponseError::RequestTimedOut,
    };
    class_of_code(code.code())
}

/// The message of the exception: the broker's, or else Kafka's default where a tool prints that to standard output.
pub(crate) fn message(error: &ClientError) -> String {
    if let ClientError::Kafka { message: Some(message), .. } = error
        && !message.is_empty()
    {
        return message.clone();
    }
    default_message(error)
}

/// Like [`message`], for APIs without messages, whose errors Jackdaw's commands explain in their own words.
pub(crate) fn default_message(error: &ClientError) -> String {
    let default = match error.code() {
        Some(ResponseError::OffsetOutOfRange) => {
            "The requested offset is not within the range of offsets maintained by the server."
        }
        Some(ResponseError::UnknownTopicOrPartition) => "This server does not host this topic-partition.",
        Some(ResponseError::RequestTimedOut) => "The request timed out.",
        Some(ResponseError::TopicAuthorizationFailed) => "Topic authorization failed.",
        Some(ResponseError::ClusterAuthorizationFailed) => "Cluster authorization failed.",
        Some(ResponseError::PolicyViolation) => "Request parameters do not satisfy the configured policy.",
        Some(ResponseError::PreferredLeaderNotAvailable) => "The preferred leader was not available.",
        Some(ResponseError::EligibleLeadersNotAvailable) => "Eligible topic partition leaders are not available.",
        Some(ResponseError::NoReassignmentInProgress) => "No partition reassignment is in progress.",
        Some(ResponseError::GroupIdNotFound) => "The group id does not exist.",
        Some(ResponseError::NonEmptyGroup) => "The group is not empty.",
        Some(ResponseError::GroupSubscribedToTopic) => {
            "Deleting offsets of a topic is forbidden while the consumer group is actively subscribed to it."
        }
        _ => return error.to_string(),
    };
    default.to_owned()
}

/// The class and the message, as Java prints an exception.
pub(crate) fn as_java(error: &ClientError) -> String {
    format!("{}: {}", class(error), message(error))
}

/// The line for standard error: the class, if a request failed, and Jackdaw's message.
pub(crate) fn describe(error: &CliError) -> String {
    let text = error.to_string();
    match error {
        CliError::Client(error) if !text.contains(&class(error)) => format!("{}: {text}", class(error)),
        _ => text,
    }
}

/// A failure that the tool detects itself, where Kafka's tool prints the exception of `code`.
pub(crate) fn failure(code: ResponseError, message: &str) -> CliError {
    CliError::Failed(format!("{}: {message}", class_of_code(code.code())))
}

/// Whether a message begins with the class of an exception.
pub(crate) fn is_named(message: &str) -> bool {
    message.starts_with(PACKAGE)
}

/// Adds the class to every message with an error code. Producers and consumers print those while they continue.
pub(crate) fn name_in_all_messages() {
    jackdaw_client::describe_codes_with(|code| format!("{}, {}", code_name(code), class_of_code(code)));
}

#[cfg(test)]
mod tests;
