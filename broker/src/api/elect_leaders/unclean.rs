//! An operator's unclean election: the best log among the active replicas leads, or the replica that the request names.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_broker_core::controller::leaders::ElectError;
use jackdaw_broker_core::controller::log_election::{OverrideError, Settings, depose, reinstate};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_protocol::messages::StrBytes;

use crate::broker::Broker;
use crate::control_plane::log_elections::{self, log_elected};
use crate::topics::ChangeError;

/// How long active brokers may take to report their logs.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// A topic's name and a partition's index.
pub(super) type Name = (StrBytes, i32);

/// Elects leaders of the partitions, and returns the result for each. Blocks.
pub(super) fn run(
    broker: &Broker,
    partitions: &BTreeSet<Name>,
    named: Option<i32>,
) -> Result<BTreeMap<Name, Result<(), OverrideError>>, ChangeError> {
    let settings = Settings::of(&broker.config());
    let mut results = depose_offline_leaders(broker, partitions, named, &settings)?;
    let needed: Vec<Name> = results.iter().filter(|(_, result)| result.is_ok()).map(|(name, _)| name.clone()).collect();
    wait_for_reports(broker, &needed, named, &settings);
    let elected = broker.topics.store().change_committed(|catalog| {
        let (image, mut elections) = (catalog.image(), log_elections::lock(broker));
        let (mut records, mut elected) = (Vec::new(), Vec::new());
        for name in needed {
            let leader = partition(image, &name).map_or(PartitionImage::NO_LEADER, |it| it.leader);
            let error = match elections.elect_now(image, (&name.0, name.1), named, &settings) {
                Ok(election) => {
                    records.push(election.record.clone());
                    elected.push(election);
                    continue;
                }
                // It got a leader while this request waited, which may be the deposed one.
                Err(OverrideError::Elect(ElectError::NotNeeded)) if results[&name] == Ok(leader) => {
                    OverrideError::Reinstated(leader)
                }
                Err(OverrideError::Elect(ElectError::NotNeeded)) if named.is_none_or(|named| named == leader) => {
                    continue;
                }
                Err(error) => error,
            };
            if results[&name] != Ok(PartitionImage::NO_LEADER) {
                records.extend(reinstate(image, (&name.0, name.1), settings.defaults));
            }
            results.insert(name, Err(error));
        }
        (records, elected)
    })?;
    broker.topics.wait_published_for_request();
    elected.iter().for_each(log_elected);
    Ok(results.into_iter().map(|(name, result)| (name, result.map(drop))).collect())
}

/// Removes the leaders whose logs are offline. The result is the former leader for these partitions, and `NO_LEADER` for those
/// that had none.
fn depose_offline_leaders(
    broker: &Broker,
    partitions: &BTreeSet<Name>,
    named: Option<i32>,
    settings: &Settings,
) -> Result<BTreeMap<Name, Result<i32, OverrideError>>, ChangeError> {
    broker.topics.change(|catalog| {
        let (image, offline, mut records) = (catalog.image(), broker.members.offline(), Vec::new());
        let mut depose_leader = |name: &Name| -> Result<i32, OverrideError> {
            let leader = partition(image, name).map_or(PartitionImage::NO_LEADER, |it| it.leader);
            if leader != PartitionImage::NO_LEADER {
                records.push(depose(image, &offline, (&name.0, name.1), named, settings.defaults)?);
            }
            Ok(leader)
        };
        let results = partitions.iter().map(|name| (name.clone(), depose_leader(name))).collect();
        (records, results)
    })
}

fn wait_for_reports(broker: &Broker, partitions: &[Name], named: Option<i32>, settings: &Settings) {
    let deadline = broker.clock.monotonic() + REPORT_TIMEOUT;
    let mut elections = log_elections::lock(broker);
    for (topic, index) in partitions {
        loop {
            let result =
                elections.elect_now(broker.topics.quorum().catalog().image(), (topic, *index), named, settings);
            if !matches!(result, Err(OverrideError::NotReported(_))) {
                break;
            }
            let left = deadline.saturating_sub(broker.clock.monotonic());
            if broker.members.logs_reported.wait_for(&mut elections, left).timed_out() {
                return;
            }
        }
    }
}

pub(super) fn partition<'a>(image: &'a Image, (topic, index): &Name) -> Option<&'a PartitionImage> {
    image.topic(topic)?.partitions.get(usize::try_from(*index).ok()?)
}
