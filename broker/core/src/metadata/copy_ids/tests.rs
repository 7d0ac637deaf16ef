use jackdaw_quorum::{At, Command, Machine};

use super::*;
use crate::controller::testing::command;
use crate::controller::testing::{registered, registration};
use crate::metadata::machine::MetadataMachine;
use crate::metadata::record::Record;
use crate::metadata::{codec, snapshot};

const TOPIC: Uuid = Uuid::from_u128(1001);
const EPOCH: i64 = 7;
const MOVING: Copies = Copies { id: 0, next: Some(5), abandoned: None };

fn image(machine: &MetadataMachine) -> Image {
    machine.catalog().image().clone()
}

fn commit(machine: &mut MetadataMachine, records: &[Record]) {
    let base = image(machine).version;
    machine.apply(At::default(), command(base, records));
}

/// Broker 1, and a topic with one partition.
fn machine() -> MetadataMachine {
    let mut machine = MetadataMachine::new(Arc::default());
    commit(&mut machine, &registered(1, registration(1, EPOCH)));
    let (name, assignments) = ("orders".to_owned(), vec![vec![1]]);
    commit(&mut machine, &[Record::TopicCreated { name, id: TOPIC, assignments, configs: BTreeMap::new() }]);
    machine
}

/// Returns whether the controller has accepted the request.
fn request(machine: &mut MetadataMachine, (epoch, base): (i64, u64), index: i32, copies: Copies) -> bool {
    let (change, before) = (Change { broker: 1, entries: vec![((TOPIC, index), copies)] }, image(machine));
    if is_stale(&before, 1, epoch, base) {
        return false;
    }
    machine.apply(At::default(), codec::encode(&before, before.version, &[Record::CopyIdsChanged(change)]));
    true
}

fn record(machine: &mut MetadataMachine, index: i32, copies: Copies) {
    let base = image(machine).version;
    assert!(request(machine, (EPOCH, base), index, copies));
}

#[test]
fn only_the_recorded_copy_or_a_later_one_is_current() {
    use Verdict::{Current, Outdated, Suspect};
    let cases: [(Copies, i64, &[i64], [Verdict; 3]); 9] = [
        (Copies::of(5), 5, &[], [Current, Current, Current]),
        (Copies::of(5), 0, &[], [Suspect, Outdated, Suspect]),
        (Copies::of(5), 0, &[5], [Suspect, Suspect, Suspect]),
        (MOVING, 0, &[], [Current, Outdated, Suspect]),
        (MOVING, 5, &[], [Current, Outdated, Suspect]),
        (MOVING, 5, &[0], [Current, Current, Current]),
        (MOVING, 3, &[], [Suspect, Outdated, Suspect]),
        (MOVING, 9, &[], [Current, Current, Current]),
        (Copies::of(5), 9, &[5], [Current, Current, Current]),
    ];
    for (recorded, kept, others, expected) in cases {
        let verdicts = [(false, false), (true, false), (false, true)]
            .map(|(lacks_dir, has_lost_log)| recorded.verdict(Findings { kept, others, lacks_dir, has_lost_log }));
        assert_eq!(verdicts, expected, "{recorded:?}, found {kept} and {others:?}");
    }
}

#[test]
fn entry_advances_the_version_survives_a_snapshot_and_goes_with_its_topic() {
    let mut machine = machine();
    let before = image(&machine);
    record(&mut machine, 0, MOVING);
    record(&mut machine, 1, MOVING);
    let after = snapshot::decode(&snapshot::encode(&image(&machine))).unwrap();
    assert!(after.version > before.version && after.topic("orders") == before.topic("orders"));
    assert_eq!([0, 1].map(|index| of(&after, 1, (TOPIC, index))), [Some(MOVING), None]);
    assert_eq!(replaced(&before, &after, 1), [((TOPIC, 0), Copies::default())]);
    assert_eq!(replaced(&after, &after, 1), []);
    commit(&mut machine, &[Record::TopicRemoved { id: TOPIC }]);
    assert_eq!(of(&image(&machine), 1, (TOPIC, 0)), None);
}

#[test]
fn copy_of_a_move_that_failed_is_not_taken_for_a_later_one() {
    let mut machine = machine();
    [MOVING, Copies::of(0), Copies::of(0)].into_iter().for_each(|copies| record(&mut machine, 0, copies));
    let recorded = of(&snapshot::decode(&snapshot::encode(&image(&machine))).unwrap(), 1, (TOPIC, 0)).unwrap();
    assert_eq!([0, 5, 6].map(|id| recorded.admits(id)), [true, false, true]);
}

#[test]
fn entries_go_when_their_broker_registers_with_an_earlier_release() {
    let mut machine = machine();
    record(&mut machine, 0, Copies::of(5));
    for (reads, expected) in [(5, Some(Copies::of(5))), (4, None)] {
        commit(&mut machine, &registered(1, Registration { reads, ..registration(1, 100 - i64::from(reads)) }));
        assert_eq!(of(&image(&machine), 1, (TOPIC, 0)), expected);
    }
}

#[test]
fn request_that_was_overtaken_or_is_of_an_earlier_broker_epoch_is_rejected() {
    let mut machine = machine();
    let base = image(&machine).version;
    assert!(!request(&mut machine, (EPOCH - 1, base), 0, Copies::of(1)));
    record(&mut machine, 0, Copies::of(2));
    assert!(!request(&mut machine, (EPOCH, base), 0, Copies::of(1)));
    assert_eq!(of(&image(&machine), 1, (TOPIC, 0)), Some(Copies::of(2)));
}

#[test]
fn stored_command_and_snapshot_of_format_7_are_read() {
    let mut machine = machine();
    let (base, topic) = (image(&machine).version, "00000000-0000-0000-0000-0000000003e9");
    let stored = format!(
        r#"{{"v":0,"base":{base},"records":[{{"type":"log_dirs_changed","broker":1,"dirs":{{}},"v":0}}],
            "copy_ids":{{"broker":1,"entries":[[["{topic}",0],{{"id":0,"next":5}}]]}}}}"#
    );
    machine.apply(At::default(), Command(stored));
    assert_eq!(of(&image(&machine), 1, (TOPIC, 0)), Some(MOVING));
    let field =
        format!(r#""copy_ids":{{"1":{{"version":{},"topics":{{"{topic}":{{"0":{{"id":0,"next":5}}}}}}}}}}"#, base + 1);
    let snapshot = String::from_utf8(snapshot::encode(&image(&machine))).unwrap();
    assert!(snapshot.contains(&field), "{snapshot}");
}

#[test]
fn only_the_latest_recorded_copy_supersedes_the_others() {
    assert!(MOVING.supersedes_others(5, &[0, 5]) && Copies::of(5).supersedes_others(6, &[6, 5]));
    // The source of a move; the only copy; one of two copies with the same id.
    for (kept, found) in [(0, &[0, 5][..]), (5, &[5]), (5, &[5, 5])] {
        assert!(!MOVING.supersedes_others(kept, found), "{kept} of {found:?}");
    }
    assert!(!Copies::new(3, Some(5)).supersedes_others(3, &[3, 0]), "the other copy may have lost its id");
}
