#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::*;

/// A record of the only key, in a transaction of producer 7.
fn record(offset: i64, value: Option<&str>) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
    builder.push(0, Some("key".as_bytes()), value.map(str::as_bytes), &[]);
    let mut bytes = builder.build().to_vec();
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    Batch::from_log(bytes.into()).unwrap()
}

/// Audits a log whose only record is at offset 0.
fn audit(at_source: Batch, aborted: Vec<(i64, i64)>) -> Result<Needed, Finding> {
    let mut audit = Audit::new(1, Vec::new());
    audit.add_local(Span { batches: vec![record(0, Some("old"))], aborted: Vec::new() })?;
    audit.add_source(Span { batches: vec![at_source], aborted })?;
    audit.finish()
}

#[test]
fn an_aborted_record_does_not_replace_a_value() {
    assert_eq!(audit(record(5, Some("new")), Vec::new()), Ok(Needed::new()));
    assert_eq!(audit(record(5, Some("new")), vec![(4, 7)]), Err(Finding::DeletedKey(0)));
}

#[test]
fn a_tombstone_that_expires_after_the_audit_needs_another_audit() {
    let mut watch = Watch::default();
    watch.read(Some(1000), 0);
    assert_eq!(watch.check(1, &[record(5, None)], 0), Verdict::Audit);
    watch.audited(audit(record(5, None), Vec::new()).unwrap());
    assert_eq!(watch.check(1, &[record(5, None)], 0), Verdict::Append);
    assert_eq!(watch.check(1, &[record(6, None)], 0), Verdict::Audit);
}

#[test]
fn an_outage_ends_the_trust_in_an_unchanged_setting() {
    let mut watch = Watch::default();
    watch.read(Some(1000), 0);
    watch.needs_nothing();
    watch.read(Some(1000), 5000);
    assert_eq!(watch.check(1, &[], 6000), Verdict::Append);
    assert_eq!(watch.check(1, &[], 60_000), Verdict::ReadSetting);
    watch.read(Some(1000), 60_000);
    assert_eq!(watch.check(1, &[], 60_000), Verdict::Audit);
}

#[test]
fn more_keys_than_fit_in_memory_are_checked_in_several_passes() {
    let span = |keys: u8| {
        let mut builder = BatchBuilder::new(Codec::None);
        for key in 0..keys {
            builder.push(0, Some([key].as_slice()), Some("value".as_bytes()), &[]);
        }
        Span { batches: vec![Batch::from_log(builder.build().to_vec().into()).unwrap()], aborted: Vec::new() }
    };
    for (at_source, expected) in [(100, Ok(Needed::new())), (99, Err(Finding::DeletedKey(99)))] {
        let mut audit = Audit { max_entries: 10, ..Audit::new(100, Vec::new()) };
        loop {
            audit.add_local(span(100)).unwrap();
            assert!(audit.keys.len() < 20);
            audit.add_source(span(at_source)).unwrap();
            if !audit.next_pass() {
                break;
            }
        }
        assert_eq!(audit.finish(), expected);
    }
}

#[test]
fn a_recheck_covers_neither_a_later_gap_nor_the_appends_of_another_leader() {
    let mut unchecked = Unchecked::default();
    unchecked.lead(5, Some(10));
    unchecked.pass_gap(10);
    unchecked.rechecked(10);
    assert_eq!(unchecked.caught_up(20), Some(11));
    unchecked.rechecked(20);
    unchecked.lead(6, Some(20));
    assert_eq!(unchecked.caught_up(20), None);
    unchecked.lead(8, Some(30));
    assert_eq!(unchecked.below(), Some(30));
}

#[test]
fn a_recheck_accepts_any_compaction_of_either_log_and_nothing_else() {
    let history = [Some("a"), None, Some("b"), None];
    // Each bit of `kept` is an offset that the log has.
    let offsets = |kept: usize| (0..history.len()).filter(move |offset| (kept >> offset) & 1 == 1);
    let value = |kept: usize| offsets(kept).max().and_then(|offset| history[offset]);
    let span = |kept: usize| Span {
        batches: offsets(kept).map(|offset| record(offset as i64, history[offset])).collect(),
        aborted: Vec::new(),
    };
    for (logs, source) in [(16, 0b1111), (16, 0b1100), (16, 0b1000), (16, 0), (8, 0b111), (8, 0b110), (8, 0b100)] {
        for local in 0..logs {
            for responses in [vec![0b1111], vec![1, 2, 4, 8]] {
                let mut audit = Audit::recheck(4);
                loop {
                    for response in &responses {
                        audit.add_local(span(local & *response)).unwrap();
                        audit.add_source(span(source & *response)).unwrap();
                    }
                    if !audit.next_pass() {
                        break;
                    }
                }
                assert_eq!(audit.finish().is_ok(), value(local) == value(source), "{local:04b} and {source:04b}");
            }
        }
    }
}
