//! Validates and handles the requests of other members and of observers.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::raft::AppendEntriesRequest;
use openraft::{Snapshot, SnapshotMeta, Vote};

use crate::election;
use crate::formation;
use crate::machine::{At, Machine};
use crate::node::Inner;
use crate::store::{Peer, TypeConfig};
use crate::wire::{self, Hello, News, Pull, Pulled, Rejection, Request, RequestKind, Response, ResponseKind, Route};

/// The size limit of a snapshot that this node accepts from the leader, in bytes.
const SNAPSHOT_MAX: u64 = 1 << 30;
/// The longest time that an observer's request waits for new entries.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// The most bytes of commands, or of a snapshot, in one response to an observer.
const PULL_MAX: u64 = 4 << 20;

/// An incomplete snapshot that this node is receiving from the leader.
pub(crate) struct Receiving {
    vote: Vote<u64>,
    meta: SnapshotMeta<u64, Peer>,
    bytes: Vec<u8>,
}

pub(crate) async fn handle<M: Machine>(inner: &Arc<Inner<M>>, request: Bytes) -> Bytes {
    let (kind, body) = match respond(inner, &request).await {
        Ok(handled) => handled,
        Err(rejection) => {
            tracing::debug!(error = %rejection, "rejected a metadata quorum request");
            (ResponseKind::Refused(rejection), Bytes::new())
        }
    };
    let (from, generation) = (inner.identities.own(), inner.identities.generation());
    wire::encode(&Response { from, reads: inner.options.reads, generation, kind }, &body)
}

async fn respond<M: Machine>(inner: &Arc<Inner<M>>, request: &Bytes) -> Result<(ResponseKind, Bytes), Rejection> {
    let (request, body): (Request, Bytes) =
        wire::decode(request).map_err(|error| Rejection::NotUnderstood(error.to_string()))?;
    formation::note_evidence(inner, &request);
    check_receiver(inner, &request.route)?;
    if is_of_other_generation(inner, &request) {
        return Ok((ResponseKind::OtherGeneration, Bytes::new()));
    }
    check_sender(inner, &request.route, &request.kind)?;
    check_admission(inner, &request.route, &request.kind)?;
    // A node with a full disk can still serve observers, which only read committed entries. But if another node is the
    // leader, this node falls behind, so the observer should use another voter.
    let is_led = inner.leadership.borrow().leader.is_some_and(|leader| leader != inner.options.id);
    let is_served = matches!(request.kind, RequestKind::Pull(_)) && !is_led;
    // With a full disk, requests are rejected here. Otherwise they would queue in memory after the blocked write.
    if let Some(why) = inner.store.space().shortage().borrow().clone().filter(|_| !is_served) {
        return Err(Rejection::NoRoom(why));
    }
    let ended = |error: &dyn std::fmt::Display| Rejection::Ended(error.to_string());
    let kind = match request.kind {
        RequestKind::Append(rpc) => {
            check_entries(&rpc)?;
            // The heartbeat is recorded before openraft handles it. Otherwise the new leader would still count as
            // silent when openraft reports it.
            if rpc.vote >= inner.raft.metrics().borrow().vote {
                inner.silence.end(rpc.vote);
            }
            ResponseKind::Append(inner.raft.append_entries(rpc).await.map_err(|error| ended(&error))?)
        }
        RequestKind::Vote(rpc) => ResponseKind::Vote(election::vote(inner, rpc).await.map_err(|error| ended(&error))?),
        RequestKind::Install { vote, meta, offset, total } => {
            install(inner, vote, meta, (offset, total), &body).await?
        }
        RequestKind::Hello => ResponseKind::Hello(hello(inner, &request.route)),
        RequestKind::Resign => {
            if let Some((sender, _)) = request.route.from {
                inner.silence.expire(sender);
            }
            ResponseKind::Hello(hello(inner, &request.route))
        }
        RequestKind::Pull(pull) => return handle_pull(inner, pull).await,
    };
    Ok((kind, Bytes::new()))
}

fn hello<M: Machine>(inner: &Inner<M>, route: &Route) -> Hello {
    let (identities, membership) = (&inner.identities, inner.effective());
    let (id, directory) = identities.own();
    let known_by = |(caller, _)| identities.directory_of(caller, membership.get_node(&caller)?.directory);
    Hello {
        id,
        directory,
        voters: membership.voter_ids().collect(),
        is_led: election::is_led(inner),
        last: inner.store.last(),
        knows_caller_by: route.from.and_then(known_by),
        seeds: identities.seeds(),
        evidence: formation::evidence(inner),
        generation: identities.generation(),
    }
}

