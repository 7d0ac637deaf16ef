//! Watches the source of stopped topics on the active controller, until their mirror is deleted: a forgotten producer keeps
//! writing there, and no consumer here gets its records.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::{self, Event, Report};
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_broker_core::metadata::mirrors::{MirrorState, MirrorTopic};

use super::poller::commit;
use super::source::{Isolation, Source};
use crate::broker::Broker;

const INTERVAL: Duration = Duration::from_secs(3);

/// Runs until it is dropped.
pub(super) async fn run(broker: &Arc<Broker>, name: &str, source: &Source) {
    loop {
        // The source is usually shut down before the mirror is deleted.
        if broker.channel.is_active()
            && let Err(error) = check(broker, name, source).await
        {
            tracing::debug!(mirror = name, error, "cannot check the source of stopped topics");
        }
        broker.pause(INTERVAL).await;
    }
}

async fn check(broker: &Arc<Broker>, name: &str, source: &Source) -> Result<(), String> {
    let image = broker.topics.image();
    let stopped =
        image.mirrors.topics_of(name).filter(|(_, it)| it.state == MirrorState::Stopped && it.problem.is_none());
    let stopped = Vec::from_iter(stopped.filter_map(|(id, mirrored)| Some((image.topic_by_id(id)?, mirrored))));
    if stopped.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(stopped.iter().map(|(topic, _)| topic.name.clone()));
    let mut metadata = source.metadata(Some(&names)).await.map_err(|error| error.to_string())?;
    for (topic, mirrored) in &stopped {
        // Only a failback raises the source's leader epochs above ours. The source then grows by copies of our records.
        let is_watched = metadata.topic(&topic.name).is_some_and(|theirs| {
            let mut pairs = theirs.partitions.iter().zip(&topic.partitions);
            !theirs.replaces(mirrored.source_id)
                && pairs.all(|(theirs, ours)| theirs.leader >= 0 && theirs.leader_epoch <= ours.leader_epoch)
        });
        if !is_watched {
            metadata.topics.remove(&topic.name);
        }
    }
    let ends = source.ends(&metadata, Isolation::ReadUncommitted).await.map_err(|error| error.to_string())?;
    let of_topic =
        |(topic, mirrored): &(&Arc<TopicImage>, &MirrorTopic)| Some(reports(topic, mirrored, ends.get(&topic.name)?));
    let reports = Vec::from_iter(stopped.iter().filter_map(of_topic).flatten());
    if !reports.is_empty() {
        commit(broker, move |catalog, _| mirrors::report(catalog, -1, &reports)).await?;
    }
    Ok(())
}

/// What the source's high watermarks add to the metadata of one topic.
fn reports(topic: &TopicImage, mirrored: &MirrorTopic, ends: &[i64]) -> Vec<Report> {
    let report = |partition, event| Report { topic: topic.id, partition, leader_epoch: -1, event };
    let mut reports = Vec::new();
    for (index, &end) in (0..).zip(ends) {
        // A partition that was added only at the source began empty.
        let is_local = (index as usize) < topic.partitions.len();
        match if is_local { mirrored.partition(index).source_end } else { Some(0) } {
            None => reports.push(report(index, Event::SourceEnd(end))),
            Some(before) if before < end => {
                let reason = format!(
                    "the source received records after the stop, which are missing here: its partition {index} ended at offset \
                     {before}, and later at {end}. Stop its producers, and copy those records with a consumer"
                );
                return vec![report(index, Event::SourceMoved { reason })];
            }
            Some(_) => {}
        }
    }
    reports
}
