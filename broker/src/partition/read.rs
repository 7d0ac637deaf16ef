//! Reads one partition for a consumer or a follower, and records a follower's position.
//!
//! Arguments and results are plain values, so that any API can use them. Records are what the log returns,
//! and are never copied here.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::controller::mirrors::EPOCH_MARGIN;
use jackdaw_broker_core::fetch::session::Params;
use jackdaw_protocol::records::Header;
use jackdaw_storage::{AbortedTxn, Log, ReadError, StorageError, Work};

use super::leader::{FetchRefused, Leader, Position};
use super::throttle::Allowances;
use super::{Divergence, NotServed, Partition, Reader, ReplicaRefused, View};

/// The client that a read is for.
#[derive(Clone, Copy)]
pub(crate) enum ReadFor<'a> {
    Consumer(ConsumerRead<'a>),
    Follower(FollowerRead<'a>),
}

#[derive(Clone, Copy)]
pub(crate) struct ConsumerRead<'a> {
    pub(crate) read_committed: bool,
    /// Whether the client can read from a follower (KIP-392).
    pub(crate) may_use_follower: bool,
    /// Whether the client is a tool that compares replicas, and so reads from each however far behind it is.
    pub(crate) is_debugging: bool,
    pub(crate) rack: Option<&'a str>,
    /// Whether this broker reaches no other node.
    pub(crate) is_isolated: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct FollowerRead<'a> {
    /// The follower's broker id.
    pub(crate) id: i32,
    pub(crate) view: &'a View,
    /// `leader.replication.throttled.rate`, in bytes a second.
    pub(crate) throttled_rate: &'a dyn Fn() -> f64,
    /// The limit of all recovery traffic, in bytes a second.
    pub(crate) recovery_rate: &'a dyn Fn() -> f64,
    /// Whether the controller may elect the follower as a replica that has every acknowledged record.
    pub(crate) is_electable: &'a dyn Fn(&Partition) -> bool,
    /// Whether a reassignment is adding the follower to the partition.
    pub(crate) is_adding: &'a dyn Fn(&Partition) -> bool,
    /// Set if the follower accepts pointers to diskless records: the number of bytes that the response may still point to.
    pub(crate) pointer_budget: Option<&'a Cell<usize>>,
}

/// How much one read may return.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit {
    /// What is left of the response's budget. The partition's own limit applies too.
    pub(crate) max_bytes: usize,
    /// Return the first batch even if it exceeds the limits (KIP-74).
    pub(crate) at_least_one: bool,
    pub(crate) cache: Cache,
}

/// What the caller knows about the page cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cache {
    /// The cache state is unknown: probe it, and return no records that would have to come from the disk.
    Unknown,
    /// The records are being loaded: return none.
    Loading,
    /// The records were loaded.
    Loaded,
}

/// The offsets of a partition, consistent with the records that were read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Offsets {
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start_offset: i64,
}

/// What a follower needs to coordinate compaction with its leader: see `removal`.
#[derive(Debug, Default)]
pub(crate) struct Compaction {
    pub(crate) replicated_offset: Option<i64>,
    pub(crate) removal_offset: Option<i64>,
    pub(crate) must_start_over: bool,
    pub(crate) source: Option<Box<super::resume::Source>>,
}

/// The result of a read.
#[derive(Debug)]
pub(crate) struct PartitionRead {
    pub(crate) offsets: Offsets,
    /// The client may read the records below this offset.
    pub(crate) bound: i64,
    pub(crate) records: Bytes,
    /// The aborted transactions among the records; `None` unless the client reads committed records.
    pub(crate) aborted: Option<Vec<AbortedTxn>>,
    pub(crate) divergence: Option<Divergence>,
    /// The replica that the consumer should read from instead.
    pub(crate) preferred_replica: Option<i32>,
    pub(crate) compaction: Compaction,
    /// For a follower, the arrival time of the records, unless they are new and uncommitted.
    pub(crate) arrival_ms: Option<i64>,
    /// Records were left out because they are not in the page cache: see [`Partition::load_records`].
    pub(crate) is_cold: bool,
    /// Records were left out because only the object store has them: see `tiering::reads`.
    pub(crate) is_remote: bool,
    /// `records` has pointers to the batches of a diskless partition, instead of the batches.
    pub(crate) has_pointers: bool,
    /// A follower that is caught up gets the records of a diskless partition directly.
    pub(crate) is_fallback: bool,
}

