//! DescribeLogDirs, 0 to 5: what each log directory holds, and its disk space.
//!
//! Version 3 adds a top-level error (for ACLs), 4 the size of the disk (KIP-827), 5 whether the directory is cordoned (KIP-1066).
//! Null topics mean all.
//! A request with [`fields::WANTS_LOG_FACTS`] gets the facts of each log beside.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use jackdaw_broker_core::limits;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::log_facts::LogFacts;
use jackdaw_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use jackdaw_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, ResponseError, StrBytes};
use jackdaw_security::acl::Operation;

use super::shared::response_budget::ResponseLimit;
use super::shared::topology;
use super::{Context, Handler, Reply};
use crate::partition::Partition;
use crate::topics::absolute;

const ERROR_SINCE: i16 = 3;

/// The partitions that a request names, in the order of their topics and indexes.
type Wanted<'a> = BTreeSet<(&'a str, i32)>;

impl Handler for DescribeLogDirsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DescribeLogDirsResponse> {
        if let Err(denied) = ctx.check_cluster(Operation::Describe) {
            // Before version 3 there is no place for the error.
            let code = if ctx.api_version >= ERROR_SINCE { denied.error.code() } else { 0 };
            return Reply::Now(DescribeLogDirsResponse::default().with_error_code(code));
        }
        // Our own tools ask for more than Kafka's protocol has.
        let mut facts = self.has_field(fields::WANTS_LOG_FACTS).then_some(limits::SKETCH_BYTES_AT_ONCE);
        let wants_deleted = self.has_field(fields::WANTS_DELETED_TOPIC_BYTES);
        let wanted = self.topics.as_ref().map(|topics| {
            let named = topics.iter().flat_map(|it| it.partitions.iter().map(|index| (it.topic.as_str(), *index)));
            named.collect::<Wanted<'_>>()
        });
        let topics = &ctx.broker.topics;
        let opened = 0..topics.dirs().len();
        let describe = |dir: usize| {
            let handle = &topics.dirs()[dir];
            let timed_out = || result(handle.dir().path()).with_error_code(ResponseError::RequestTimedOut.code());
            let result =
                handle.queue().try_wait(|| describe(dir, wanted.as_ref(), &mut facts, ctx)).unwrap_or_else(timed_out);
            let has_deleted = wants_deleted && !handle.dir().has_unread_deleted_topics();
            result.with_field(fields::DELETED_TOPIC_BYTES, has_deleted.then(|| handle.dir().deleted_topic_bytes()))
        };
        let mut results = match ResponseLimit::new(ctx).collect(opened.map(describe)) {
            Ok(results) => results,
            Err(too_large) => return Reply::Now(rejected(too_large.error(), ctx)),
        };
        let failed = topics.failed_dirs().iter();
        results.extend(failed.map(|dir| result(&dir.path).with_error_code(ResponseError::KafkaStorageError.code())));
        Reply::Now(DescribeLogDirsResponse::default().with_results(results))
    }
}

/// Reports `error` for the whole response, or for each directory in versions without that field.
fn rejected(error: ResponseError, ctx: &Context<'_>) -> DescribeLogDirsResponse {
    if ctx.api_version >= ERROR_SINCE {
        return DescribeLogDirsResponse::default().with_error_code(error.code());
    }
    let dirs = ctx.broker.topics.dirs().iter();
    let results = dirs.map(|dir| result(dir.dir().path()).with_error_code(error.code()));
    DescribeLogDirsResponse::default().with_results(results.collect())
}

