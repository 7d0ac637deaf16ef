//! Rewrites a command so that it leaves a partition without a leader instead of electing one uncleanly.
//!
//! Every node computes the leaders that follow from a record about a broker, and nodes of all releases must compute the
//! same. So those rules stay, and the command disables unclean elections before the record and restores the settings
//! after it. A command is applied as a whole: no node ever sees the settings in between.

use super::added::initial_states;
use super::choice::awaits_recovery;
use super::locate;
use crate::metadata::catalog::Catalog;
use crate::metadata::election::rules;
use crate::metadata::image::{Configs, Image, PartitionImage, TopicImage};
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};

const UNCLEAN: &str = "unclean.leader.election.enable";

/// The most bytes that are added to a command, for each purpose. The quorum accepts 10 MiB, and fencing must
/// not fail because of its size.
const ADDED_BYTES_MAX: usize = 4 << 20;

/// The records to commit instead of `records`, which were decided on `catalog`.
pub fn defer_unclean_elections(catalog: &Catalog, mut records: Vec<Record>) -> Vec<Record> {
    let image = catalog.image();
    for record in &mut records {
        if let Some(corrected) = corrected(image, record) {
            *record = corrected;
        }
    }
    let added = records.iter().flat_map(|it| initial_states(image, it));
    let added: Vec<Record> = added.take_while(size_limit()).collect();
    records.extend(added);
    let Some(defaults) = records.iter().filter_map(defaults_of).max_by_key(|it| it.unclean) else { return records };
    let is_concerned = |topic: &TopicImage| {
        rules(topic, &image.cluster_configs, defaults).unclean || topic.partitions.iter().any(|it| it.is_recovering())
    };
    if !image.topics().any(|topic| is_concerned(topic)) {
        return records;
    }
    let Some(mut after) = applied(catalog, &records) else { return records };
    if let Some(clean) = with_clean_elections(image, after.image(), &records)
        && let Some(clean_after) = applied(catalog, &clean)
    {
        (records, after) = (clean, clean_after);
    }
    records.extend(unmark_recovery(image, after.image()));
    records
}

/// What replaces a record that changes one partition, if anything does.
///
/// A record that replaces a leader uncleanly, as after a disk failure, only deposes it: the new leader epoch stops the
/// followers, so their logs can be compared. For the other case, see [`unmark_recovery`].
fn corrected(image: &Image, record: &Record) -> Option<Record> {
    let Record::PartitionChanged { id, partition, state } = record else { return None };
    let (_, before) = locate(image, (*id, *partition)).filter(|_| state.recovering)?;
    let is_eligible = |replica| before.isr.contains(replica) || before.elr().contains(replica);
    let leaders = [before.leader, state.leader];
    let state = if !leaders.contains(&PartitionImage::NO_LEADER) && !is_eligible(&state.leader) {
        let elr = before.elr().iter().copied().filter(|replica| state.replicas.contains(replica)).collect();
        PartitionState { leader: PartitionImage::NO_LEADER, isr: Vec::new(), elr, recovering: false, ..state.clone() }
    } else if state.isr.is_empty() && state.elr.is_empty() && !awaits_recovery(before) {
        PartitionState { recovering: false, ..state.clone() }
    } else {
        return None;
    };
    Some(Record::PartitionChanged { id: *id, partition: *partition, state })
}

/// The defaults of a record that elects leaders when it is applied.
fn defaults_of(record: &Record) -> Option<ElectionDefaults> {
    match record {
        Record::BrokerRegistered { defaults, .. }
        | Record::BrokerFenced { defaults, .. }
        | Record::BrokerUnfenced { defaults, .. }
        | Record::BrokerInControlledShutdown { defaults, .. } => Some(*defaults),
        _ => None,
    }
}

fn with_clean_defaults(record: &Record) -> Record {
    let mut record = record.clone();
    if let Record::BrokerRegistered { defaults, .. }
    | Record::BrokerFenced { defaults, .. }
    | Record::BrokerUnfenced { defaults, .. }
    | Record::BrokerInControlledShutdown { defaults, .. } = &mut record
    {
        defaults.unclean = false;
    }
    record
}

/// None if the records do not apply; the quorum then rejects them too.
fn applied(catalog: &Catalog, records: &[Record]) -> Option<Catalog> {
    let mut after = catalog.clone();
    records.iter().try_for_each(|record| after.apply(record)).ok().map(|()| after)
}

/// The topics that differ between the images, before and after.
fn changed<'a>(before: &'a Image, after: &'a Image) -> impl Iterator<Item = (&'a TopicImage, &'a TopicImage)> {
    after.topics_changed_since(before).filter_map(|id| Some((&**before.topic_by_id(id)?, &**after.topic_by_id(id)?)))
}

/// `records` with unclean elections disabled while they are applied; none if they led to no unclean election.
fn with_clean_elections(before: &Image, after: &Image, records: &[Record]) -> Option<Vec<Record>> {
    let has_unclean_election = |(was, now): &(&TopicImage, &TopicImage)| {
        let mut partitions = was.partitions.iter().zip(&now.partitions);
        partitions.any(|(was, now)| now.is_recovering() && now.leader_epoch != was.leader_epoch)
    };
    let mut topics = changed(before, after).filter(has_unclean_election).peekable();
    topics.peek()?;
    let disabled = |configs: &Configs| {
        let is_enabled = configs.get(UNCLEAN).is_some_and(|value| value.trim() == "true");
        is_enabled.then(|| configs.clone().into_iter().chain([(UNCLEAN.to_owned(), "false".to_owned())]).collect())
    };
    let of_cluster = disabled(&before.cluster_configs).map(|configs| {
        [configs, Configs::clone(&after.cluster_configs)]
            .map(|configs| Record::BrokerConfigsChanged { broker: None, configs })
    });
    let of_topics = topics.filter_map(|(was, now)| {
        let both = [disabled(&was.configs)?, now.configs.clone()];
        Some(both.map(|configs| Record::TopicConfigsChanged { id: now.id, configs }))
    });
    let mut fits = size_limit();
    let pairs = of_cluster.into_iter().chain(of_topics).take_while(|pair| pair.iter().all(&mut fits));
    let (disabling, restoring): (Vec<Record>, Vec<_>) = pairs.map(|[off, on]| (off, on)).unzip();
    Some(disabling.into_iter().chain(records.iter().map(with_clean_defaults)).chain(restoring).collect())
}

/// A partition whose uncleanly elected leader loses its log would look like one that `jackdaw cluster recover` has left, and
/// be elected without an operator. These records prevent that.
fn unmark_recovery(before: &Image, after: &Image) -> Vec<Record> {
    let mut records = Vec::new();
    for (was, now) in changed(before, after) {
        for (partition, (was, is)) in (0..).zip(was.partitions.iter().zip(&now.partitions)) {
            if awaits_recovery(is) && !awaits_recovery(was) {
                let state = PartitionState { recovering: false, ..is.state() };
                records.push(Record::PartitionChanged { id: now.id, partition, state });
            }
        }
    }
    records.into_iter().take_while(size_limit()).collect()
}

/// Accepts records until they exceed [`ADDED_BYTES_MAX`] together.
fn size_limit() -> impl FnMut(&Record) -> bool {
    let mut bytes = 0;
    move |record| {
        bytes += record.encode().len();
        bytes <= ADDED_BYTES_MAX
    }
}
