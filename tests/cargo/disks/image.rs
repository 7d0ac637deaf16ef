//! Data that was put into a container's image: the broker runs on the overlay that the container sees.

use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Options, log_dirs, requests};
use tempfile::TempDir;

const TOPIC: &str = "baked";

/// An overlay over a folder, mounted as Docker does. Unmounted when dropped.
struct Overlay(PathBuf);

impl Overlay {
    fn mount(scratch: &Path, image: &Path) -> Overlay {
        let [changes, work, merged] = ["changes", "work", "merged"].map(|name| scratch.join(name));
        for folder in [&changes, &work, &merged] {
            std::fs::create_dir(folder).unwrap();
        }
        let [lower, upper, work] = [image, &changes, &work].map(|path| path.display().to_string());
        let options = format!("lowerdir={lower},upperdir={upper},workdir={work},redirect_dir=off");
        let output = Command::new("mount").args(["-t", "overlay", "overlay", "-o", &options]).arg(&merged).output();
        let output = output.expect("mount can be run");
        assert!(output.status.success(), "mount needs root: {}", String::from_utf8_lossy(&output.stderr));
        Overlay(merged)
    }
}

impl Drop for Overlay {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).output();
    }
}

#[test]
fn data_of_a_containers_image_is_read_appended_to_and_deleted() {
    let memory = Path::new("/dev/shm");
    let scratch = if memory.is_dir() { TempDir::new_in(memory) } else { TempDir::new() }.unwrap();
    let image = scratch.path().join("image");
    std::fs::create_dir(&image).unwrap();
    let mut broker = Options::new().data_dir(&image.join("data")).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, TOPIC, 2);
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["of the image"]));
    drop(client);
    assert!(broker.stop().success());
    let overlay = Overlay::mount(scratch.path(), &image);
    let mut broker = Options::new().data_dir(&overlay.0.join("data")).start();
    let mut client = broker.client();
    let mut expected = vec!["of the image".to_owned()];
    for number in 0..20 {
        assert_eq!(requests::texts(&mut client, TOPIC, 0), expected);
        assert_eq!(requests::texts(&mut client, TOPIC, 1).len(), number);
        let value = format!("{number} {}", "x".repeat(5000));
        requests::produce(&mut client, TOPIC, 0, &Batch::of([value.clone()]));
        requests::produce(&mut client, TOPIC, 1, &Batch::of([value.clone()]));
        expected.push(value);
    }
    drop(client);
    broker.kill();
    broker.start_again();
    let mut client = broker.client();
    assert_eq!(requests::texts(&mut client, TOPIC, 0), expected);
    requests::delete_topic(&mut client, TOPIC);
    assert!(log_dirs::errors(&mut client).values().all(|error| *error == 0), "{}", broker.said());
    requests::create_topic(&mut client, TOPIC, 2);
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["of the container"]));
    assert_eq!(requests::texts(&mut client, TOPIC, 0), ["of the container"]);
    drop(client);
    assert!(broker.stop().success(), "{}", broker.said());
}