impl PartitionRead {
    /// Whether the client has to truncate its log or use another replica.
    pub(crate) fn is_redirect(&self) -> bool {
        self.divergence.is_some() || self.preferred_replica.is_some()
    }

    /// Whether records from `fetch_offset` on that the client may read were left out.
    pub(crate) fn leaves_records(&self, fetch_offset: i64) -> bool {
        end_offset(&self.records).unwrap_or(fetch_offset) < self.bound
    }
}

/// Why a partition cannot be read.
#[derive(Clone, Debug)]
pub(crate) enum ReadFailure {
    /// The caller could not find or authorize the partition, and chose this error code.
    Rejected(i16),
    NotServed(NotServed),
    /// The follower's last record has a leader epoch that no leader has used yet.
    EpochAhead,
    NotFollower(FetchRefused),
    Deleted,
    /// This log is corrupt, and the follower may have the only intact copy.
    Quarantined,
    /// A follower requested an offset that is only in tiered storage.
    MovedToTieredStorage {
        local_start: i64,
    },
    /// The fetch offset is outside the log. A follower also gets the log start offset, at which it can resume.
    OutOfRange {
        log_start_offset: Option<i64>,
    },
    /// A consumer's fetch offset is above this leader's log end offset. The consumer will reset its position, so the caller must
    /// first confirm that this broker still leads.
    BeyondEnd,
    /// The records are only in tiered storage, and could not be read from there.
    NotLocal,
    /// The consumer is ahead of this follower (KIP-392), of this former leader, or of this mirror.
    AheadOfReplica {
        is_leader: bool,
    },
    Records(StorageError),
    TransactionIndex(StorageError),
    /// The next batch cannot be down-converted for an old client.
    Unconvertible,
}

impl From<NotServed> for ReadFailure {
    fn from(error: NotServed) -> ReadFailure {
        ReadFailure::NotServed(error)
    }
}

impl Partition {
    /// Reads whole batches from `params.fetch_offset` on.
    pub(crate) fn read(
        self: &Arc<Self>,
        client: &ReadFor<'_>,
        params: &Params,
        limit: Limit,
    ) -> Result<PartitionRead, ReadFailure> {
        match client {
            ReadFor::Consumer(consumer) if consumer.may_use_follower => self.check_replica(params.current_leader_epoch),
            _ => self.check_leader(params.current_leader_epoch),
        }?;
        let log = self.log();
        if log.is_deleted() {
            return Err(ReadFailure::Deleted);
        }
        // Records, last stable offset and aborted transactions must be consistent (KAFKA-9807), so each offset is read
        // once. The log start offset comes first: it only rises, and the last stable offset is never below it.
        let log_start_offset = log.log_start_offset();
        let high_watermark = log.high_watermark();
        let last_stable_offset = log.last_stable_offset().min(high_watermark);
        let mut read = PartitionRead {
            offsets: Offsets { high_watermark, last_stable_offset, log_start_offset },
            bound: match client {
                ReadFor::Follower(_) => log.log_end_offset(),
                ReadFor::Consumer(consumer) if consumer.read_committed => last_stable_offset,
                ReadFor::Consumer(_) => high_watermark,
            },
            records: Bytes::new(),
            aborted: None,
            divergence: None,
            preferred_replica: None,
            compaction: Compaction::default(),
            arrival_ms: None,
            is_cold: false,
            is_remote: false,
            has_pointers: false,
            is_fallback: false,
        };
        match client {
            ReadFor::Consumer(consumer) => self.read_for_consumer(&log, consumer, params, limit, &mut read),
            ReadFor::Follower(follower) => self.read_for_follower(&log, follower, params, limit, &mut read),
        }?;
        Ok(read)
    }

