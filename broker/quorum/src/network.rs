//! Sends openraft's requests through the application's transport, and tracks the last contact with each member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::error::{
    Fatal, NetworkError, PayloadTooLarge, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable,
};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, SnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{AnyError, LogId, Membership, OptionalSend, RaftNetwork, RaftNetworkFactory, Snapshot, Vote};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::directory::DirectoryId;
use crate::identity::Identities;
use crate::machine::At;
use crate::options::{Options, Voters};
use crate::store::{Peer, TypeConfig};
use crate::transport::{CallError, Target, Transport};
use crate::wire::{self, Hello, Rejection, Request, RequestKind, Response, ResponseKind, Route};

/// An AppendEntries request of more than this many bytes is split.
const MAX_APPEND_BYTES: usize = 8 << 20;
/// The size of the chunks in which a snapshot is sent, in bytes.
const CHUNK_BYTES: usize = 4 << 20;

/// The error message for a node that belongs to another generation of the quorum.
pub(crate) const OTHER_GENERATION: &str = "it has the metadata of another quorum of this cluster, from before or after a \
    `jackdaw cluster recover`. Stop the node that is out of date, delete its quorum/ directory, and start it";

/// Creates openraft's client for each member. Clones share the record of the last contact with each member.
#[derive(Clone)]
pub(crate) struct Network {
    cluster: String,
    identities: Arc<Identities>,
    transport: Arc<dyn Transport>,
    /// The configured addresses by node id. They override the addresses in the log.
    configured: Arc<BTreeMap<u64, String>>,
    request_timeout: Duration,
    /// The timeout of an AppendEntries request.
    append_timeout: Duration,
    backoff: Duration,
    contacts: Arc<Mutex<BTreeMap<u64, Contact>>>,
    /// Computes [`Route::named`] for outgoing requests. It is set once openraft has started.
    named: Arc<OnceLock<NamedAt>>,
}

type NamedAt = Box<dyn Fn() -> Option<At> + Send + Sync>;

/// The last contact with one member.
#[derive(Default)]
struct Contact {
    /// When the member last sent a valid response.
    responded_at: Option<Instant>,
    /// When this leader sent the latest AppendEntries request that the member has acknowledged.
    acknowledged_at: Option<Instant>,
    /// The error of the last exchange, if the member rejected the request or sent an invalid response.
    last_error: Option<String>,
    /// The newest version of the command format that the member can read.
    reads: Option<u16>,
}

impl Network {
    pub(crate) fn new(options: &Options, identities: &Arc<Identities>, transport: Arc<dyn Transport>) -> Network {
        let mut configured = match &options.voters {
            Voters::Founding(voters) => voters.clone(),
            Voters::AsStored => BTreeMap::new(),
        };
        configured.insert(options.id, options.address.clone());
        configured.retain(|_, address| !address.is_empty());
        Network {
            cluster: options.cluster_id.clone(),
            identities: Arc::clone(identities),
            transport,
            configured: Arc::new(configured),
            request_timeout: options.request_timeout,
            append_timeout: options.election_timeout,
            backoff: options.heartbeat,
            contacts: Arc::default(),
            named: Arc::default(),
        }
    }

    /// Sets the function that computes [`Route::named`]: the position of the latest membership entry, if that entry
    /// lists this node with its current directory id.
    pub(crate) fn set_named_at(&self, named: impl Fn() -> Option<At> + Send + Sync + 'static) {
        let _ = self.named.set(Box::new(named));
    }

    fn route(&self, to: u64, own: (u64, DirectoryId)) -> Route {
        let named = self.named.get().and_then(|named| named());
        let generation = self.identities.generation();
        Route { cluster: self.cluster.clone(), from: Some(own), to: Some(to), named, expects: None, generation }
    }

    /// The address of a member: the configured one if there is one, or else the one in the log.
    pub(crate) fn address(&self, id: u64, peer: &Peer) -> String {
        self.configured.get(&id).unwrap_or(&peer.address).clone()
    }

    /// The time since the member's last valid response.
    pub(crate) fn since_contact(&self, id: u64) -> Option<Duration> {
        self.contacts.lock().get(&id)?.responded_at.as_ref().map(Instant::elapsed)
    }

