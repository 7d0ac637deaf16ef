//! An observer: a broker without a vote, which replicates the committed commands by polling a voter.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::watch;

use crate::leadership::Leadership;
use crate::machine::{At, Machine};
use crate::wire::{
    self, Generation, News, Pull, Rejection, Request, RequestKind, Response, ResponseKind, Route, SnapshotId, WireError,
};

/// Why an observer could not use a voter's response.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// The response is malformed.
    #[error("cannot parse the voter's response: {0}")]
    Wire(#[from] WireError),
    /// The voter rejected the request.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The response does not continue from the observer's position. Nothing was applied.
    #[error("the voter responded with {got}, but this node has applied {applied}")]
    Gap {
        /// The index of the first command in the response, or of the last entry that its snapshot covers.
        got: u64,
        /// The index of the last entry that the observer has applied.
        applied: u64,
    },
    /// The voter knows no leader, or only one of an older term: it was removed from the quorum, it is partitioned from
    /// the other voters, or an election is in progress. Its entries were applied, but another voter may have more.
    #[error("the voter does not know the leader")]
    NoLeader,
    /// The snapshot has a wrong checksum, or the state machine cannot restore it.
    #[error("cannot load the voter's snapshot: {0}")]
    Snapshot(String),
}

struct State<M> {
    machine: M,
    at: At,
    /// The snapshot that is being downloaded, and the bytes received so far.
    partial: Option<(SnapshotId, Vec<u8>)>,
    voters: BTreeMap<u64, String>,
    /// The generation of the quorum that the state comes from.
    generation: Generation,
    /// A voter has reported a later generation, so a recovery has replaced the quorum that the state comes from.
    is_superseded: bool,
}

/// Replicates the quorum's committed commands without a vote. Clones are handles to the same observer.
pub struct Observer<M> {
    state: Arc<Mutex<State<M>>>,
    cluster_id: Arc<str>,
    applied: watch::Sender<At>,
    leadership: watch::Sender<Leadership>,
}

impl<M> Clone for Observer<M> {
    fn clone(&self) -> Self {
        let (state, cluster_id) = (Arc::clone(&self.state), Arc::clone(&self.cluster_id));
        Observer { state, cluster_id, applied: self.applied.clone(), leadership: self.leadership.clone() }
    }
}

impl<M: Machine> Observer<M> {
    /// Creates an observer that has applied no entry yet.
    pub fn new(cluster_id: &str, machine: M) -> Observer<M> {
        let (at, generation) = (At::default(), Generation::default());
        let state = State { machine, at, partial: None, voters: BTreeMap::new(), generation, is_superseded: false };
        Observer {
            state: Arc::new(Mutex::new(state)),
            cluster_id: cluster_id.into(),
            applied: watch::Sender::new(At::default()),
            leadership: watch::Sender::new(Leadership::default()),
        }
    }

    /// Encodes the next request for [`Quorum::handle`](crate::Quorum::handle) of any voter. The voter responds when it
    /// has new entries or another leader, and at the latest after `wait`.
    pub fn request(&self, max_bytes: u64, wait: Duration) -> Bytes {
        let state = self.state.lock();
        let partial = state.partial.as_ref().map(|(of, bytes)| (*of, bytes.len() as u64));
        let known = *self.leadership.borrow();
        let known = (known.leader, known.term);
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let pull = Pull { after: state.at, max_bytes, wait_ms, partial, known };
        let (cluster, generation) = (self.cluster_id.to_string(), state.generation);
        let route = Route { cluster, from: None, to: None, named: None, expects: None, generation };
        wire::encode(&Request { route, kind: RequestKind::Pull(pull) }, &[])
    }