    fn read_for_consumer(
        &self,
        log: &Log,
        consumer: &ConsumerRead<'_>,
        params: &Params,
        limit: Limit,
        read: &mut PartitionRead,
    ) -> Result<(), ReadFailure> {
        // A consumer stays on its preferred read replica until that returns an error.
        if self.is_follower_outside_isr() && !consumer.is_debugging {
            return Err(self.role.load().not_leader().into());
        }
        let offset = params.fetch_offset;
        read.divergence = self.consumer_divergence(params.last_fetched_epoch, offset);
        if let Some(rack) = consumer.rack.filter(|_| read.divergence.is_none()) {
            read.preferred_replica = self
                .near(rack, |follower| follower.log_start <= offset && follower.end.is_some_and(|end| end >= offset));
        }
        if read.is_redirect() {
            return Ok(());
        }
        // This broker reaches no other node, so the leader may have more records. Return an error, because an empty response
        // would keep the consumer on this broker.
        if consumer.is_isolated && offset >= read.bound && (!self.is_leader() || self.is_cut_off()) {
            return Err(NotServed::NotLeader { leader: -1, epoch: self.leader_epoch() }.into());
        }
        let result = read_records(log, params, limit, consumer.read_committed, read).map_err(|error| match error {
            ReadError::OutOfRange { offset, end, .. } if offset > end => {
                let is_leader = self.is_leader();
                if is_leader && !self.mirror.is_read_only() {
                    ReadFailure::BeyondEnd
                } else {
                    ReadFailure::AheadOfReplica { is_leader }
                }
            }
            ReadError::OutOfRange { .. } => ReadFailure::OutOfRange { log_start_offset: None },
            ReadError::NotLocal { .. } => ReadFailure::NotLocal,
            ReadError::Storage(error) => ReadFailure::Records(error),
        });
        let result = match result {
            Ok(()) if consumer.read_committed => {
                aborted(log, &read.records, offset).map(|txns| read.aborted = Some(txns))
            }
            result => result,
        };
        if let Err(ReadFailure::NotLocal) = result {
            (read.records, read.aborted) = (Bytes::new(), consumer.read_committed.then(Vec::new));
            (read.is_cold, read.is_remote) = (false, offset < read.bound);
            return Ok(());
        }
        result
    }

    /// [`Partition::divergence`] for a consumer, which may be ahead of a mirror, or of a follower that is still copying.
    fn consumer_divergence(&self, last_epoch: i32, offset: i64) -> Option<Divergence> {
        self.divergence(last_epoch, offset)?;
        // The log may grow meanwhile, so its end is read before the result that is compared with it.
        let log_end = self.log().log_end_offset();
        self.divergence(last_epoch, offset).filter(|found| {
            let is_behind = found.end_offset >= log_end && !self.is_leader();
            offset <= found.end_offset
                || !(is_behind || self.mirror.may_continue_at_source(found.end_offset, || self.log().log_end_offset()))
        })
    }

    /// This log's start offset, if a follower outside the ISR has an empty log that starts above it. In a mirror topic, the
    /// follower may have skipped to a log start offset of the source cluster that this log never had, and an empty log has no
    /// leader epoch that would reveal the divergence. The follower must not join the ISR without the records in between. Topics
    /// that were never mirrored are excluded by their leader epochs, which are far below `EPOCH_MARGIN`.
    fn restart_of_empty_follower(&self, replica: i32, params: &Params) -> Option<i64> {
        let is_empty = params.last_fetched_epoch < 0 && params.log_start_offset >= params.fetch_offset;
        if !is_empty || self.leader_epoch() < EPOCH_MARGIN {
            return None;
        }
        let start = self.log().log_start_offset();
        (params.fetch_offset > start && !self.with_leader(|leader| leader.counts(replica))?).then_some(start)
    }

