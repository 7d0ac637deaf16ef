//! Warnings printed before an export, about state that it cannot check or transfer to Kafka.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use jackdaw_client::escape;
use jackdaw_quorum::inspect::{Entry, FileKind as QuorumFile, Record, SpanContent, journal, snapshot};
use jackdaw_storage::inspect::{FileKind, directory_meta, snapshot_producers};

use super::{Destination, ExportError, Topics, directory};
use crate::files::{self, FileError};
use crate::plan::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, is_internal};
use crate::quorum::{Command, State};
use crate::source::{FoundPartition, QUORUM};

/// What the export could not compare, given the reason why it has no metadata and whether it has the static settings.
pub(super) fn not_compared(no_metadata: Option<String>, has_file: bool, destination: &Destination) -> Vec<String> {
    let mut notes = Vec::new();
    notes
        .extend(no_metadata.map(|reason| format!("topics, partition counts and retention are not compared: {reason}")));
    if destination.is_kafkas && destination.image.is_none() {
        notes.push("Kafka's partition counts, replicas and configs are not compared: --to has no metadata".to_owned());
    }
    if destination.is_kafkas {
        let files = if has_file { "Kafka's" } else { "Kafka's and Jackdaw's (--source-config)" };
        notes.push(format!("the retention settings in {files} server.properties are not compared"));
    }
    notes
}

/// The default selection leaves out all names that begin like those of the internal topics.
pub(super) fn underscored_topics(all: &[FoundPartition], patterns: &[String]) -> Vec<String> {
    let names: BTreeSet<&str> = all.iter().map(|found| found.topic.as_str()).collect();
    let left = names.into_iter().filter(|name| patterns.is_empty() && name.starts_with("__") && !is_internal(name));
    left.map(|name| format!("topic {name} is not exported: select it with --topic")).collect()
}

/// Transactions that are open: their coordinator stays behind, so that nobody would ever end them.
pub(super) fn open_transactions(topics: &Topics<'_>) -> Result<Vec<String>, ExportError> {
    let mut notes = Vec::new();
    for found in topics.values().flatten() {
        let Some(path) = last_snapshot(found) else { continue };
        let bytes = files::small(path)?.unwrap_or_default();
        let bad = |reason| ExportError::BadFile { path: path.clone(), reason };
        for producer in snapshot_producers(&bytes).map_err(bad)? {
            let Some(from) = producer.txn_first_offset else { continue };
            let (topic, partition, id) = (&found.topic, found.partition, producer.producer_id);
            notes.push(format!(
                "the transaction of producer {id} in {topic}-{partition} has been open since offset {from} and \
                 blocks read_committed consumers: run this broker until the transaction completes, then stop it \
                 again; or abort it in Kafka (kafka-transactions.sh abort --topic {} --partition {partition} \
                 --start-offset {from})",
                escape::shell_word(topic)
            ));
        }
    }
    Ok(notes)
}

/// Groups go on in Kafka where it knows them to stand, and may read again, or pass over, what was exported.
pub(super) fn committed_offsets(all: &[FoundPartition], topics: &Topics<'_>) -> Vec<String> {
    let has_any = |found: &FoundPartition| found.topic == CONSUMER_OFFSETS && found.recovery_point != Some(0);
    if topics.contains_key(CONSUMER_OFFSETS) || !all.iter().any(has_any) {
        return Vec::new();
    }
    let note = "committed offsets are not exported: save them with `jackdaw group export`, and set them in Kafka \
         with `jackdaw group import`";
    vec![note.to_owned()]
}

/// Share state refers to topics by id, so it is valid in Kafka only for topics that have the same id there.
pub(super) fn share_state(all: &[FoundPartition], topics: &Topics<'_>) -> Vec<String> {
    if !all.iter().any(|found| found.topic == SHARE_GROUP_STATE && found.recovery_point != Some(0)) {
        return Vec::new();
    }
    let state = match topics.contains_key(SHARE_GROUP_STATE) {
        true => "share group state applies only to topics that keep their ids, and group configs are not exported",
        false => "share group state and group configs are not exported",
    };
    vec![format!(
        "{state}: read the start offsets with `jackdaw group describe`, and set them in Kafka with \
         kafka-share-groups.sh --reset-offsets"
    )]
}

