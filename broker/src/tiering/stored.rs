//! The topics whose objects the bucket has to keep: the existing ones, and those that can be undeleted. Pure.

use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_tiered::PartitionId;
use uuid::Uuid;

use super::{head_of, heads_in_store};

/// The heads of their tiered records and backups, those of existing topics first.
pub fn heads(image: &Image) -> impl Iterator<Item = (PartitionId, &Head)> {
    let deleted = deleted_topics::all(image).flat_map(|(_, topic)| heads_in_store(&topic.tiered));
    heads_in_store(&image.tiered).chain(deleted)
}

/// One of the [`heads`].
pub fn head(image: &Image, id: PartitionId) -> Option<&Head> {
    head_of(&image.tiered, id).or_else(|| head_of(&deleted_topics::get(image, id.topic_id)?.tiered, id))
}

/// The partitions with records that may exist only in the bucket.
pub fn tiered_partitions(image: &Image) -> impl Iterator<Item = PartitionId> {
    heads(image).filter(|(id, head)| !id.is_backup() && !head.is_empty()).map(|(id, _)| id)
}

/// The name of such a topic in a report. Another topic may have taken the name of a deleted one.
pub fn label(image: &Image, id: Uuid) -> Option<String> {
    let deleted = || deleted_topics::get(image, id).map(|topic| format!("{} (deleted)", topic.name));
    image.topic_by_id(id).map(|topic| topic.name.to_string()).or_else(deleted)
}