    /// Fills `read` with the local records from `offset` on. This is for a read from tiered storage that found no records,
    /// because compaction had removed those at the end of the tiered range.
    pub(crate) fn read_after_gap(&self, offset: i64, limit: Limit, read: &mut PartitionRead) -> Option<()> {
        let log = self.log();
        log.check_readable().ok()?;
        let records = log.read(offset, limit.max_bytes, limit.at_least_one, read.bound).ok()?.bytes;
        if let Some(txns) = &mut read.aborted {
            *txns = aborted(&log, &records, offset).ok()?;
        }
        read.records = records;
        Some(())
    }

    fn read_for_follower(
        self: &Arc<Self>,
        log: &Log,
        follower: &FollowerRead<'_>,
        params: &Params,
        limit: Limit,
        read: &mut PartitionRead,
    ) -> Result<(), ReadFailure> {
        read.divergence = self.follower_divergence(follower.id, params);
        if read.divergence.is_some() {
            return if log.quarantine().is_some() { Err(ReadFailure::Quarantined) } else { Ok(()) };
        }
        let (view, is_throttled) = (follower.view, self.is_throttled(follower));
        if is_throttled
            && !view.sent.is_open((follower.throttled_rate)(), view.now())
            && self.with_allowances(follower, |it| it.throttle.covers_last_response()) != Some(true)
        {
            return Ok(());
        }
        let is_behind = params.fetch_offset < read.offsets.high_watermark;
        let is_recovering = is_behind && self.is_recovering(follower);
        if is_recovering && !view.recovery_sent.is_open((follower.recovery_rate)(), view.now()) {
            return Ok(());
        }
        let source = if is_behind { self.copy_source(follower.id, params) } else { None };
        let is_diskless = self.is_diskless() && !is_behind;
        let budget = follower.pointer_budget.filter(|_| is_diskless);
        let uses_store = budget.is_some_and(|budget| self.read_pointers(view, params.fetch_offset, budget, read));
        if !uses_store {
            read_records(log, params, limit, false, read).map_err(|error| match error {
                ReadError::OutOfRange { start, .. } => ReadFailure::OutOfRange { log_start_offset: Some(start) },
                ReadError::NotLocal { local_start, .. } => ReadFailure::MovedToTieredStorage { local_start },
                ReadError::Storage(error) => ReadFailure::Records(error),
            })?;
            read.is_fallback = is_diskless && read.has_data_batch();
        }
        if !read.records.is_empty() {
            read.compaction = Compaction { source, ..self.compaction_for(follower, params)? };
            if is_behind || !log.has_just_arrived(params.fetch_offset) {
                // If the time is unknown, a future one makes the follower keep the records as new ones.
                read.arrival_ms = Some(log.arrival_ms(params.fetch_offset).ok().flatten().unwrap_or(i64::MAX));
            }
            let (sent, produced) = (read.records.len() as u64, self.produced_bytes());
            if is_throttled {
                let excess = if (follower.is_adding)(self) {
                    Some(sent)
                } else {
                    self.with_allowances(follower, |it| it.throttle.excess(sent, produced, view.now()))
                };
                view.sent.spend(excess.unwrap_or(0) as usize);
            }
            if is_recovering {
                let excess = self.with_allowances(follower, |it| it.recovery.excess(sent, produced, view.now()));
                view.recovery_sent.spend(excess.unwrap_or(0) as usize);
            }
        }
        Ok(())
    }

    /// `None` if this broker no longer leads the follower.
    fn with_allowances<T>(&self, follower: &FollowerRead<'_>, apply: impl FnOnce(&mut Allowances) -> T) -> Option<T> {
        let mut result = None;
        self.change_leader_state(|leader| result = leader.allowances(follower.id).map(apply));
        result
    }