    /// Whether a majority of the voters has acknowledged a request that the leader `own` sent within the given time.
    /// openraft's own record is too optimistic, because it attributes a late response to the latest request.
    pub(crate) fn has_majority(&self, own: u64, membership: &Membership<u64, Peer>, within: Duration) -> bool {
        membership.get_joint_config().iter().all(|voters| self.has_majority_of(voters, own, within))
    }

    /// Like [`Network::has_majority`], for one set of voters.
    pub(crate) fn has_majority_of(&self, voters: &BTreeSet<u64>, own: u64, within: Duration) -> bool {
        let contacts = self.contacts.lock();
        let acknowledged_at = |id: &u64| contacts.get(id).and_then(|contact| contact.acknowledged_at);
        let has_acknowledged = |id: &&u64| **id == own || acknowledged_at(id).is_some_and(|at| at.elapsed() <= within);
        2 * voters.iter().filter(has_acknowledged).count() > voters.len()
    }

    /// The error of the last exchange with a member, if it rejected the request or sent an invalid response.
    pub(crate) fn last_error(&self, id: u64) -> Option<String> {
        self.contacts.lock().get(&id)?.last_error.clone()
    }

    /// The newest version of the command format that a member can read; `None` until it has responded.
    pub(crate) fn reads(&self, id: u64) -> Option<u16> {
        self.contacts.lock().get(&id)?.reads
    }

    /// Requests the identity and the state of the node at the target's address.
    pub(crate) async fn hello(&self, target: Target) -> Result<Hello, String> {
        self.greet(target, RequestKind::Hello).await
    }

    /// Sends a request whose response is a [`Hello`].
    pub(crate) async fn greet(&self, target: Target, kind: RequestKind) -> Result<Hello, String> {
        let own = self.identities.own();
        let route = self.route(target.id, own);
        let request = wire::encode(&Request { route, kind }, &[]);
        let bytes =
            self.transport.call(target, request, self.request_timeout).await.map_err(|error| error.to_string())?;
        match wire::decode::<Response>(&bytes).map_err(|error| error.to_string())?.0.kind {
            ResponseKind::Hello(hello) => Ok(hello),
            ResponseKind::Refused(rejection) => Err(rejection.to_string()),
            _ => Err("it sent an unexpected response".to_owned()),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = MemberClient;

    async fn new_client(&mut self, target: u64, node: &Peer) -> MemberClient {
        let target = Target { id: target, address: self.address(target, node) };
        let link = MemberLink { target, directory: node.directory, network: self.clone() };
        MemberClient { link: Arc::new(link), appends: JoinSet::new(), heartbeats: JoinSet::new() }
    }
}

/// openraft's client for one member.
///
/// openraft waits only one heartbeat interval for the response to an AppendEntries request, and then sends the request
/// again. A round trip can take longer than that. So abandoned requests stay in flight here, and a late response serves
/// as the response to the retry.
pub(crate) struct MemberClient {
    link: Arc<MemberLink>,
    appends: JoinSet<AppendOutcome>,
    /// Heartbeats that are sent instead of a retry while a large AppendEntries request is in flight.
    heartbeats: JoinSet<()>,
}

/// An AppendEntries request that has ended, with its response or error.
struct AppendOutcome {
    vote: Vote<u64>,
    prev: Option<LogId<u64>>,
    last: Option<LogId<u64>>,
    sent: Instant,
    result: Result<ResponseKind, RequestError>,
}

/// An AppendEntries request of more than this many bytes is not retried while an earlier one is in flight.
const LARGE_APPEND_BYTES: usize = 64 << 10;

/// Sends requests to one member, and checks that the responses come from that member.
struct MemberLink {
    target: Target,
    /// The member's directory id, according to the membership in the log.
    directory: Option<DirectoryId>,
    network: Network,
}

#[expect(clippy::disallowed_methods, reason = "openraft times its heartbeats by the same clock")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

type Rpc<E> = RPCError<u64, Peer, E>;

enum RequestError {
    Unreachable(AnyError),
    NoResponse(AnyError),
}

impl<E: std::error::Error> From<RequestError> for Rpc<E> {
    fn from(error: RequestError) -> Rpc<E> {
        match error {
            RequestError::Unreachable(error) => RPCError::Unreachable(Unreachable::new(&error)),
            RequestError::NoResponse(error) => RPCError::Network(NetworkError::new(&error)),
        }
    }
}

impl From<RequestError> for StreamingError<TypeConfig, Fatal<u64>> {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Unreachable(error) => StreamingError::Unreachable(Unreachable::new(&error)),
            RequestError::NoResponse(error) => StreamingError::Network(NetworkError::new(&error)),
        }
    }
}