fn is_of_other_generation<M: Machine>(inner: &Inner<M>, request: &Request) -> bool {
    let sender_has_metadata = match &request.kind {
        RequestKind::Hello => false,
        RequestKind::Pull(pull) => pull.after != At::default(),
        RequestKind::Append(_) | RequestKind::Vote(_) | RequestKind::Install { .. } | RequestKind::Resign => true,
    };
    sender_has_metadata && inner.identities.has_joined() && request.route.generation != inner.identities.generation()
}

/// Checks that this node may vote or store entries for the sender. With an empty log it may have lost a vote or
/// committed entries, and only the other members can know.
fn check_admission<M: Machine>(inner: &Inner<M>, route: &Route, kind: &RequestKind) -> Result<(), Rejection> {
    if matches!(kind, RequestKind::Hello | RequestKind::Pull(_)) {
        return Ok(());
    }
    let identities = &inner.identities;
    let (id, own) = identities.own();
    if let Some(reason) = identities.halted().borrow().clone() {
        return Err(Rejection::Ended(reason));
    }
    if let Some(known) = route.expects.filter(|known| *known != own) {
        return Err(Rejection::OtherDirectory { id, known, other: own });
    }
    match kind {
        _ if identities.seeds() && !identities.has_joined() => {
            Err(Rejection::Ended("it has imported metadata, which another quorum would discard".to_owned()))
        }
        RequestKind::Vote(_) if route.expects.is_none() && inner.store.last().is_none() => {
            Err(Rejection::Ended("its log is empty, and the candidate does not know its directory".to_owned()))
        }
        RequestKind::Append(_) | RequestKind::Install { .. } if !identities.has_joined() => {
            identities.join(route.generation).map_err(|error| Rejection::Ended(error.to_string()))
        }
        _ => Ok(()),
    }
}

fn check_receiver<M: Machine>(inner: &Inner<M>, route: &Route) -> Result<(), Rejection> {
    let own = inner.options.id;
    if route.cluster != inner.options.cluster_id {
        return Err(Rejection::OtherCluster { own: inner.options.cluster_id.clone(), other: route.cluster.clone() });
    }
    route.to.filter(|asked| *asked != own).map_or(Ok(()), |asked| Err(Rejection::OtherNode { own, asked }))
}

fn check_sender<M: Machine>(inner: &Inner<M>, route: &Route, kind: &RequestKind) -> Result<(), Rejection> {
    let from = match (route.from, kind) {
        (_, RequestKind::Hello) | (None, RequestKind::Pull(_)) => return Ok(()),
        (None, _) => {
            return Err(Rejection::NotUnderstood("an observer sent a request that only members may send".to_owned()));
        }
        (Some(from), _) => from,
    };
    let known = Arc::clone(&inner.raft.metrics().borrow().membership_config);
    // A sender that is not a member here may have been added by an entry that this node does not have yet.
    let Some(peer) = known.membership().get_node(&from.0) else { return Ok(()) };
    let checked = inner.identities.verify_directory(peer.directory, from);
    // If the sender's membership is newer than this node's, the sender may have rejoined with a new directory, so the
    // mismatch is accepted. Otherwise a lagging node would reject the leader that sends it the newer membership.
    let is_older = route.named > known.log_id().as_ref().map(At::of);
    if is_older { Ok(()) } else { checked }
}

/// Checks that the entries have consecutive indexes, which openraft assumes without a check.
fn check_entries(rpc: &AppendEntriesRequest<TypeConfig>) -> Result<(), Rejection> {
    let first = rpc.prev_log_id.map_or(0, |id| id.index + 1);
    let wrong = rpc.entries.iter().zip(first..).find(|(entry, index)| entry.log_id.index != *index);
    match wrong {
        Some((entry, index)) => {
            Err(Rejection::NotUnderstood(format!("found entry {} where {index} was expected", entry.log_id.index)))
        }
        None => Ok(()),
    }
}

