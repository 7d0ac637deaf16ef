//! The released interface of fetch sessions, in which every round reads every partition of a session.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::fetch::partitions::Partitions;
use crate::fetch::session::{
    FINAL_EPOCH, INITIAL_EPOCH, NO_SESSION, ReadSummary, SessionError, Sessions, TopicKey, Wanted,
};

/// The session part of a Fetch request.
#[derive(Debug)]
pub struct Request {
    /// 0 below version 7.
    pub session_id: i32,
    /// -1 below version 7.
    pub session_epoch: i32,
    /// Version 13 and above: topics are named by id.
    pub by_topic_id: bool,
    /// A follower's fetch; its session is not evicted for a consumer's.
    pub privileged: bool,
    pub partitions: Vec<Wanted>,
    pub forgotten: Vec<(TopicKey, i32)>,
}

/// What the response shall contain.
#[derive(Debug, PartialEq, Eq)]
pub struct Finished {
    pub session_id: i32,
    /// Indexes into [`Fetch::wanted`], ascending.
    pub send: Send,
}

/// Which of the wanted partitions to send.
#[derive(Debug, PartialEq, Eq)]
pub enum Send {
    All,
    Only(Vec<usize>),
}

/// A fetch between `begin` and `finish`.
#[derive(Debug)]
pub struct Fetch {
    wanted: Vec<Wanted>,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Sessionless,
    Full { by_topic_id: bool, privileged: bool },
    Incremental { id: i32, epoch: i32, state: Arc<Mutex<State>>, slots: Vec<usize>, told: Vec<i64> },
}

#[derive(Debug, Default)]
struct State {
    /// Of the latest request.
    epoch: i32,
    privileged: bool,
    partitions: Partitions<()>,
}

impl Fetch {
    /// The partitions to read, in the order in which to serve them.
    pub fn wanted(&self) -> &[Wanted] {
        &self.wanted
    }

    /// The last high watermark that a follower got for the `index`-th of the wanted partitions; -1 where it got none.
    /// `None` for a consumer, and without a session.
    pub fn told(&self, index: usize) -> Option<i64> {
        match &self.kind {
            Kind::Incremental { told, .. } => told.get(index).copied(),
            Kind::Sessionless | Kind::Full { .. } => None,
        }
    }

    /// Whether the response lists only what changed. If so, it may be empty.
    pub fn is_incremental(&self) -> bool {
        matches!(self.kind, Kind::Incremental { .. })
    }
}

impl Sessions {
    /// Checks the request against its session and merges it.
    pub fn begin(&self, request: Request, now_ms: i64) -> Result<Fetch, SessionError> {
        let Request { session_id: id, session_epoch: epoch, by_topic_id, privileged, .. } = request;
        if epoch == INITIAL_EPOCH || epoch == FINAL_EPOCH {
            self.close(id);
            let kind = if epoch == FINAL_EPOCH { Kind::Sessionless } else { Kind::Full { by_topic_id, privileged } };
            return Ok(Fetch { wanted: request.partitions, kind });
        }
        let state: Arc<Mutex<State>> = self.resume(id, epoch, by_topic_id, now_ms)?;
        let mut locked = state.lock();
        locked.epoch = epoch;
        let State { privileged, partitions, .. } = &mut *locked;
        for wanted in &request.partitions {
            partitions.put(&wanted.topic, wanted.partition, wanted.params);
        }
        request.forgotten.iter().for_each(|(topic, partition)| partitions.forget(topic, *partition));
        if !partitions.may_be_cached() {
            self.close(id);
            let empty = Fetch { wanted: Vec::new(), kind: Kind::Sessionless };
            return if partitions.is_empty() { Ok(empty) } else { Err(SessionError::NotFound) };
        }
        self.resize(id, partitions.len(), now_ms)?;
        let slots = partitions.in_order();
        let entries = || slots.iter().map(|slot| partitions.entry(*slot));
        let wanted = entries().map(|entry| entry.wanted().clone()).collect();
        let told = entries().filter(|_| *privileged).map(|entry| entry.high_watermark()).collect();
        drop(locked);
        Ok(Fetch { wanted, kind: Kind::Incremental { id, epoch, state, slots, told } })
    }

    /// Decides what to send. `summaries[i]` belongs to `fetch.wanted()[i]`; there must be one for each.
    pub fn finish(&self, fetch: Fetch, summaries: &[ReadSummary], now_ms: i64) -> Result<Finished, SessionError> {
        match fetch.kind {
            Kind::Sessionless => Ok(Finished { session_id: NO_SESSION, send: Send::All }),
            Kind::Full { by_topic_id, privileged } => {
                let mut partitions = Partitions::default();
                for (wanted, summary) in fetch.wanted.iter().zip(summaries) {
                    let slot = partitions.len();
                    partitions.put(&wanted.topic, wanted.partition, wanted.params);
                    if slot < partitions.len() {
                        partitions.report(slot, summary, false);
                    }
                }
                let (size, may_be_cached) = (partitions.len(), partitions.may_be_cached());
                let state = Arc::new(Mutex::new(State { epoch: INITIAL_EPOCH, privileged, partitions }));
                let session_id =
                    if may_be_cached { self.create(&state, size, by_topic_id, privileged, now_ms) } else { NO_SESSION };
                Ok(Finished { session_id, send: Send::All })
            }
            Kind::Incremental { id, epoch, state, slots, .. } => {
                let mut state = state.lock();
                if state.epoch != epoch {
                    return Err(SessionError::InvalidEpoch { session_id: id });
                }
                let mut send = Vec::new();
                for (index, (slot, summary)) in slots.into_iter().zip(summaries).enumerate() {
                    if state.partitions.report(slot, summary, false) {
                        send.push(index);
                    }
                    if summary.has_records {
                        state.partitions.move_to_back(slot);
                    }
                }
                Ok(Finished { session_id: id, send: Send::Only(send) })
            }
        }
    }

    /// The session's id for a response without partitions, instead of [`Sessions::finish`]: an existing session keeps
    /// its state, and no new one is created.
    pub fn finish_untold(&self, fetch: &Fetch) -> Result<i32, SessionError> {
        let Kind::Incremental { id, epoch, state, .. } = &fetch.kind else { return Ok(NO_SESSION) };
        if state.lock().epoch == *epoch { Ok(*id) } else { Err(SessionError::InvalidEpoch { session_id: *id }) }
    }
}
