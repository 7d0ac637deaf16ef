#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::controller::testing::command;
use crate::metadata::access::ScramCredential;
use crate::metadata::record::PartitionState;

fn created(n: u128) -> Record {
    let (name, id) = (format!("t{n}"), Uuid::from_u128(n));
    Record::TopicCreated { name, id, assignments: vec![vec![1]], configs: BTreeMap::new() }
}

fn apply(machine: &mut MetadataMachine, base: u64, records: &[Record]) -> CommandResult {
    result_of(&machine.apply(At::default(), command(base, records)))
}

#[test]
fn a_command_is_carried_out_on_the_state_it_was_decided_on_and_on_no_other() {
    let mut machine = MetadataMachine::new(Arc::default());
    assert_eq!(apply(&mut machine, 0, &[created(1)]), CommandResult::Applied(1));
    assert_eq!(apply(&mut machine, 0, &[created(2)]), CommandResult::Stale(1));
    assert_eq!(apply(&mut machine, 1, &[created(2)]), CommandResult::Applied(2));
    assert!(machine.catalog().image().topic("t2").is_some());
}

#[test]
fn a_command_of_which_one_record_does_not_fit_changes_nothing() {
    let mut machine = MetadataMachine::new(Arc::default());
    assert!(matches!(apply(&mut machine, 0, &[created(1), created(1)]), CommandResult::Refused(_)));
    assert_eq!(machine.catalog().image(), Catalog::default().image());
    assert_eq!(apply(&mut machine, 0, &[created(1)]), CommandResult::Applied(1));
}

#[test]
fn what_a_later_release_wrote_stops_the_node_instead_of_being_passed_over() {
    let mut machine = MetadataMachine::new(Arc::default());
    let later = Command(r#"{"v":0,"base":0,"records":[{"type":"acl_created","v":0}]}"#.to_owned());
    assert!(machine.has_read_all());
    assert!(matches!(result_of(&machine.apply(At::default(), later)), CommandResult::Refused(_)));
    assert!(matches!(apply(&mut machine, 0, &[created(1)]), CommandResult::Refused(_)));
    assert!(!machine.has_read_all(), "a snapshot of it would say that it had applied this");
    machine.restore(&MetadataMachine::new(Arc::default()).snapshot()()).unwrap();
    assert!(machine.has_read_all());
}

#[test]
fn changes_of_many_partitions_are_commands_of_bounded_size_and_all_else_is_one() {
    let changed =
        |partition| Record::PartitionChanged { id: Uuid::from_u128(1), partition, state: PartitionState::default() };
    let many: Vec<Record> = (0..2_500).map(changed).collect();
    let sizes = |records: &[Record]| by_command(records).map(<[Record]>::len).collect::<Vec<_>>();
    assert_eq!(sizes(&many), [1_000, 1_000, 500]);
    assert!(by_command(&many).all(|records| command(0, records).0.len() < 1 << 20));
    let twice: Vec<Record> = many.iter().cloned().chain([changed(0)]).collect();
    assert_eq!(sizes(&twice), [2_501], "nobody may see the first change of a partition without the second");
    let mixed: Vec<Record> = many.into_iter().chain([created(2)]).collect();
    assert_eq!(sizes(&mixed), [2_501]);
    assert_eq!(sizes(&[]), [0; 0]);
}

#[test]
fn a_restored_machine_goes_on_where_the_snapshot_was_made() {
    let mut machine = MetadataMachine::new(Arc::default());
    apply(&mut machine, 0, &[created(1), created(2)]);
    let bytes = machine.snapshot()();
    let mut other = MetadataMachine::new(Arc::default());
    other.restore(&bytes).unwrap();
    assert_eq!(other.catalog().image(), machine.catalog().image());
    assert_eq!(apply(&mut other, 2, &[created(3)]), CommandResult::Applied(3));
    assert!(other.restore(b"{}").is_err());
}

#[test]
fn a_removed_credential_is_reported_although_it_is_recreated_or_hidden_in_a_snapshot() {
    let set = |user: &str, iterations: Option<i32>| {
        let credential =
            |iterations| ScramCredential { salt: vec![], stored_key: vec![], server_key: vec![], iterations };
        let (user, mechanism, credential) = (user.to_owned(), "SCRAM-SHA-256".to_owned(), iterations.map(credential));
        Record::AccessChanged { change: AccessChange::ScramCredential { user, mechanism, credential } }
    };
    let removed = |news: &News| BTreeSet::from_iter(news.take().removed_credentials.into_iter().map(|(user, _)| user));
    let news = [Arc::<News>::default(), Arc::default()];
    let [mut leader, mut lagging] = news.clone().map(MetadataMachine::new);
    for machine in [&mut leader, &mut lagging] {
        apply(machine, 0, &["changed", "kept", "recreated", "removed"].map(|user| set(user, Some(1))));
    }
    let changes = [set("changed", Some(2)), set("recreated", None), set("recreated", Some(2)), set("removed", None)];
    apply(&mut leader, 4, &changes);
    assert_eq!(removed(&news[0]), ["recreated", "removed"].map(str::to_owned).into());
    lagging.restore(&leader.snapshot()()).unwrap();
    assert_eq!(removed(&news[1]), ["changed", "recreated", "removed"].map(str::to_owned).into());
}