fn unexpected_response() -> RequestError {
    RequestError::Unreachable(AnyError::error("unexpected response type"))
}

impl MemberLink {
    fn route(&self) -> Route {
        let identities = &self.network.identities;
        let expects = identities.directory_of(self.target.id, self.directory);
        Route { expects, ..self.network.route(self.target.id, identities.own()) }
    }

    async fn request(&self, kind: RequestKind, body: &[u8], deadline: Duration) -> Result<ResponseKind, RequestError> {
        self.send(wire::encode(&Request { route: self.route(), kind }, body), deadline).await
    }

    async fn send(&self, request: Bytes, deadline: Duration) -> Result<ResponseKind, RequestError> {
        let call = self.network.transport.call(self.target.clone(), request, deadline);
        let bytes = call.await.map_err(|error| match error {
            CallError::Unreachable(_) => RequestError::Unreachable(AnyError::new(&error)),
            CallError::NoResponse(_) => RequestError::NoResponse(AnyError::new(&error)),
        })?;
        // An invalid response would recur on a retry, so the member counts as unreachable, and openraft backs off.
        let (response, _): (Response, Bytes) = wire::decode(&bytes).map_err(|error| self.record_failure(&error))?;
        match response.kind {
            ResponseKind::Refused(rejection) => return Err(self.record_failure(&rejection)),
            ResponseKind::OtherGeneration => {
                self.network.identities.compare_generation(response.generation);
                return Err(self.record_failure(&std::io::Error::other(OTHER_GENERATION)));
            }
            _ => {}
        }
        if response.from.0 != self.target.id {
            let (own, asked) = (response.from.0, self.target.id);
            return Err(self.record_failure(&Rejection::OtherNode { own, asked }));
        }
        self.network
            .identities
            .verify_directory(self.directory, response.from)
            .map_err(|rejection| self.record_failure(&rejection))?;
        let mut contacts = self.network.contacts.lock();
        let contact = contacts.entry(self.target.id).or_default();
        (contact.responded_at, contact.last_error, contact.reads) = (Some(now()), None, Some(response.reads));
        Ok(response.kind)
    }

    fn record_failure(&self, error: &(impl std::error::Error + 'static)) -> RequestError {
        let (node, address, why) = (self.target.id, &self.target.address, error.to_string());
        let mut contacts = self.network.contacts.lock();
        let contact = contacts.entry(node).or_default();
        // The error recurs with every heartbeat, so it is logged only when it changes.
        if contact.last_error.as_ref() != Some(&why) {
            tracing::warn!(
                node,
                address,
                error = why,
                "a member of the metadata quorum rejected a request or sent an invalid response"
            );
            contact.last_error = Some(why);
        }
        RequestError::Unreachable(AnyError::new(error))
    }
}

impl RaftNetwork<TypeConfig> for MemberClient {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, Rpc<RaftError<u64>>> {
        let entries = rpc.entries.len() as u64;
        let (vote, prev) = (rpc.vote, rpc.prev_log_id);
        let last = rpc.entries.last().map(|entry| entry.log_id).or(prev);
        let request = wire::encode(&Request { route: self.link.route(), kind: RequestKind::Append(rpc) }, &[]);
        if request.len() > MAX_APPEND_BYTES && entries > 1 {
            return Err(PayloadTooLarge::new_entries_hint(entries / 2).into());
        }
        if self.appends.is_empty() || request.len() <= LARGE_APPEND_BYTES {
            self.append((vote, prev, last), request.clone());
        } else {
            self.heartbeat(vote, prev);
        }
        loop {
            let Some(Ok(appended)) = self.appends.join_next().await else {
                self.append((vote, prev, last), request.clone());
                continue;
            };
            if (appended.vote, appended.prev) != (vote, prev) {
                continue;
            }
            // This response is to an earlier heartbeat that matched no entry. It is skipped, because openraft does not
            // accept an empty match as the progress of a request with entries.
            if appended.last.is_none() && last.is_some() {
                continue;
            }
            match appended.result {
                // Another copy of this request is in flight, and may still get a response.
                Err(RequestError::NoResponse(_)) if !self.appends.is_empty() => {}
                Err(error) => return Err(error.into()),
                Ok(ResponseKind::Append(response)) => {
                    // Cancels the other requests in flight, because their responses could be older than this one.
                    self.appends = JoinSet::new();
                    self.link.renew_lease(&response, appended.sent);
                    return Ok(match response {
                        AppendEntriesResponse::Success if appended.last < last => {
                            AppendEntriesResponse::PartialSuccess(appended.last)
                        }
                        AppendEntriesResponse::PartialSuccess(upto) if upto >= last => AppendEntriesResponse::Success,
                        response => response,
                    });
                }
                Ok(_) => return Err(unexpected_response().into()),
            }
        }
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, Rpc<RaftError<u64, openraft::error::InstallSnapshotError>>> {
        // openraft never calls this, because `full_snapshot` below sends the whole snapshot.
        Err(unexpected_response().into())
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<u64>,
        option: RPCOption,
    ) -> Result<VoteResponse<u64>, Rpc<RaftError<u64>>> {
        match self.link.request(RequestKind::Vote(rpc), &[], option.hard_ttl()).await? {
            ResponseKind::Vote(response) => Ok(response),
            _ => Err(unexpected_response().into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<u64>,
        snapshot: Snapshot<TypeConfig>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<u64>, StreamingError<TypeConfig, Fatal<u64>>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            sent = self.link.send_snapshot(vote, snapshot) => sent,
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.link.network.backoff))
    }
}

impl MemberClient {
    fn append(&mut self, (vote, prev, last): (Vote<u64>, Option<LogId<u64>>, Option<LogId<u64>>), request: Bytes) {
        let (link, sent) = (Arc::clone(&self.link), now());
        self.appends.spawn(async move {
            let result = link.send(request, link.network.append_timeout).await;
            AppendOutcome { vote, prev, last, sent, result }
        });
    }

