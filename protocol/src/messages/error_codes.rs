//! The error codes that are newer than `kafka-protocol`.

use super::ResponseError;

/// DeleteGroups could not complete. The group's result has the cause.
pub const GROUP_DELETION_FAILED: ResponseError = ResponseError::Unknown(134);

/// The broker could not process the description of a Streams topology.
pub const STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED: ResponseError = ResponseError::Unknown(135);

/// No controller with this id is registered.
pub const CONTROLLER_ID_NOT_REGISTERED: ResponseError = ResponseError::Unknown(136);

/// The name of one of these errors, in the style of the variants of [`ResponseError`].
pub fn name(error: ResponseError) -> Option<&'static str> {
    match error {
        GROUP_DELETION_FAILED => Some("GroupDeletionFailed"),
        STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED => Some("StreamsTopologyDescriptionUpdateFailed"),
        CONTROLLER_ID_NOT_REGISTERED => Some("ControllerIdNotRegistered"),
        _ => None,
    }
}