    fn is_recovering(&self, follower: &FollowerRead<'_>) -> bool {
        let min_isr = self.settings.min_isr();
        let caught_up_since = follower.view.now().saturating_sub(follower.view.lag_max());
        self.with_leader(|leader| leader.is_recovering(follower.id, min_isr, caught_up_since)) == Some(true)
    }

    /// Whether the replication throttle applies. It never does to a follower that is in the ISR, or has just left it.
    fn is_throttled(&self, follower: &FollowerRead<'_>) -> bool {
        let node = follower.view.node();
        self.with_config(|config| config.leader_replication_throttled_replicas.contains(self.index, node))
            && self.with_leader(|leader| !leader.isr().contains(&follower.id)) == Some(true)
            && !self.has_just_left_isr(follower.view, follower.id)
    }

    /// The compaction state to send to a follower. Must be called after the follower's records were read.
    fn compaction_for(&self, follower: &FollowerRead<'_>, params: &Params) -> Result<Compaction, ReadFailure> {
        let mut compaction = Compaction::default();
        if self.with_config(|config| config.compact) {
            compaction.replicated_offset = self.with_leader(Leader::replicated_offset);
        }
        let behind = self.behind_removal(follower.id, params.fetch_offset);
        // The result of `behind_removal` is valid only if the leader epoch is still that of the follower's fetch.
        self.check_leader(params.current_leader_epoch)?;
        let Some(behind) = behind else { return Ok(compaction) };
        compaction.removal_offset = Some(behind.removal_offset);
        let is_empty = params.log_start_offset >= params.fetch_offset;
        // An electable replica must never discard its log.
        compaction.must_start_over = behind.must_start_over && !is_empty && !(follower.is_electable)(self);
        if compaction.must_start_over && self.log().quarantine().is_some() {
            return Err(ReadFailure::Quarantined);
        }
        Ok(compaction)
    }

    /// Where a follower's log diverges from this one. An empty log that starts beyond this log's end diverges at that end.
    fn follower_divergence(&self, replica: i32, params: &Params) -> Option<Divergence> {
        if let Some(end_offset) = self.restart_of_empty_follower(replica, params) {
            return Some(Divergence { epoch: self.leader_epoch(), end_offset });
        }
        let end_offset = self.log().log_end_offset();
        if params.last_fetched_epoch < 0 && params.fetch_offset > end_offset {
            return Some(Divergence { epoch: self.leader_epoch(), end_offset });
        }
        self.divergence(params.last_fetched_epoch, params.fetch_offset)
    }

    /// Whether a follower's offsets count: they do only where the two logs agree.
    fn agrees_with(&self, replica: i32, params: &Params) -> Result<bool, ReadFailure> {
        self.check_leader(params.current_leader_epoch)?;
        if params.last_fetched_epoch > self.leader_epoch() {
            return Err(ReadFailure::EpochAhead);
        }
        let log = self.log();
        let has_offset = (log.log_start_offset()..=log.log_end_offset()).contains(&params.fetch_offset);
        Ok(has_offset && log.quarantine().is_none() && self.follower_divergence(replica, params).is_none())
    }

    /// Records a follower's offsets, and returns whether they count. `replica` is as for [`Partition::replica_fetched`].
    pub(crate) fn record_fetch(
        self: &Arc<Self>,
        replica: (i32, i64, Option<i32>),
        params: &Params,
    ) -> Result<bool, ReadFailure> {
        if !self.agrees_with(replica.0, params)? {
            return Ok(false);
        }
        match self.replica_fetched(params.current_leader_epoch, replica, position(params)) {
            Ok(()) => Ok(true),
            Err(ReplicaRefused::NotServed(error)) => Err(error.into()),
            Err(ReplicaRefused::Fetch(error)) => Err(ReadFailure::NotFollower(error)),
        }
    }