async fn install<M: Machine>(
    inner: &Inner<M>,
    vote: Vote<u64>,
    meta: SnapshotMeta<u64, Peer>,
    (offset, total): (u64, u64),
    body: &[u8],
) -> Result<ResponseKind, Rejection> {
    if total > SNAPSHOT_MAX {
        return Err(Rejection::NotUnderstood(format!("a snapshot of {total} bytes is larger than {SNAPSHOT_MAX}")));
    }
    let mut receiving = inner.receiving.lock().await;
    let mut now = match receiving.take() {
        Some(now) if offset > 0 && now.vote == vote && now.meta == meta => now,
        _ => Receiving { vote, meta, bytes: Vec::new() },
    };
    let have = now.bytes.len() as u64;
    if offset != have || offset + body.len() as u64 > total {
        // The chunk does not continue the received bytes, so the leader must restart the transfer.
        return Ok(ResponseKind::Install { vote, have: 0 });
    }
    now.bytes.extend_from_slice(body);
    let have = now.bytes.len() as u64;
    if have < total {
        *receiving = Some(now);
        return Ok(ResponseKind::Install { vote, have });
    }
    drop(receiving);
    let snapshot = Snapshot { meta: now.meta, snapshot: Box::new(Cursor::new(now.bytes)) };
    let installed = inner.raft.install_full_snapshot(vote, snapshot).await;
    let installed = installed.map_err(|error| Rejection::Ended(error.to_string()))?;
    inner.silence.end(vote);
    Ok(ResponseKind::Install { vote: installed.vote, have })
}

/// Responds to an observer when an entry is applied, the leader changes, or the request's wait time has passed.
async fn handle_pull<M: Machine>(inner: &Arc<Inner<M>>, pull: Pull) -> Result<(ResponseKind, Bytes), Rejection> {
    // An observer keeps using a voter that responds, and a voter with an empty log may never get the metadata.
    if inner.store.last().is_none() {
        return Err(Rejection::Ended("its log is empty".to_owned()));
    }
    let mut applied = inner.machine.applied();
    let mut leadership = inner.leadership.clone();
    let news_arrived = async {
        let more = applied.wait_for(|at| at.index > pull.after.index);
        let other = leadership.wait_for(|now| (now.leader, now.term) != pull.known);
        tokio::select! {
            biased;
            // The senders of both channels live as long as the node, so neither wait fails.
            _ = more => (),
            _ = other => (),
        }
    };
    let wait = Duration::from_millis(pull.wait_ms).min(WAIT_MAX);
    // A timeout is no error: the response has the current state in either case.
    let _ = tokio::time::timeout(wait, news_arrived).await;
    let upto = *inner.machine.applied().borrow();
    let (news, body) = news(inner, &pull, upto).await?;
    let now = *inner.leadership.borrow();
    let membership = inner.effective();
    let voter = |id| membership.get_node(&id).map(|peer| (id, inner.network.address(id, peer)));
    let voters = membership.voter_ids().filter_map(voter).collect();
    Ok((ResponseKind::Pulled(Pulled { leader: now.leader, term: now.term, voters, news }), body))
}

async fn news<M: Machine>(inner: &Inner<M>, pull: &Pull, upto: At) -> Result<(News, Bytes), Rejection> {
    let after = pull.after;
    if upto.index <= after.index {
        // Nothing is new. This voter may even lag behind the one that the observer used before.
        return Ok((News::Commands { commands: Vec::new(), upto: after }, Bytes::new()));
    }
    let max_bytes = pull.max_bytes.min(PULL_MAX);
    if let Some((commands, upto)) = inner.store.commands(after, upto, max_bytes) {
        return Ok((News::Commands { commands, upto }, Bytes::new()));
    }
    let diverged = Rejection::Diverged { index: after.index, term: after.term };
    let loaded = inner.download.snapshot(&inner.machine).await.map_err(|error| Rejection::Ended(error.to_string()))?;
    let (of, data) = loaded.filter(|(of, _)| of.at.index > after.index).ok_or(diverged)?;
    let offset = pull.partial.filter(|(known, have)| *known == of && *have < of.total).map_or(0, |(_, have)| have);
    let begin = usize::try_from(offset).expect("less than the length of bytes in memory");
    let end = data.len().min(begin.saturating_add(usize::try_from(max_bytes).unwrap_or(usize::MAX).max(1)));
    Ok((News::Snapshot { of, offset }, data.slice(begin..end)))
}
