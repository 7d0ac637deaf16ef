//! Writes the data directory of a restore: the logs of `__consumer_offsets` and `_schemas`, and then the metadata in one batch.
//!
//! Meanwhile it has the marker of an unfinished import. Without that, a broker would start on it as an empty cluster.

use std::io;
use std::path::Path;
use std::sync::Arc;

use jackdaw_broker::topics::seed;
use jackdaw_broker_core::config::schemas;
use jackdaw_broker_core::controller::recovery::skip_by_clock;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::tiered::Owner;
use jackdaw_log_tools::copy::sync_dir;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    Append, AppendOptions, Log, LogConfig, LogDir, LogDirOptions, Origin, UNFINISHED_IMPORT, has_unfinished_restore,
};
use jackdaw_terminal::output::CliError;

use super::contents::Contents;

/// Only a batch of one record exceeds this size, which is well below the default `message.max.bytes`.
const BATCH_BYTES: usize = 256 << 10;

type KeyAndValue = (Vec<u8>, Option<Vec<u8>>);
type WriteError = Box<dyn std::error::Error>;

/// Fails unless the directory is missing or empty, apart from the marker.
pub(super) fn check_empty(path: &Path) -> Result<(), CliError> {
    let unreadable = || CliError::io(format!("cannot read {}", path.display()));
    let entries = match std::fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(unreadable())?,
    };
    for entry in entries {
        let name = entry.map_err(unreadable())?.file_name();
        // A node that has refused to start leaves its lock file.
        if !["lost+found", ".lock", UNFINISHED_IMPORT].iter().any(|harmless| name == *harmless) {
            let fix = if has_unfinished_restore(path) {
                "a restore into it was interrupted, so delete its contents and restore again"
            } else {
                "pass a new or empty directory"
            };
            return Err(CliError::Failed(format!("{} is not empty: {fix}", path.display())));
        }
    }
    Ok(())
}

/// Creates and marks the directory. This precedes the takeover, so that a wrong path fences no cluster.
pub(super) fn create(path: &Path) -> Result<(), CliError> {
    std::fs::create_dir_all(path).map_err(CliError::io(format!("cannot create {}", path.display())))?;
    check_empty(path)?;
    let marked = std::fs::write(path.join(UNFINISHED_IMPORT), "").and_then(|()| sync_dir(path));
    marked.map_err(CliError::io(format!("cannot write to {}", path.display())))
}

/// Writes the restored state to the disk.
pub(super) fn write(
    path: &Path,
    cluster_id: &str,
    restore: &Restore<'_>,
    owner: Owner,
    contents: &Contents,
    now_ms: i64,
) -> Result<(), CliError> {
    let write = || -> Result<(), WriteError> {
        let mut options = LogDirOptions::new(restore.node);
        (options.cluster_id, options.importing) = (Some(cluster_id.to_owned()), true);
        let dir = Arc::new(LogDir::open(path, options, &|_| LogConfig::default(), &|_| {})?);
        if let Some(topic) = restore.image.topic(CONSUMER_OFFSETS) {
            for (partition, records) in contents.offsets.iter().filter(|(_, records)| !records.is_empty()) {
                let log = dir.create(CONSUMER_OFFSETS, topic.id, *partition, LogConfig::default())?;
                write_records(&log, records.iter().map(|it| (it.key(), it.value())), now_ms)?;
            }
        }
        if let Some(copy) = &contents.schemas {
            let unlimited = LogConfig { max_message_bytes: usize::MAX, ..LogConfig::default() };
            let log = dir.create(schemas::TOPIC, copy.topic_id, 0, unlimited)?;
            write_records(&log, copy.registry.snapshot().map(|it| (it.key, it.value)), now_ms)?;
        }
        let mut records = restore.records(owner);
        skip_by_clock(&mut records, now_ms);
        seed::write_all(&dir, &records, now_ms)?;
        dir.close()?;
        std::fs::remove_file(path.join(UNFINISHED_IMPORT))?;
        Ok(sync_dir(path)?)
    };
    write().map_err(|error| {
        CliError::Failed(format!("cannot write {}: {error}; empty it before the next attempt", path.display()))
    })
}

fn write_records(log: &Log, records: impl Iterator<Item = KeyAndValue>, now_ms: i64) -> Result<(), WriteError> {
    let mut records = records.peekable();
    let size = |(key, value): &KeyAndValue| key.len() + value.as_ref().map_or(0, Vec::len);
    while records.peek().is_some() {
        let mut builder = BatchBuilder::new(Codec::None);
        while let Some((key, value)) =
            records.next_if(|it| builder.is_empty() || builder.size() + size(it) < BATCH_BYTES)
        {
            builder.push(now_ms, Some(&key), value.as_deref(), &[]);
        }
        let batch = Batch::check(builder.build())?;
        let mut results = Vec::new();
        log.append(
            &[Append { batch: &batch, leader_epoch: 0, origin: Origin::Coordinator }],
            AppendOptions::default(),
            now_ms,
            &mut results,
        );
        for result in results {
            result?;
        }
    }
    log.set_high_watermark(log.flush()?);
    Ok(())
}
