//! The backups that releases have written stay restorable. Each archive in `format/` is a bucket, and `JACKDAW_FIXTURES` names
//! a new one, without its extension.

use std::process::Command;

use jackdaw_test_support::broker::repository;
use jackdaw_test_support::commands;

use super::*;
use crate::tiered::restore::{committed, jackdaw};

fn is_complete(summary: &serde_json::Value) -> bool {
    summary["groups"][0]["offsets"][0]["offset"] == 2 && !summary["notes"].to_string().contains("readers")
}

fn write(archive: &str) {
    let bucket = Bucket::new();
    let (mut broker, mut client, mut table) = start_with_table(options(&bucket));
    let client = &mut client;
    requests::alter_topic(client, TABLE, &[(ENABLE, "false")]);
    table.write(client, "deleted", Some("deleted"), None);
    table.write(client, "kept", Some("kept"), None);
    let tombstone = table.write(client, "deleted", None, None);
    table.compact_away(client, tombstone);
    requests::alter_topic(client, TABLE, &[(ENABLE, "true")]);
    wait_backed_up(&bucket, client, TABLE);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", TABLE, 2, ""), 0);
    wait_restorable(&bucket, "the group", is_complete);
    // The open transaction ends the backup before the markers of the others.
    let [.., end] =
        [(7, "committed"), (8, "aborted"), (9, "open")].map(|(id, it)| table.write(client, it, Some(it), Some(id)));
    table.end(client, 7, true);
    table.end(client, 8, false);
    wait_restorable(&bucket, "the transactions", |it| end_offset(it, TABLE) == Some(end));
    broker.kill();
    commands::run(Command::new("tar").args(["-czf", archive, "-C"]).arg(bucket.path()).arg("."), "").expect(0);
}

#[test]
fn stored_backups_are_restored() {
    if let Ok(name) = std::env::var("JACKDAW_FIXTURES") {
        write(&format!("{name}.tar.gz"));
    }
    for archive in std::fs::read_dir(repository().join("tests/cargo/cluster/tiered/backups/format")).unwrap() {
        let bucket = Bucket::new();
        commands::run(Command::new("tar").arg("-xzf").arg(archive.unwrap().path()).arg("-C").arg(bucket.path()), "")
            .expect(0);
        wait_restorable(&bucket, "the group", is_complete);
        let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
        Table::default().write(&mut new.client(), "new", Some("new"), None);
        let visible = jackdaw(&new, &["consume", TABLE, "--from-beginning", "--exit"]);
        let words: Vec<_> = visible.lines().filter(|line| line.starts_with(char::is_alphabetic)).collect();
        assert_eq!(words, ["kept", "committed", "new"]);
        assert_eq!(committed(&mut new.client(), "readers")[0].1, 2);
    }
}
