//! The rules of KIP-848 consumer groups.

use jackdaw_checker::Kind;
use serde_json::json;

use crate::script::Script;

/// Heartbeat responses: the member, whether it joined, its epoch and its keys.
fn responses(script: &mut Script, all: &[(u32, bool, i32, &[&str])]) {
    for (member, joined, epoch, keys) in all {
        let id = format!("m{member}");
        script.observe(*member, json!([["member", {"id": id, "epoch": epoch, "keys": keys, "joined": joined}]]));
    }
}

fn history(all: &[(u32, bool, i32, &[&str])]) -> Script {
    let mut script = Script::new();
    responses(script.group("g"), all);
    script
}

#[test]
fn a_partition_may_move_and_return_in_later_epochs() {
    let script = history(&[
        (1, true, 2, &["a", "b"]),
        (2, true, 3, &[]),
        (1, false, 2, &["a"]),
        (1, false, 3, &["a"]),
        (2, false, 3, &["b"]),
        (1, false, 4, &["a", "b"]),
    ]);
    script.assert_clean();
    assert!(script.report().is_exercised(Kind::DoubleOwner));
    assert!(!history(&[(1, true, 2, &[])]).report().is_exercised(Kind::DoubleOwner));
}

#[test]
fn two_owners_in_one_epoch_are_found() {
    history(&[(1, true, 2, &["a", "b"]), (2, true, 2, &["b"])]).assert_finds(&[Kind::DoubleOwner]);
}

#[test]
fn a_member_owns_a_partition_in_the_epochs_that_it_skips_unless_it_rejoins() {
    history(&[(1, true, 2, &["a"]), (2, true, 3, &["a"]), (1, false, 4, &["a"])]).assert_finds(&[Kind::DoubleOwner]);
    history(&[(1, true, 2, &["a"]), (2, true, 3, &["a"]), (1, true, 4, &["a"])]).assert_clean();
}

#[test]
fn a_deposed_coordinator_may_confirm_an_old_assignment() {
    history(&[(1, true, 2, &["a"]), (2, true, 4, &["a"]), (1, false, 2, &["a"]), (1, true, 2, &["a"])]).assert_clean();
}

#[test]
fn groups_own_partitions_independently() {
    let mut script = history(&[(1, true, 2, &["a"])]);
    responses(script.group("other"), &[(2, true, 2, &["a"])]);
    script.assert_clean();
}

#[test]
fn only_a_join_may_lower_a_members_epoch() {
    history(&[(1, true, 5, &["a"]), (1, false, 4, &["a"])]).assert_finds(&[Kind::MemberEpochRegressed]);
    history(&[(1, true, 5, &["a"]), (1, true, 4, &["a"])]).assert_clean();
}