/// The export copies local segments, so it lacks the records that are only in the object store.
pub(super) fn tiered_records(topics: &Topics<'_>) -> Result<Vec<String>, FileError> {
    let mut notes = Vec::new();
    for (topic, partitions) in topics {
        for found in partitions {
            if files::list(&found.path)?.iter().any(|file| FileKind::of(&file.name) == FileKind::LocalStart) {
                notes.push(format!(
                    "the records of {topic} that are only in tiered storage are not exported: copy this topic with a \
                     consumer, such as MirrorMaker 2"
                ));
                break;
            }
        }
    }
    Ok(notes)
}

/// What a log that was closed says of its producers.
fn last_snapshot(found: &FoundPartition) -> Option<&PathBuf> {
    let snapshots = found.files.iter().filter_map(|file| match FileKind::of(&file.name) {
        FileKind::ProducerSnapshot { offset } => Some((offset, &file.path)),
        _ => None,
    });
    let (offset, path) = snapshots.max()?;
    found.recovery_point.is_none_or(|end| offset >= end).then_some(path)
}

/// Partitions that Kafka's broker has in another of its log directories: it does not start where one is in two.
pub(super) fn other_directories(topics: &Topics<'_>, destination: &Destination) -> Result<Vec<String>, FileError> {
    let meta = files::small(&destination.path.join("meta.properties"))?;
    let here = meta.and_then(|bytes| directory_meta(&bytes).ok()).map(|meta| meta.directory_id);
    let (Some(image), Some(here)) = (&destination.image, here.filter(|id| !id.is_nil())) else { return Ok(Vec::new()) };
    let is_elsewhere = |found: &&&FoundPartition| {
        let known = image.topics.get(&found.topic).and_then(|topic| topic.partitions.get(&found.partition));
        known.and_then(|known| known.directory_of(destination.node_id)).is_some_and(|id| id != here)
    };
    let elsewhere = topics.values().flatten().filter(is_elsewhere).map(|found| directory::name(found));
    let elsewhere: Vec<String> = elsewhere.collect();
    let note = || {
        format!(
            "this Kafka broker has {} in another of its log directories, and does not start if a partition is in \
             two: delete those partition directories before you start it",
            elsewhere.join(", ")
        )
    };
    Ok(if elsewhere.is_empty() { Vec::new() } else { vec![note()] })
}

/// Other brokers may have taken records after this one had stopped.
pub(super) fn other_brokers(dirs: &[PathBuf]) -> Result<Vec<String>, FileError> {
    let mut notes = Vec::new();
    for dir in dirs {
        if brokers(&dir.join(QUORUM))?.len() > 1 {
            notes.push(format!(
                "the broker of {} is part of a cluster: records written to other replicas since it stopped are \
                 not exported. Export from the broker that stopped last, or stop the producers before the brokers",
                dir.display()
            ));
        }
    }
    Ok(notes)
}

/// The brokers that the metadata in a quorum's folder names.
fn brokers(quorum: &Path) -> Result<BTreeSet<String>, FileError> {
    let mut brokers = BTreeSet::new();
    if !files::is_dir(quorum)? {
        return Ok(brokers);
    }
    for file in files::list(quorum)? {
        let bytes = || Ok::<_, FileError>(files::small(&file.path)?.unwrap_or_default());
        match QuorumFile::of(&file.name) {
            Some(QuorumFile::Snapshot) => {
                let state = snapshot(&bytes()?).and_then(|found| State::read(&found.state));
                let known = state.ok().and_then(|state| state.fields.get("brokers")?.as_object().cloned());
                brokers.extend(known.into_iter().flat_map(|known| known.into_iter().map(|(id, _)| id)));
            }
            Some(QuorumFile::Journal) => {
                for span in journal(&bytes()?) {
                    if let SpanContent::Record { record: Record::Entry { entry: Entry::Command(text), .. }, .. } =
                        span.content
                        && let Ok(command) = Command::read(&text)
                    {
                        let came = command.records.iter().filter(|record| record.kind == "broker_registered");
                        brokers.extend(came.filter_map(|record| Some(record.fields.get("broker")?.to_string())));
                    }
                }
            }
            Some(QuorumFile::Identity) | None => {}
        }
    }
    Ok(brokers)
}

#[cfg(test)]
mod tests;
