//! Distinguishes an earlier version of the metadata from that of a copy of the cluster, such as a started backup. Pure.

use super::image::Image;

/// Whether `image` can have followed from `checkpoint`.
///
/// Versions alone do not decide it, because a copy's version rises too. But a broker epoch is the version at which the
/// broker registered, and each copy's brokers register with random incarnations.
pub fn descends_from(image: &Image, checkpoint: &Image) -> bool {
    let version = i64::try_from(checkpoint.version).unwrap_or(i64::MAX);
    let has_registrations = image.brokers.iter().all(|(id, broker)| {
        let now = &broker.registration;
        let then = checkpoint.brokers.get(id).map(|broker| &broker.registration);
        now.epoch > version || then.is_some_and(|then| (then.epoch, then.incarnation) == (now.epoch, now.incarnation))
    });
    let has_uploads =
        checkpoint.tiered.all_heads().all(|(topic, series, then)| match image.tiered.head_in(topic, series) {
            Some(now) => {
                now.generation > then.generation || (now.generation == then.generation && now.manifest == then.manifest)
            }
            // A mirror recreates a deleted topic with the same id.
            None => image.topic_by_id(topic).is_none() || image.mirrors.topics.get(&topic).is_some(),
        });
    image.version >= checkpoint.version && has_registrations && has_uploads
}

#[cfg(test)]
mod tests;
