//! Ours: in a consumer group (KIP-848), each partition has one owner in each epoch.
//!
//! A member *owns* a key from the epoch of the first heartbeat response that assigns it, to the epoch of the last one before
//! a response that does not, or before a rejoin. It has not reported a revocation in between, so that includes the epochs that
//! it skipped.
//!
//! - *double-owner*: two members own a key in the same epoch.
//! - *member-epoch-regressed*: the response to a heartbeat other than a join has a lower epoch than the previous response.
//!
//! Both hold across failovers, because a coordinator stores an epoch or an assignment before it responds. Overlaps in time
//! are no anomaly: a member that timed out does not know that yet, and a deposed coordinator may still confirm its old state.

use std::collections::{BTreeMap, HashMap};

use crate::history::{Group, History, Key, Membership, OpId};
use crate::report::{Findings, Kind};

/// The epochs in which one member owned one key without interruption, and the operations that show the first and the last.
#[derive(Clone, Copy)]
struct Ownership {
    member: u32,
    first: (i32, OpId),
    last: (i32, OpId),
}

pub(crate) fn check(history: &History, findings: &mut Findings<'_>) {
    let mut responses: BTreeMap<(Group, u32), Vec<(OpId, &Membership)>> = BTreeMap::new();
    for (id, op) in history.ok_ops() {
        let Some(group) = op.group else { continue };
        for membership in &op.rare().memberships {
            responses.entry((group, membership.member)).or_default().push((id, membership));
        }
    }
    let mut owners: BTreeMap<(Group, Key), Vec<Ownership>> = BTreeMap::new();
    for ((group, member), responses) in responses {
        regressions(history, group, &responses, findings);
        // The first response of each current ownership.
        let mut owned: HashMap<Key, (i32, OpId)> = HashMap::new();
        for (at, &(id, now)) in responses.iter().enumerate() {
            let next =
                responses.get(at + 1).map(|(_, next)| next).filter(|next| !next.joined && next.epoch >= now.epoch);
            for &key in &now.keys {
                let first = *owned.entry(key).or_insert((now.epoch, id));
                if next.is_none_or(|next| next.keys.binary_search(&key).is_err()) {
                    owned.remove(&key);
                    owners.entry((group, key)).or_default().push(Ownership { member, first, last: (now.epoch, id) });
                }
            }
        }
    }
    for (partition, ownerships) in owners {
        overlaps(history, partition, ownerships, findings);
    }
}

fn regressions(history: &History, group: Group, responses: &[(OpId, &Membership)], findings: &mut Findings<'_>) {
    for (&(earlier, before), &(later, now)) in responses.iter().zip(responses.iter().skip(1)) {
        if !now.joined && now.epoch < before.epoch {
            findings.add(Kind::MemberEpochRegressed, None, || {
                let (member, group, from, to) =
                    (history.members.text(now.member), history.group(group), before.epoch, now.epoch);
                (
                    format!("the epoch of member {member} in group {group} decreased from {from} to {to}"),
                    vec![earlier, later],
                )
            });
        }
    }
}

fn overlaps(history: &History, (group, key): (Group, Key), mut all: Vec<Ownership>, findings: &mut Findings<'_>) {
    all.sort_by_key(|ownership| ownership.first);
    // Of the ownerships so far, the one that ends last.
    let mut longest: Option<Ownership> = None;
    for ownership in all {
        let epoch = ownership.first.0;
        if let Some(other) = longest.filter(|other| other.member != ownership.member && other.last.0 >= epoch) {
            findings.add(Kind::DoubleOwner, Some(key), || {
                let [one, another] = [other.member, ownership.member].map(|member| history.members.text(member));
                let (group, key) = (history.group(group), history.key(key));
                let what = format!("members {one} and {another} of group {group} both owned {key} in epoch {epoch}");
                (what, vec![other.first.1, other.last.1, ownership.first.1])
            });
        }
        longest = longest.filter(|other| other.last.0 >= ownership.last.0).or(Some(ownership));
    }
}