    /// Records that a follower, with this broker id and broker epoch, has synced more since its last fetch.
    pub(crate) fn record_sync(self: &Arc<Self>, (replica, broker_epoch): (i32, i64), params: &Params) {
        let role = self.role.load();
        if let Some(leading) = role.leading().filter(|_| role.epoch == params.current_leader_epoch)
            && matches!(self.agrees_with(replica, params), Ok(true))
        {
            leading.state.lock().synced(replica, broker_epoch, position(params));
            self.update_replicas();
        }
    }

    /// Loads what a read needs into the page cache: index, batch headers, records and transaction indexes. It blocks on the disk.
    /// Errors are ignored: an I/O error takes the directory offline, and any other error recurs when the response is read.
    pub(crate) fn load_records(&self, reader: Reader, offset: i64, max_bytes: usize, bound: i64, read_committed: bool) {
        let log = Arc::clone(&self.log());
        log.load(offset, max_bytes, work_of(reader));
        let Ok(slice) = log.read(offset, max_bytes, true, bound) else { return };
        slice.populate();
        if read_committed {
            let _ = log.load_aborted(offset);
            let _ = aborted(&log, &slice.bytes, offset);
        }
    }

    /// Loads the records of the reads that will probably follow this one. It blocks on the disk.
    pub(super) fn read_ahead(&self, reader: Reader, offset: i64, max_bytes: usize) {
        Arc::clone(&self.log()).read_ahead(offset, max_bytes, work_of(reader));
    }
}

fn position(params: &Params) -> Position {
    Position {
        fetch_offset: params.fetch_offset,
        synced_offset: params.synced_offset,
        log_start: params.log_start_offset,
    }
}

fn work_of(reader: Reader) -> Work {
    if reader == Reader::Replica { Work::ReplicaRead } else { Work::ConsumerRead }
}

/// Sets the records of `read`, or marks it as cold.
fn read_records(
    log: &Log,
    params: &Params,
    limit: Limit,
    read_committed: bool,
    read: &mut PartitionRead,
) -> Result<(), ReadError> {
    let offset = params.fetch_offset;
    let max_bytes = usize::try_from(params.max_bytes).unwrap_or(0).min(limit.max_bytes);
    let is_wanted = offset < read.bound && offset >= read.offsets.log_start_offset;
    let is_wanted = is_wanted && (max_bytes > 0 || limit.at_least_one);
    if is_wanted {
        log.check_readable()?;
    }
    read.is_cold = is_wanted
        && match limit.cache {
            Cache::Unknown => {
                log.probably_cold(offset, max_bytes) || (read_committed && log.aborted_probably_cold(offset))
            }
            Cache::Loading => true,
            Cache::Loaded => false,
        };
    // With the fetch offset as its bound, the read only validates that offset, and touches no segment.
    let bound = if is_wanted && !read.is_cold { read.bound } else { offset };
    read.records = log.read(offset, max_bytes, limit.at_least_one, bound)?.bytes;
    Ok(())
}

/// The aborted transactions that have records among `records`, which were read from offset `from` on.
fn aborted(log: &Log, records: &[u8], from: i64) -> Result<Vec<AbortedTxn>, ReadFailure> {
    let mut aborted = Vec::new();
    if records.is_empty() {
        return Ok(aborted);
    }
    // Finding the end reads every batch header, which would map records that are otherwise sent from their file.
    if log.may_have_aborted(from)
        && let Some(end) = end_offset(records)
    {
        aborted = log.aborted_transactions(from, end).map_err(ReadFailure::TransactionIndex)?;
    }
    if from < log.local_start_offset() {
        // Retention may have deleted the transaction index since the records were read.
        let is_tiered = from >= log.log_start_offset();
        return Err(if is_tiered { ReadFailure::NotLocal } else { ReadFailure::OutOfRange { log_start_offset: None } });
    }
    Ok(aborted)
}

/// The offset after the last of these batches.
pub(crate) fn end_offset(mut batches: &[u8]) -> Option<i64> {
    let mut end = None;
    while let Ok(batch) = Header::parse(batches) {
        end = Some(batch.last_offset() + 1);
        batches = batches.get(batch.size_in_bytes()..)?;
    }
    end
}
