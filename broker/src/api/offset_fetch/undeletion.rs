//! Keeps OffsetFetch from reporting no offset in an undeleted topic before its offsets are restored. The consumer would
//! apply `auto.offset.reset`, and skip or repeat records.

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::{GroupError, GroupId};
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::image::Image;

use crate::broker::Broker;
use crate::control_plane::join;

/// Whether the request needs [`confirm`]. `wanted` is `None` for all topics.
pub(super) fn may_be_pending(broker: &Broker, group: &GroupId, wanted: Option<&[TopicPartition]>) -> bool {
    let registry = broker.topics.glance();
    let image = &registry.image;
    // The client may know of the undeletion from a broker with newer metadata.
    let may_be_unknown = || {
        wanted.unwrap_or_default().iter().any(|it| image.topic(&it.topic).is_none())
            && broker.groups.inspect(group, |shard| Ok(shard.has_saved_offsets(group))) == Ok(true)
    };
    deleted_topics::has_any(image) && (is_restoring(broker, image, group, wanted) || may_be_unknown())
}

/// Checks against the controller's metadata that no wanted offset is still to be restored. Clients retry after the error.
/// Without a controller, the local metadata decides.
pub(super) async fn confirm(
    broker: &Broker,
    group: &GroupId,
    wanted: Option<&[TopicPartition]>,
) -> Result<(), GroupError> {
    let latest =
        if broker.cluster.is_active_controller() { None } else { Box::pin(join::controller_version(broker)).await };
    let image = broker.topics.quorum().catalog().image().clone();
    let is_pending = Some(image.version) < latest || is_restoring(broker, &image, group, wanted);
    if is_pending { Err(GroupError::LoadInProgress) } else { Ok(()) }
}

fn is_restoring(broker: &Broker, image: &Image, group: &str, wanted: Option<&[TopicPartition]>) -> bool {
    let undeleted = deleted_topics::undeletions(image).filter_map(|(id, _)| image.topic_by_id(id));
    undeleted
        .filter(|topic| broker.groups.inspect(group, |shard| Ok(shard.is_restoring(image, topic.id))) == Ok(true))
        .any(|topic| wanted.is_none_or(|wanted| wanted.iter().any(|it| it.topic == topic.name)))
}
