//! An operator copies a node's directory to a new disk.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::run::Run;
use crate::setup::Setup;
use crate::topic::Topic;
use crate::verdict::Alarms;

fn shut_down(run: &mut Run) {
    run.shut_down(1);
}

fn kill(run: &mut Run) {
    run.kill(&[1]);
}

/// Runs `command TARGET` in the first directory of node 1. Returns its exit code.
fn copy(run: &Run, command: &str, target: &Path) -> Option<i32> {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{command} \"$0\"")]).arg(target).current_dir(run.cluster.data_dir(1));
    shell.output().unwrap().status.code()
}

fn start_on_copy(run: &mut Run, command: &str, target: &Path) {
    assert_eq!(copy(run, command, target), Some(0), "{command}");
    run.cluster.configure(1, "log.dirs", target.display());
    run.start(&[1]);
}

/// On a single node, and in a cluster. `first_pass` runs before the node stops.
fn copied(first_pass: Option<&str>, stop: fn(&mut Run), command: &str) {
    for brokers in [1, 3] {
        let target = TempDir::new().unwrap();
        let mut run = Setup::brokers(brokers).start();
        if let Some(command) = first_pass {
            // rsync exits with 24 if a file has vanished meanwhile.
            assert!(matches!(copy(&run, command, target.path()), Some(0 | 24)), "{command}");
            run.expect_writes_without(&[]);
        }
        stop(&mut run);
        start_on_copy(&mut run, command, target.path());
        run.finish();
    }
}

#[test]
fn cp_after_shutdown() {
    copied(None, shut_down, "cp -r .");
}

#[test]
fn cp_after_crash() {
    copied(None, kill, "cp -r .");
}

#[test]
fn cp_without_dot_files() {
    copied(None, shut_down, "cp -r ./*");
}

#[test]
fn second_rsync_after_shutdown() {
    copied(Some("rsync -a ./"), shut_down, "rsync -a ./");
}

#[test]
fn second_rsync_after_crash() {
    copied(Some("rsync -a ./"), kill, "rsync -a --delete ./");
}

#[test]
fn old_disk_mounted_after_copy() {
    let target = TempDir::new().unwrap();
    let mut run = Setup::brokers(3).only_topics(Topic::is_replicated).start();
    run.shut_down(1);
    start_on_copy(&mut run, "cp -a .", target.path());
    run.expect_writes_without(&[]);
    run.shut_down(1);
    run.cluster.configure(1, "log.dirs", run.cluster.data_dir(1).display());
    run.finish_with(&Alarms { findings: &["log-directory-rolled-back"], errors: &["was rolled back"] });
}
