use jackdaw_quorum::{At, Command, Machine};

use super::*;
use crate::controller::testing::command;
use crate::controller::testing::{registered, registration};
use crate::metadata::machine::MetadataMachine;
use crate::metadata::record::{Record, Registration};
use crate::metadata::{codec, snapshot};

fn times(entries: &[(&str, i64)]) -> DirTimes {
    entries.iter().map(|(dir, time)| ((*dir).to_owned(), *time)).collect()
}

fn write_times_command(times: &WriteTimes) -> Command {
    codec::encode(&Image::default(), 0, &[Record::WriteTimesReported(times.clone())])
}

fn apply(machine: &mut MetadataMachine, records: &[Record]) {
    let base = machine.catalog().image().version;
    machine.apply(At::default(), command(base, records));
}

fn register(machine: &mut MetadataMachine, epoch: i64, dirs: &[&str]) {
    let dirs = dirs.iter().map(|dir| (*dir).to_owned()).collect();
    apply(machine, &registered(1, Registration { dirs, ..registration(1, epoch) }));
}

fn report(machine: &mut MetadataMachine, entries: &[(&str, i64)]) -> DirTimes {
    machine.apply(At::default(), write_times_command(&[(1, times(entries))].into()));
    of(machine.catalog().image(), 1)
}

#[test]
fn time_only_advances_and_leaves_the_version_alone() {
    let mut machine = MetadataMachine::new(Arc::default());
    register(&mut machine, 1, &["a", "b"]);
    let version = machine.catalog().image().version;
    assert_eq!(report(&mut machine, &[("a", 7), ("b", 7)]), times(&[("a", 7), ("b", 7)]));
    assert_eq!(report(&mut machine, &[("a", 5), ("b", 9)]), times(&[("a", 7), ("b", 9)]));
    let image = snapshot::decode(&snapshot::encode(machine.catalog().image())).unwrap();
    assert_eq!((image.version, of(&image, 1)), (version, times(&[("a", 7), ("b", 9)])));
    assert_eq!(unrecorded(&image, 1, times(&[("a", 8), ("b", 9), ("unknown", 9)])), times(&[("a", 8)]));
}

#[test]
fn replaced_directory_and_unregistered_broker_are_forgotten() {
    let mut machine = MetadataMachine::new(Arc::default());
    register(&mut machine, 1, &["a"]);
    report(&mut machine, &[("a", 7)]);
    register(&mut machine, 2, &["b"]);
    assert_eq!(report(&mut machine, &[("b", 8)]), times(&[("b", 8)]));
    apply(&mut machine, &[Record::BrokerUnregistered { broker: 1 }]);
    assert_eq!(report(&mut machine, &[("b", 9)]), times(&[]));
}

#[test]
fn stored_command_of_format_7_is_applied() {
    let mut machine = MetadataMachine::new(Arc::default());
    register(&mut machine, 1, &["a"]);
    let stored = r#"{"v":0,"base":18446744073709551615,"records":[],"write_times":{"1":{"a":7}}}"#;
    assert_eq!(write_times_command(&[(1, times(&[("a", 7)]))].into()).0, stored);
    machine.apply(At::default(), Command(stored.to_owned()));
    assert_eq!(of(machine.catalog().image(), 1), times(&[("a", 7)]));
}
