//! What clients may not change of a mirror topic.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::image::{Configs, Image, TopicImage};
use super::mirrors::{MirrorState, is_local_setting};

/// A client tried to change a mirror topic.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "Topic {topic} is a read-only copy in mirror {mirror}. Change {what} at the source, or make the topic writable with \
     `jackdaw mirror promote {mirror} {topic}`."
)]
pub struct ReadOnly {
    topic: String,
    mirror: String,
    what: String,
    /// Whether the topic is about to become writable.
    pub is_stopping: bool,
}

impl ReadOnly {
    /// The message for a write, which has a remedy that can be undone.
    pub fn for_producers(&self) -> String {
        let ReadOnly { topic, mirror, .. } = self;
        format!(
            "Topic {topic} is a read-only copy in mirror {mirror}. Write to the source, forward writes there with \
             `jackdaw mirror alter {mirror} --forward`, or end its copy for good with `jackdaw mirror promote {mirror} {topic}`."
        )
    }
}

/// Checks that clients may add or delete records or partitions of the topic with that id.
///
/// # Errors
/// It is a mirror topic that is not stopped.
pub fn check_writable(image: &Image, id: Uuid) -> Result<(), ReadOnly> {
    let (Some(state), Some(topic)) = (image.mirrors.read_only(id), image.topic_by_id(id)) else { return Ok(()) };
    Err(ReadOnly {
        topic: topic.name.to_string(),
        mirror: state.mirror.clone(),
        what: "it".to_owned(),
        is_stopping: state.state == MirrorState::Stopping,
    })
}

/// Checks that a client may replace the topic's settings by `after`.
///
/// # Errors
/// It is a mirror topic that is not stopped, and a setting differs that follows the source.
pub fn check_settings(image: &Image, topic: &TopicImage, after: &Configs) -> Result<(), ReadOnly> {
    let Err(read_only) = check_writable(image, topic.id) else { return Ok(()) };
    let names: BTreeSet<&String> = topic.configs.keys().chain(after.keys()).collect();
    match names.into_iter().find(|name| !is_local_setting(name) && topic.configs.get(*name) != after.get(*name)) {
        Some(name) => Err(ReadOnly { what: name.clone(), ..read_only }),
        None => Ok(()),
    }
}
