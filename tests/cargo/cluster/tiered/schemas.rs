//! A restore brings the Schema Registry back.

use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Broker, Options};
use tempfile::TempDir;

use super::restore::{self, restore, restored, wait_restorable};
use super::support::Bucket;

fn options(bucket: &Bucket) -> Options {
    restore::options(bucket).set(LISTENER.0, LISTENER.1)
}

/// Kills the broker once the bucket has that many versions.
fn lose(mut broker: Broker, bucket: &Bucket, versions: usize) {
    wait_restorable(bucket, "the schemas", |it| it["notes"].to_string().contains(&format!("with {versions} schema")));
    broker.kill();
}

#[test]
fn each_restore_keeps_the_ids_and_skips_those_that_clients_may_know() {
    let bucket = Bucket::new();
    // The only checkpoint precedes the topic.
    let old = options(&bucket).set("remote.log.checkpoint.interval.ms", 3_600_000).start();
    wait_restorable(&bucket, "anything", |_| true);
    let registry = Registry::of(&old.said());
    registry.register("deleted", &avro("Deleted")).unwrap();
    registry.call("DELETE /subjects/deleted").unwrap();
    registry.register("live", &avro("Live")).unwrap();
    lose(old, &bucket, 2);
    let mut highest = 2;
    for (versions, name) in [(3, "Third"), (4, "Fourth")] {
        let (new, _dir) = restored(&bucket, options(&bucket), "_schemas");
        let registry = Registry::of(&new.said());
        assert_eq!([registry.schema(1), registry.schema(2)], [Ok(avro("Deleted")), Ok(avro("Live"))]);
        assert_eq!(registry.call("GET /subjects/deleted/versions"), Err(40401));
        let id = registry.register(name, &avro(name)).unwrap();
        assert!(id > highest + 1_000_000, "{id} after {highest}");
        highest = id;
        lose(new, &bucket, versions);
    }
}

#[test]
fn a_restore_without_the_schemas_needs_consent() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let old = options(&bucket).start();
    Registry::of(&old.said()).register("a", &avro("A")).unwrap();
    super::support::tiered_topic(&mut old.client(), "later", 60);
    wait_restorable(&bucket, "both topics", |it| restore::end_offset(it, "later").is_some());
    lose(old, &bucket, 1);
    std::fs::remove_dir_all(bucket.cluster_dir().join("schemas")).unwrap();
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("lacks the Schema Registry's schemas"));
    restore(&bucket, dir.path(), &["--yes", "--accept-data-loss"]).expect(0);
}

#[test]
fn a_restored_cluster_skips_ids_even_without_a_trace_of_a_registry() {
    let bucket = Bucket::new();
    let mut old = options(&bucket).start();
    super::support::tiered_topic(&mut old.client(), "orders", 60);
    wait_restorable(&bucket, "the topic", |it| restore::end_offset(it, "orders").is_some());
    old.kill();
    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    assert!(Registry::of(&new.said()).register("a", &avro("A")).unwrap() > 1_000_000);
}