/// The facts of a log that `jackdaw topic describe` shows. `read_left` is what may still be read to learn of keys.
fn facts_of(partition: &Partition, read_left: &mut u64, now_ms: i64) -> LogFacts {
    let log = partition.log();
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    let facts = LogFacts {
        log_start_offset: Some(start),
        log_end_offset: Some(end),
        segments: i64::try_from(log.segment_count()).ok(),
        compacts: Some(i64::from(partition.with_config(|config| config.compact))),
        damaged_from_offset: log.first_damaged_offset(),
        ..LogFacts::default()
    };
    let facts = match log.compaction_candidate(now_ms, None) {
        Ok(Some(dirty)) => {
            LogFacts { first_dirty_offset: Some(dirty.first_dirty_offset), ..facts }.with_cleanable_ratio(dirty.ratio())
        }
        _ => facts,
    };
    match log.distinct_keys(*read_left) {
        Ok(found) => {
            *read_left = read_left.saturating_sub(found.read_bytes);
            LogFacts {
                distinct_keys: Some(found.keys as i64),
                keyed_records: Some(found.keyed as i64),
                seen_records: Some(found.records as i64),
                seen_bytes: Some(found.seen_bytes as i64),
                ..facts
            }
        }
        Err(error) => {
            tracing::debug!(topic = %partition.topic(), partition = partition.index(), %error, "cannot estimate the key count");
            facts
        }
    }
}

fn result(path: &Path) -> DescribeLogDirsResult {
    DescribeLogDirsResult::default().with_log_dir(StrBytes::from_string(absolute(path).display().to_string()))
}

/// The replicas of the `wanted` partitions in one log directory.
fn hosted_in(dir: usize, wanted: &Wanted<'_>, ctx: &Context<'_>) -> Vec<Arc<Partition>> {
    let (registry, handle) = (ctx.broker.topics.registry(), &ctx.broker.topics.dirs()[dir]);
    let hosted = wanted.iter().filter_map(|(topic, index)| registry.topic(topic)?.partition(*index).ok());
    hosted.filter(|partition| Arc::ptr_eq(&partition.dir_handle(), handle)).cloned().collect()
}

fn describe(
    dir: usize,
    wanted: Option<&Wanted<'_>>,
    facts: &mut Option<u64>,
    ctx: &Context<'_>,
) -> DescribeLogDirsResult {
    let topics = &ctx.broker.topics;
    let log_dir = topics.dirs()[dir].dir();
    let result = result(log_dir.path());
    let offline = || ResponseError::KafkaStorageError.code();
    if !topics.dirs()[dir].is_available() {
        return result.with_error_code(offline());
    }
    let (total, usable) = match log_dir.total_and_usable_bytes() {
        Ok(bytes) => bytes,
        Err(error) => {
            tracing::warn!(dir = %log_dir.path().display(), %error, "cannot read the disk capacity of the log directory");
            return result.with_error_code(offline());
        }
    };
    let mut by_topic: BTreeMap<Arc<str>, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for partition in &wanted.map_or_else(|| topics.partitions_in(dir), |wanted| hosted_in(dir, wanted, ctx)) {
        let log = partition.log();
        let facts = facts.as_mut().map(|read_left| facts_of(partition, read_left, ctx.broker.clock.now_ms()));
        let described = DescribeLogDirsPartition::default()
            .with_partition_index(partition.index())
            .with_partition_size(log.size_bytes() as i64)
            .with_offset_lag((log.high_watermark() - log.log_end_offset()).max(0))
            .with_field(fields::LOG_FACTS, facts);
        by_topic.entry(partition.topic().clone()).or_default().push(described);
    }
    let is_wanted = |topic: &str, index| wanted.is_none_or(|wanted| wanted.contains(&(topic, index)));
    for future in topics.futures_in(dir).into_iter().filter(|future| is_wanted(&future.topic, future.partition)) {
        let described = DescribeLogDirsPartition::default()
            .with_partition_index(future.partition)
            .with_partition_size(future.size_bytes as i64)
            .with_offset_lag(future.lag)
            .with_is_future_key(true);
        by_topic.entry(future.topic).or_default().push(described);
    }
    let topic = |(name, mut partitions): (_, Vec<DescribeLogDirsPartition>)| {
        partitions.sort_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic::default().with_name(topology::topic_name(&name)).with_partitions(partitions)
    };
    result
        .with_topics(by_topic.into_iter().map(topic).collect())
        .with_is_cordoned(topics.is_cordoned(dir))
        .with_total_bytes(i64::try_from(total).unwrap_or(i64::MAX))
        .with_usable_bytes(i64::try_from(usable).unwrap_or(i64::MAX))
}
