//! What a history holds nothing of. That nothing was found there is no finding.

use serde::Serialize;

use crate::entry::Function;
use crate::history::{History, Op, Outcome, Send, ShareStep};
use crate::report::Kind;

/// Something that the clients did not do, and the kinds of anomaly that only show in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Missing {
    /// What there is none of.
    pub what: &'static str,
    /// What could not be found.
    pub kinds: &'static [Kind],
}

type Shows = fn(&History, &Op) -> bool;

/// What kinds need to be found: an operation that took effect, if nothing else is said.
const NEEDS: &[(Missing, Shows)] = &[
    (needs("acknowledged sends", &[Kind::LostWrite, Kind::Unseen, Kind::RealtimeSend]), |_, op| {
        op.is_ok() && !op.sends.is_empty()
    }),
    (needs("polled records", &[Kind::InconsistentOffsets, Kind::Duplicate, Kind::PhantomRead]), |_, op| {
        op.is_ok() && !op.reads.is_empty()
    }),
    (needs("failed sends", &[Kind::AbortedRead]), |_, op| op.outcome == Outcome::Fail && !op.sends.is_empty()),
    (needs("transactions that send to and poll the same key", &[Kind::PrecommittedRead]), |history, op| {
        let reads = history.reads_of(op);
        let sent = |send: &Send| reads.iter().any(|read| read.key == send.key);
        op.function == Function::Txn && history.sends_of(op).iter().any(sent)
    }),
    (needs("transactions that consume in a group", &[Kind::GroupDuplicate, Kind::ConsumedTwice]), |_, op| {
        op.is_ok() && op.function == Function::Txn && op.group.is_some() && !op.reads.is_empty()
    }),
    (needs("consumers with assigned keys", &[Kind::PollSkip, Kind::NonmonotonicPoll]), |_, op| {
        op.is_ok() && op.function == Function::Assign
    }),
    (needs("polls by group members", &[Kind::GroupSkip]), |_, op| {
        op.is_ok() && op.group.is_some() && !op.reads.is_empty()
    }),
    (needs("fetches of committed offsets", &[Kind::CommitRegressed, Kind::CommitUnknown]), |_, op| {
        op.is_ok() && !op.rare().committed.is_empty()
    }),
    (needs("end offsets observed during an open transaction", &[Kind::LsoStall]), |_, op| {
        op.is_ok() && op.rare().ends.iter().any(|(_, ends)| ends.lso < ends.high)
    }),
    (needs("end offsets observed with their leader epochs", &[Kind::WatermarkRegressed]), |_, op| {
        op.is_ok() && op.rare().ends.iter().any(|(_, ends)| ends.epoch.is_some())
    }),
    (needs("assignments in a KIP-848 consumer group", &[Kind::DoubleOwner, Kind::MemberEpochRegressed]), |_, op| {
        op.is_ok() && op.rare().memberships.iter().any(|membership| !membership.keys.is_empty())
    }),
    (needs("accepted records in a share group", &[Kind::ShareRedelivered]), |_, op| {
        has_share_step(op, |step| matches!(step, ShareStep::Acknowledge { is_accept: true, .. }))
    }),
    (needs("released records in a share group", &[Kind::DeliveryCountRegressed]), |_, op| {
        has_share_step(op, |step| matches!(step, ShareStep::Acknowledge { is_accept: false, .. }))
    }),
    (needs("the finished offsets of a share group", &[Kind::ShareLost]), |_, op| {
        has_share_step(op, |step| matches!(step, ShareStep::Finished { .. }))
    }),
];

fn has_share_step(op: &Op, is_wanted: fn(ShareStep) -> bool) -> bool {
    op.is_ok() && op.rare().share.iter().any(|(_, step)| is_wanted(*step))
}

const fn needs(what: &'static str, kinds: &'static [Kind]) -> Missing {
    Missing { what, kinds }
}

/// Everything that is missing; `can_lag` tells whether any poll could be late.
pub(crate) fn missing(history: &History, can_lag: bool) -> Vec<Missing> {
    let is_missing = |shows: &Shows| !history.ops().any(|(_, op)| shows(history, op));
    let mut missing: Vec<Missing> =
        NEEDS.iter().filter(|(_, shows)| is_missing(shows)).map(|(missing, _)| missing.clone()).collect();
    if history.final_phase.is_none() {
        missing.push(needs("a final phase", &[Kind::Unseen]));
    }
    if !can_lag {
        missing.push(needs("polls with a known consumer position", &[Kind::RealtimeLag]));
    }
    missing
}