    /// Sends an empty AppendEntries request. On a slow link, a large request can take longer than the leader's lease
    /// and the follower's election timeout.
    fn heartbeat(&mut self, vote: Vote<u64>, prev_log_id: Option<LogId<u64>>) {
        while self.heartbeats.try_join_next().is_some() {}
        let (link, sent) = (Arc::clone(&self.link), now());
        let empty = AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit: None };
        self.heartbeats.spawn(async move {
            if let Ok(ResponseKind::Append(response)) =
                link.request(RequestKind::Append(empty), &[], link.network.append_timeout).await
            {
                link.renew_lease(&response, sent);
            }
        });
    }
}

impl MemberLink {
    /// Records that the member followed this leader at the time `sent`, unless its response reports a higher vote.
    fn renew_lease(&self, response: &AppendEntriesResponse<u64>, sent: Instant) {
        if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
            let mut contacts = self.network.contacts.lock();
            let contact = contacts.entry(self.target.id).or_default();
            contact.acknowledged_at = contact.acknowledged_at.max(Some(sent));
        }
    }

    async fn send_snapshot(
        &self,
        vote: Vote<u64>,
        snapshot: Snapshot<TypeConfig>,
    ) -> Result<SnapshotResponse<u64>, StreamingError<TypeConfig, Fatal<u64>>> {
        let bytes = snapshot.snapshot.into_inner();
        let total = bytes.len() as u64;
        let mut offset = 0;
        loop {
            let end = bytes.len().min(offset + CHUNK_BYTES);
            let kind = RequestKind::Install { vote, meta: snapshot.meta.clone(), offset: offset as u64, total };
            let have = match self.request(kind, &bytes[offset..end], self.network.request_timeout).await? {
                ResponseKind::Install { vote: higher, .. } if higher > vote => {
                    return Ok(SnapshotResponse::new(higher));
                }
                ResponseKind::Install { have, .. } => have,
                _ => return Err(unexpected_response().into()),
            };
            match usize::try_from(have) {
                Ok(have) if have == bytes.len() && end == bytes.len() => return Ok(SnapshotResponse::new(vote)),
                Ok(have) if have == end => offset = end,
                // The member has lost the earlier chunks, because it restarted or received a chunk from another leader.
                _ => {
                    return Err(
                        RequestError::NoResponse(AnyError::error("the snapshot chunks are inconsistent")).into()
                    );
                }
            }
        }
    }
}
