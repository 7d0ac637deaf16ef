//! The backups that releases have written stay restorable. Each archive in `format/` has a bucket and its data directory,
//! and `JACKDAW_FIXTURES` names a new one, without its extension.

use std::process::Command;

use jackdaw_test_support::broker::repository;
use jackdaw_test_support::commands;
use tempfile::TempDir;

use super::*;
use crate::tiered::restore::{committed, jackdaw};

fn is_complete(summary: &serde_json::Value) -> bool {
    summary["groups"][0]["offsets"][0]["offset"] == 2 && !summary["notes"].to_string().contains("readers")
}

/// The offset of the group that was reset, if the archive has it.
fn replayed_from(summary: &serde_json::Value) -> Option<i64> {
    summary["groups"][1]["offsets"][0]["offset"].as_i64()
}

fn write(archive: &str) {
    let (bucket, scratch) = (Bucket::new(), TempDir::new().unwrap());
    let (mut broker, mut client, mut table) = start_with_table(options(&bucket).data_dir(&scratch.path().join("data")));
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
    requests::coordinator(client, "replayers");
    assert_eq!(requests::commit(client, "replayers", TABLE, 2, ""), 0);
    wait_restorable(&bucket, "the groups", |it| is_complete(it) && replayed_from(it) == Some(2));
    // The open transaction ends the backup before the markers of the others.
    let [.., end] =
        [(7, "committed"), (8, "aborted"), (9, "open")].map(|(id, it)| table.write(client, it, Some(it), Some(id)));
    table.end(client, 7, true);
    table.end(client, 8, false);
    wait_restorable(&bucket, "the transactions", |it| end_offset(it, TABLE) == Some(end));
    for next in [1, 2] {
        assert_eq!(requests::commit(client, "replayers", TABLE, next, ""), 0);
    }
    wait_restorable(&bucket, "the reset", |it| it["notes"].to_string().contains("the commits of replayers"));
    broker.stop();
    run(Command::new("cp").arg("-a").arg(bucket.path()).arg(scratch.path().join("bucket")));
    run(Command::new("tar").args(["--sparse", "-czf", archive, "-C"]).arg(scratch.path()).arg("."));
}

fn run(command: &mut Command) {
    commands::run(command, "").expect(0);
}

#[test]
fn stored_backups_are_continued_with_their_data_directory_and_restored_without_it() {
    if let Ok(name) = std::env::var("JACKDAW_FIXTURES") {
        write(&format!("{name}.tar.gz"));
    }
    for archive in std::fs::read_dir(repository().join("tests/cargo/cluster/tiered/backups/format")).unwrap() {
        let (scratch, bucket, continued) = (TempDir::new().unwrap(), Bucket::new(), Bucket::new());
        run(Command::new("tar").arg("-xzf").arg(archive.unwrap().path()).arg("-C").arg(scratch.path()));
        for copy in [&bucket, &continued] {
            run(Command::new("cp").arg("-a").arg(scratch.path().join("bucket/.")).arg(copy.path()));
        }
        let upgraded = options(&continued).data_dir(&scratch.path().join("data")).start();
        wait_served(&mut upgraded.client(), TABLE);
        assert_eq!(transactions::end(&mut upgraded.client(), TABLE, 9, false), 0);
        wait_backed_up(&continued, &mut upgraded.client(), TABLE);

        let summary = wait_restorable(&bucket, "the group", is_complete);
        assert_eq!(summary["restore_point_ms"].is_null(), summary["notes"].to_string().contains("an earlier release"));
        assert!(replayed_from(&summary).is_none_or(|offset| offset == 1));
        let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
        Table::default().write(&mut new.client(), "new", Some("new"), None);
        let visible = jackdaw(&new, &["consume", TABLE, "--from-beginning", "--exit"]);
        let words: Vec<_> = visible.lines().filter(|line| line.starts_with(char::is_alphabetic)).collect();
        assert_eq!(words, ["kept", "committed", "new"]);
        assert_eq!(committed(&mut new.client(), "readers")[0].1, 2);
    }
}
