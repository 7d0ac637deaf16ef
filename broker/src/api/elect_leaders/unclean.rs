//! An operator's unclean election: the best log among the active replicas leads, or the replica that the request names.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_broker_core::controller::leaders::{ElectError, Wanted, elect};
use jackdaw_broker_core::controller::log_election::{OverrideError, Settings};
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
    let elected = broker.topics.change(|catalog| {
        let (mut elections, mut elected) = (log_elections::lock(broker), Vec::new());
        for name in needed {
            match elections.elect_now(catalog.image(), (&name.0, name.1), named, &settings) {
                Ok(election) => elected.push(election),
                // It got a leader while this request waited.
                Err(OverrideError::Elect(ElectError::NotNeeded))
                    if named.is_none() || partition(catalog.image(), &name).map(|it| it.leader) == named => {}
                Err(error) => drop(results.insert(name, Err(error))),
            }
        }
        (elected.iter().map(|it| it.record.clone()).collect(), elected)
    })?;
    elected.iter().for_each(log_elected);
    Ok(results)
}

/// Removes the leaders whose logs are offline. The result is `Ok` for these partitions, and for those without a leader.
fn depose_offline_leaders(
    broker: &Broker,
    partitions: &BTreeSet<Name>,
    named: Option<i32>,
    settings: &Settings,
) -> Result<BTreeMap<Name, Result<(), OverrideError>>, ChangeError> {
    broker.topics.change(|catalog| {
        let (image, offline, mut records) = (catalog.image(), broker.members.offline(), Vec::new());
        let mut depose = |name: &Name| -> Result<(), OverrideError> {
            let before = partition(image, name);
            if before.is_some_and(|it| it.leader == PartitionImage::NO_LEADER) {
                return Ok(());
            }
            // The metadata store commits this record without its unclean successor.
            let record = elect(image, &offline, &name.0, name.1, Wanted::Unclean, settings.defaults)?;
            if let Some(named) = named.filter(|named| before.is_some_and(|it| !it.replicas.contains(named))) {
                return Err(OverrideError::NotAReplica(named));
            }
            records.push(record);
            Ok(())
        };
        let results = partitions.iter().map(|name| (name.clone(), depose(name))).collect();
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
