//! The permissions of a data directory that other local users could read.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Broker, Options, requests};
use tempfile::TempDir;

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o7777
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// Restarts a broker whose log is readable by all users, as releases before 0.5.0 left it.
fn upgraded(data: &Path, directory_mode: u32) -> Broker {
    let mut broker = Options::new().data_dir(data).start();
    requests::create_topic(&mut broker.client(), "orders", 1);
    requests::produce(&mut broker.client(), "orders", 0, &Batch::of(["confidential"]));
    assert!(broker.stop().success());
    set_mode(&data.join("orders-0"), 0o755);
    set_mode(data, directory_mode);
    broker.start_again();
    broker
}

#[test]
fn an_upgraded_directory_becomes_private_once_and_its_operator_can_open_it_again() {
    let data = TempDir::new().unwrap();
    let mut broker = upgraded(data.path(), 0o2755);
    assert_eq!(mode(data.path()), 0o2750);
    assert!(broker.stop().success());
    set_mode(data.path(), 0o755);
    broker.start_again();
    assert_eq!(mode(data.path()), 0o755);
}

#[test]
fn a_directory_that_cannot_become_private_causes_only_a_warning() {
    let data = TempDir::new().unwrap();
    let broker = upgraded(data.path(), 0o1777);
    broker.wait_for_log("cannot make the data directory private");
    assert_eq!(mode(data.path()), 0o1777);
    assert_eq!(requests::texts(&mut broker.client(), "orders", 0), ["confidential"]);
}

#[test]
fn the_mount_point_of_a_new_node_keeps_its_permissions() {
    let data = TempDir::new().unwrap();
    set_mode(data.path(), 0o777);
    let mut broker = Options::new().data_dir(data.path()).start();
    requests::create_topic(&mut broker.client(), "orders", 1);
    assert!(broker.stop().success());
    broker.start_again();
    assert_eq!(mode(data.path()), 0o777);
}
