use super::*;
use crate::run::faults::cluster_changes::Numbered;

fn appended(offset: i64, log_start: i64) -> Option<Appended> {
    Some(Appended { offset, at_ms: -1, log_start })
}

/// Ten records, of which that at offset 4 was sent with acks=1, and that at offset 5 with acks=0.
fn told() -> Told {
    let mut told = Told { sent: 10, size: 100, ..Told::default() };
    for at in 0..10 {
        let (acks, answer) = match at {
            4 => (1, appended(4, 0)),
            5 => (0, appended(-1, -1)),
            _ => (-1, appended(at, 0)),
        };
        told.answered(at, acks, answer);
    }
    told
}

/// What is wrong if these numbers stand at the end of the log.
fn found(values: &[i64], retention: Option<u32>) -> Vec<String> {
    let start = 10 - i64::try_from(values.len()).unwrap_or(0);
    let records = (start..).zip(values).map(|(offset, value)| Numbered { offset, key: None, value: *value });
    wrong(told(), &Left { start, end: 10, records: records.collect() }, retention)
}

#[test]
fn records_that_acks_all_has_promised_are_in_their_places_and_others_may_be_elsewhere() {
    let whole: Vec<i64> = (0..10).collect();
    assert_eq!(found(&whole, None), Vec::<String>::new());
    assert_eq!(found(&[0, 1, 2, 3, 5, 4, 6, 7, 8, 9], None), Vec::<String>::new());
    assert_eq!(
        found(&[0, 1, 3, 2, 4, 5, 6, 7, 8, 9], None),
        ["record 2, acknowledged at offset 2, is missing, as are 1 more"]
    );
    assert_eq!(found(&[0, 1, 2, 3, 3, 5, 6, 7, 8, 9], None), ["record 3 is duplicated"]);
    assert_eq!(found(&[0, 1, 2, 3, 4, 10, 6, 7, 8, 9], None), ["record 10 was read but never sent"]);
}

#[test]
fn retention_deletes_from_the_beginning_and_leaves_enough() {
    let rest = [5, 6, 7, 8, 9];
    assert_eq!(found(&rest, Some(500)), Vec::<String>::new());
    assert_eq!(found(&rest, Some(2_000)), ["retention left 5 records, less than retention.bytes of 2000"]);
    assert_eq!(found(&rest, None), ["record 0, acknowledged at offset 0, is missing, as are 3 more"]);
    let records = [7, 9].map(|offset| Numbered { offset, key: None, value: offset }).to_vec();
    let gap = wrong(told(), &Left { start: 7, end: 10, records }, Some(100));
    assert_eq!(
        gap,
        ["found 2 records from offset 7 to 10", "record 8, acknowledged at offset 8, is missing, as are 0 more"]
    );
}

#[test]
fn under_one_leader_a_log_never_begins_earlier_again() {
    let said = |answers: &[Option<Appended>]| {
        let mut told = Told::default();
        (0..).zip(answers).for_each(|(value, answer)| told.answered(value, -1, *answer));
        told.wrong
    };
    assert_eq!(said(&[appended(10, 5), appended(11, 8), appended(12, 8)]), Vec::<String>::new());
    assert_eq!(said(&[appended(10, 5), None, appended(12, 3)]), Vec::<String>::new(), "another one may lead");
    let back = said(&[appended(10, 5), appended(11, 3)]);
    assert_eq!(back, ["the log start offset decreased from 5 to 3 under the same leader"]);
    assert_eq!(
        said(&[appended(10, 0), None, appended(9, 0)]),
        ["a record was acknowledged at offset 9, after one at 10"]
    );
}
