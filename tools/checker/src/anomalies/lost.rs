//! Every record written must be there.
//!
//! A record is *owed* if whoever sent it was told that it is there, or an operation that took effect polled it. It *is there* if
//! an operation that took effect polled it: after the beginning of the final phase, if there is one, for what was read before
//! may have been lost since.
//!
//! - *lost-write*: of each key, let the bound be the largest of the *first* indexes of values that are there. A value that is owed
//!   and not there is lost if its *last* index is at or before the bound.
//! - *unseen*: the same wherever it stands, and also if nobody knows where: judged after a final phase, which reads every key
//!   to its end. It finds the tail of a log, which the rule before cannot judge.

use crate::history::{History, Key, OpId};
use crate::report::{Findings, Kind};
use crate::versions::{Fact, KeyVersions, Versions};

pub(crate) fn check(history: &History, versions: &Versions, findings: &mut Findings<'_>) {
    let unseen = if history.final_phase.is_some() { Kind::Unseen } else { Kind::UnseenYet };
    for (key, of_key) in versions.keys() {
        let first = |fact: &Fact| fact.indexes().filter(|_| fact.is_there).map(|(first, _)| first);
        let bound = of_key.facts.iter().filter_map(first).max();
        for fact in of_key.facts.iter().filter(|fact| fact.is_owed && !fact.is_there) {
            let Some(writer) = fact.writer() else { continue };
            let last = fact.indexes().map(|(_, last)| last);
            let passed = bound.filter(|bound| last.is_some_and(|last| last <= *bound));
            let kind = if passed.is_some() { Kind::LostWrite } else { unseen };
            findings.add(kind, Some(key), || describe(history, of_key, key, fact, writer, passed));
        }
    }
}

fn describe(
    history: &History,
    of_key: &KeyVersions,
    key: Key,
    fact: &Fact,
    writer: OpId,
    passed: Option<u32>,
) -> (String, Vec<OpId>) {
    let (value, key_name) = (fact.value, history.key(key));
    let at = fact.indexes().map(|(_, last)| of_key.at(last)[0].offset.get());
    let at = at.map_or("an unknown offset".to_owned(), |offset| format!("offset {offset}"));
    let mut ops = vec![writer];
    let how = if fact.ok_read {
        ops.extend(history.readers(key, value).first());
        "was polled before the final phase but is missing in it"
    } else {
        "was acknowledged but never polled"
    };
    let mut what = format!("value {value} at {at} of {key_name} {how}");
    if let Some(beyond) = passed.map(|bound| of_key.at(bound)[0]) {
        what.push_str(&format!("; value {} at offset {} was read", beyond.value, beyond.offset.get()));
        ops.extend(history.readers(key, beyond.value).into_iter().find(|reader| history.is_final(history.op(*reader))));
    }
    (what, ops)
}