    /// Applies a voter's response, and returns whether the observer's position has advanced. After an error, the caller
    /// should send the next request to another voter.
    pub fn apply_response(&self, bytes: &Bytes) -> Result<bool, ObserveError> {
        let (response, body) = wire::decode::<Response>(bytes)?;
        let pulled = match response.kind {
            ResponseKind::Pulled(pulled) => pulled,
            ResponseKind::Refused(rejection) => return Err(rejection.into()),
            ResponseKind::OtherGeneration => {
                let mut state = self.state.lock();
                state.is_superseded |= response.generation > state.generation;
                return Err(Rejection::Diverged { index: state.at.index, term: state.at.term }.into());
            }
            _ => return Err(WireError::Malformed("unexpected response type".to_owned()).into()),
        };
        let leadership = Leadership { leader: pulled.leader, term: pulled.term, ready: false };
        let mut state = self.state.lock();
        let before = state.at;
        if before == At::default() {
            state.generation = response.generation;
        }
        match pulled.news {
            News::Commands { commands, upto } => state.apply_commands(commands, upto)?,
            News::Snapshot { of, offset } => state.add_chunk(of, offset, &body)?,
        }
        state.voters = pulled.voters;
        let at = state.at;
        drop(state);
        let mut is_led = false;
        self.leadership.send_if_modified(|known| {
            // A response from an older term is stale, so its leader is ignored. A term without a leader is not adopted:
            // an isolated voter may have raised its term above that of the next real leader.
            is_led = leadership.leader.is_some() && leadership.term >= known.term;
            let now = match is_led {
                true => leadership,
                false if leadership.term >= known.term => Leadership { leader: None, ..*known },
                false => *known,
            };
            std::mem::replace(known, now) != now
        });
        self.applied.send_if_modified(|known| std::mem::replace(known, at) != at);
        if is_led { Ok(at != before) } else { Err(ObserveError::NoLeader) }
    }

    /// Runs a closure on the application's state machine. No command is applied meanwhile.
    pub fn read<T>(&self, inspect: impl FnOnce(&M) -> T) -> T {
        inspect(&self.state.lock().machine)
    }

    /// Whether a [`Recovery`](crate::Recovery) has replaced the quorum that this observer's state comes from. The
    /// observer cannot follow the new quorum.
    pub fn is_superseded(&self) -> bool {
        self.state.lock().is_superseded
    }

    /// Watches the last entry that this observer has applied.
    pub fn applied(&self) -> watch::Receiver<At> {
        self.applied.subscribe()
    }

    /// Watches which node is the leader, according to the voters' responses.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.subscribe()
    }

    /// The voters and the addresses of their controller listeners, from the last response; empty before the first one.
    pub fn voters(&self) -> BTreeMap<u64, String> {
        self.state.lock().voters.clone()
    }
}

impl<M: Machine> State<M> {
    fn apply_commands(&mut self, commands: Vec<(At, crate::store::Command)>, upto: At) -> Result<(), ObserveError> {
        let applied = self.at;
        let in_order = commands.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let first = commands.first().map_or(upto, |(at, _)| *at);
        let last = commands.last().map_or(upto, |(at, _)| *at);
        if !in_order || last > upto || upto < applied || (!commands.is_empty() && first.index <= applied.index) {
            return Err(ObserveError::Gap { got: first.index, applied: applied.index });
        }
        for (at, command) in commands {
            self.machine.apply(at, command);
        }
        self.at = upto;
        self.partial = None;
        Ok(())
    }

    fn add_chunk(&mut self, of: SnapshotId, offset: u64, body: &[u8]) -> Result<(), ObserveError> {
        let gap = ObserveError::Gap { got: of.at.index, applied: self.at.index };
        if of.at <= self.at {
            return Err(gap);
        }
        let mut bytes = match self.partial.take() {
            Some((known, bytes)) if known == of && offset > 0 => bytes,
            _ => Vec::new(),
        };
        if offset != bytes.len() as u64 {
            return Err(gap);
        }
        bytes.extend_from_slice(body);
        if (bytes.len() as u64) < of.total {
            self.partial = Some((of, bytes));
            return Ok(());
        }
        if wire::checksum(&bytes) != of.crc {
            return Err(ObserveError::Snapshot("it was corrupted in transit".to_owned()));
        }
        self.machine.restore(&bytes).map_err(ObserveError::Snapshot)?;
        self.at = of.at;
        Ok(())
    }
}
