//! Binds the positions of groups to the imported logs, so that they neither skip new records nor repeat finished ones.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Display;
use std::sync::Arc;

use jackdaw_broker_core::group::records::{OffsetValue, Record as GroupRecord};
use jackdaw_broker_core::limits::UNPACKED_BATCH_BYTES;
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use jackdaw_broker_core::share::coordinator::Shard;
use jackdaw_broker_core::share::coordinator::records::Record as ShareRecord;
use jackdaw_log_tools::plan::Plan;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, ControlRecord, ControlType, Record, records};
use jackdaw_storage::Log;

use super::ImportError;
use super::transactions::append;

const READ_BYTES: usize = 1 << 20;

/// Appends to the copies of the internal topics. Returns a warning for each offset that is lowered or unreadable.
pub(super) fn bind(logs: &[Arc<Log>], plan: &Plan<'_>, now_ms: i64) -> Result<Vec<String>, ImportError> {
    let epochs: HashMap<_, _> = plan.topics.iter().map(|topic| (topic.id, &topic.leader_epochs)).collect();
    for log in logs.iter().filter(|log| log.topic() == SHARE_GROUP_STATE) {
        let shard = share_state(log)?;
        for record in shard.import_records(&|key| epochs.get(&key.topic_id)?.get(key.partition as usize).copied()) {
            write(log, record.encode(), now_ms)?;
        }
    }
    // A partition without a copy is created empty.
    let mut ends: HashMap<&str, Vec<i64>> =
        plan.topics.iter().map(|topic| (topic.name.as_str(), vec![0; topic.partitions.len()])).collect();
    for log in logs {
        if let Some(end) = ends.get_mut(log.topic()).and_then(|ends| ends.get_mut(log.partition() as usize)) {
            *end = log.log_end_offset();
        }
    }
    let mut warnings = Vec::new();
    for log in logs.iter().filter(|log| log.topic() == CONSUMER_OFFSETS) {
        for record in committed_offsets(log, &mut warnings)? {
            let GroupRecord::Offset { group, topic, partition, value: Some(value) } = record else { continue };
            let end = ends.get(&*topic).and_then(|ends| ends.get(partition as usize));
            let Some(&offset) = end.filter(|end| **end < value.offset) else { continue };
            warnings.push(format!(
                "{topic}-{partition}: lowered the committed offset of group {group} from {} to {offset}, where the \
                 imported log ends",
                value.offset
            ));
            let value = Some(OffsetValue { offset, leader_epoch: -1, ..value });
            let record = GroupRecord::Offset { group, topic, partition, value };
            write(log, (record.key(), record.value()), now_ms)?;
        }
    }
    Ok(warnings)
}

fn share_state(log: &Log) -> Result<Shard, ImportError> {
    let mut shard = Shard::default();
    replay(log, &mut |batch, offset, record| {
        if !batch.header().is_control()
            && let Some(known) = ShareRecord::decode(record.key.unwrap_or_default(), record.value)?
        {
            shard.replay(known, offset);
        }
        Ok(())
    })?;
    Ok(shard)
}

/// The last committed record of each group and partition.
fn committed_offsets(log: &Log, warnings: &mut Vec<String>) -> Result<Vec<GroupRecord>, ImportError> {
    let mut latest: BTreeMap<Vec<u8>, (i64, GroupRecord)> = BTreeMap::new();
    let mut pending: HashMap<i64, Vec<(i64, GroupRecord)>> = HashMap::new();
    let mut commit = |(offset, record): (i64, GroupRecord)| {
        let key = record.key();
        if latest.get(&key).is_none_or(|(known, _)| *known < offset) {
            latest.insert(key, (offset, record));
        }
    };
    replay(log, &mut |batch, offset, record| {
        let header = batch.header();
        if header.is_control() {
            let ended = pending.remove(&header.producer_id()).unwrap_or_default();
            if matches!(ControlRecord::parse(record)?.kind, Some(ControlType::Commit)) {
                ended.into_iter().for_each(&mut commit);
            }
            return Ok(());
        }
        match GroupRecord::decode(record.key.unwrap_or_default(), record.value) {
            Ok(Some(known @ GroupRecord::Offset { .. })) if header.is_transactional() => {
                pending.entry(header.producer_id()).or_default().push((offset, known));
            }
            Ok(Some(known @ GroupRecord::Offset { .. })) => commit((offset, known)),
            Ok(_) => {}
            Err(error) => warnings.push(format!(
                "{CONSUMER_OFFSETS}-{}: the broker will skip the unreadable record at offset {offset}: {error}",
                log.partition()
            )),
        }
        Ok(())
    })?;
    Ok(latest.into_values().map(|(_, record)| record).collect())
}

type Visit<'a> = dyn FnMut(&Batch, i64, &Record<'_>) -> Result<(), Box<dyn std::error::Error>> + 'a;

/// Visits each record with its batch and offset. What fails here would keep the coordinator from loading the partition.
fn replay(log: &Log, visit: &mut Visit<'_>) -> Result<(), ImportError> {
    let (mut next, end) = (log.log_start_offset(), log.log_end_offset());
    while next < end {
        let from = next;
        let corrupt = |error: &dyn Display| {
            ImportError::Damaged(vec![format!("{}-{}, from offset {from}: {error}", log.topic(), log.partition())])
        };
        for batch in Batch::split_all(log.read_copy(from, READ_BYTES, end).map_err(|error| corrupt(&error))?) {
            let batch = batch.map_err(|error| corrupt(&error))?;
            next = batch.header().last_offset() + 1;
            if batch.header().record_count() == 0 {
                continue;
            }
            let decoded = records(&batch, UNPACKED_BATCH_BYTES).map_err(|error| corrupt(&error))?;
            for record in decoded.iter() {
                let record = record.map_err(|error| corrupt(&error))?;
                visit(&batch, decoded.offset(&record), &record).map_err(|error| corrupt(&error))?;
            }
        }
        if next == from {
            break;
        }
    }
    Ok(())
}

fn write(log: &Log, (key, value): (Vec<u8>, Option<Vec<u8>>), now_ms: i64) -> Result<(), ImportError> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(now_ms, Some(&key), value.as_deref(), &[]);
    Ok(append(log, builder.build(), now_ms)?)
}
