//! A broker moves logs from a disk above the threshold to its other disk.

use std::path::Path;
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::log_dirs::{move_to, place};
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Options, requests};

#[test]
fn log_leaves_a_disk_above_the_threshold_and_new_logs_avoid_it() {
    let volumes = [Volume::new(FileSystem::Ext4, 128), Volume::new(FileSystem::Ext4, 256)];
    let (small, large) = (volumes[0].path().join("small"), volumes[1].path().join("large"));
    let dirs = format!("{},{}", small.display(), large.display());
    let options = Options::new().data_dir(Path::new(&dirs)).set("balancer.report.interval.ms", "1000");
    let broker = options.set("balancer.disk.max.percent", "60").start();
    let mut client = broker.client();
    move_to(&mut client, "orders", 0, &small);
    requests::create_topic_with(&mut client, "orders", 1, &[]);
    requests::produce(&mut client, "orders", 0, &Batch::of([vec![b'x'; 500_000]]));
    assert_eq!(place(&mut client, "orders", 0), "small");
    std::fs::write(volumes[0].path().join("other"), vec![1; 70 << 20]).unwrap();
    let began = Instant::now();
    while !large.join("orders-0").exists() {
        assert!(began.elapsed() < Duration::from_secs(60), "the log has not moved");
        std::thread::sleep(Duration::from_millis(50));
    }
    assert_eq!(requests::read_all(&mut client, "orders", 0).len(), 1);
    requests::create_topic_with(&mut client, "later", 1, &[]);
    assert_eq!(place(&mut client, "later", 0), "large");
}
