//! `jackdaw doctor` on a small file system.

use std::process::Command;

use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Options, broker, commands};

#[test]
fn doctor_names_a_nearly_full_disk() {
    let volume = Volume::new(FileSystem::Ext4, 256);
    let broker = Options::new().data_dir(&volume.path().join("data")).start();
    let doctor =
        || commands::run(Command::new(broker::binary()).args(["doctor", "-b", &broker.address().to_string()]), "");
    doctor().expect(0);

    let (space, ballast) = (rustix::fs::statvfs(volume.path()).unwrap(), volume.path().join("ballast"));
    let size = space.f_bavail * space.f_frsize - (8 << 20);
    std::fs::write(&ballast, vec![7; usize::try_from(size).unwrap()]).unwrap();
    let printed = doctor().expect(1).out;
    assert!(printed.contains("is nearly full [disk-nearly-full]") && printed.contains("1 finding;"), "{printed}");
    let command = printed.lines().find_map(|line| line.strip_prefix("  command      sudo ")).unwrap();
    let largest = commands::run(Command::new("bash").args(["-c", command]), "").expect(0).out;
    assert!(largest.contains("ballast"), "{largest}");

    std::fs::remove_file(ballast).unwrap();
    broker.wait_for("the space to be free", || doctor().code == 0);
}
