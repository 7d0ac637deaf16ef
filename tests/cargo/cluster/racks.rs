//! The bytes between racks, and what the doctor concludes from them. Node N is in rack `rN`.

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::share_consumer::{self, ShareConsumer};
use jackdaw_test_support::{Cluster, ClusterOptions, Options, message_set, requests};
use jackdaw_tiered::mock::{Fault, MockS3, Op};

const CAUSES: [&str; 6] = ["produce", "consume", "replication", "catch_up", "diskless_fallback", "diskless_pointers"];

/// Clients are in `r1`, unless they name a rack.
fn in_three_racks(s3: &MockS3) -> ClusterOptions {
    let store = s3.config();
    (1..=3)
        .fold(ClusterOptions::nodes(3), |options, id| options.set_of(id, "broker.rack", format!("r{id}")))
        .set(LISTENER.0, LISTENER.1)
        .set("client.rack.networks", "r1=127.0.0.0/8")
        .set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
        .set("remote.log.manager.task.interval.ms", 20)
        .set("remote.log.storage.url", store.url)
        .set("remote.log.storage.endpoint", store.endpoint.unwrap())
        .set("remote.log.storage.region", store.region.unwrap())
        .set("remote.log.storage.access.key.id", store.access_key.unwrap())
        .set("remote.log.storage.secret.access.key", store.secret_key.unwrap())
}

fn sum(cluster: &Cluster, prefix: &str) -> usize {
    cluster.ids().into_iter().flat_map(|id| Scrape::of(&cluster.said(id)).all(prefix)).sum::<f64>() as usize
}

/// The bytes of a topic for each of [`CAUSES`].
fn crossed(cluster: &Cluster, topic: &str) -> [usize; 6] {
    CAUSES.map(|it| sum(cluster, &format!(r#"jackdaw_topic_cross_rack_bytes_total{{topic="{topic}",cause="{it}"}}"#)))
}

/// Produces until the followers get pointers, which needs the cluster's claim on the bucket.
fn wait_for_pointers(cluster: &Cluster, topic: &str) {
    cluster.wait_for("pointers", |cluster| {
        let [.., fallback, pointers] = crossed(cluster, topic);
        cluster.produce(topic, 0, &Batch::of(["probe"]));
        let [.., new_fallback, new_pointers] = crossed(cluster, topic);
        (new_fallback == fallback && new_pointers > pointers).then_some(())
    });
}

fn doctor(cluster: &Cluster) -> String {
    cluster.try_jackdaw(&["doctor"]).unwrap_or_else(|output| output)
}

#[test]
fn no_record_of_a_diskless_topic_crosses_racks_and_those_of_a_classic_topic_do() {
    let s3 = MockS3::start().unwrap();
    let mut cluster = in_three_racks(&s3).start();
    for (topic, is_diskless) in [("classic", "false"), ("diskless", "true")] {
        cluster.create_topic(topic, 1, 3, &[("diskless.enable", is_diskless), ("preferred.leader.racks", "r1")]);
    }
    cluster.jackdaw(&["cluster", "rebalance", "--yes"]);
    for topic in ["classic", "diskless"] {
        cluster.wait_leader(topic, 0, |id| id == 1);
    }
    wait_for_pointers(&cluster, "diskless");
    let records = Batch::of(["x".repeat(900_000)]);
    let size = records.bytes().len();
    let transfer = |topic: &str| {
        let before = crossed(&cluster, topic);
        let offset = cluster.produce(topic, 0, &records);
        for id in cluster.ids() {
            let fetch =
                requests::fetch_request(topic, 0, offset, 500, 1).with_rack_id(requests::text(&format!("r{id}")));
            cluster.wait_for("the record in this rack", |cluster| {
                batch::read(cluster.ask(id, requests::FETCH, &fetch)?.responses.pop()?.partitions.pop()?.records?).pop()
            });
        }
        let after = crossed(&cluster, topic);
        std::array::from_fn::<_, 6, _>(|cause| after[cause] - before[cause])
    };
    assert_eq!(transfer("classic"), [0, 0, 2 * size, 0, 0, 0]);
    let diskless = transfer("diskless");
    assert!(matches!(diskless, [0, 0, 0, 0, 0, 1..1000]), "{diskless:?}");
    assert!(sum(&cluster, "jackdaw_diskless_downloaded_bytes_total") >= 2 * size);
    assert_eq!(sum(&cluster, "jackdaw_unknown_rack_bytes_total"), 0);

    let advice = cluster.wait_for("advice with exit code 0", |cluster| {
        (0..8).for_each(|_| _ = cluster.produce("classic", 0, &records));
        cluster.try_jackdaw(&["doctor"]).ok().filter(|output| output.contains("[diskless-would-save]"))
    });
    assert!(
        advice.contains("classic $") && !advice.contains("diskless $") && advice.contains("$0.02 a GB"),
        "{advice}"
    );

    cluster.stop(3);
    cluster.produce("diskless", 0, &records);
    cluster.start_node(3);
    cluster.wait_for("the catch-up", |cluster| (crossed(cluster, "diskless")[3] >= size).then_some(()));
}

#[test]
fn the_doctor_reports_a_fallback_while_it_lasts() {
    let s3 = MockS3::start().unwrap();
    let options = in_three_racks(&s3).set("diskless.fallback.ms", 500);
    let cluster = options.set("remote.log.storage.request.timeout.ms", 1000).start();
    cluster.create_topic("t", 1, 3, &[("diskless.enable", "true")]);
    wait_for_pointers(&cluster, "t");
    s3.inject(Op::Put, "diskless", Fault::Down);
    cluster.produce("t", 0, &Batch::of(["record"]));
    cluster.wait_for("the finding", |cluster| doctor(cluster).contains("[diskless-fallback]").then_some(()));
    assert!(crossed(&cluster, "t")[4] > 0);
    for counter in ["fallback_bytes", "upload_errors"] {
        assert!(sum(&cluster, &format!("jackdaw_diskless_{counter}_total")) > 0, "{counter}");
    }
    s3.heal();
    cluster.wait_for("no finding", |cluster| {
        wait_for_pointers(cluster, "t");
        (!doctor(cluster).contains("[diskless-")).then_some(())
    });

    // Only the rate shows that the followers' failures continue.
    s3.inject(Op::Get, "diskless", Fault::Down);
    cluster.wait_for("the finding", |cluster| {
        let output = std::thread::scope(|scope| {
            let doctor = scope.spawn(|| doctor(cluster));
            while !doctor.is_finished() {
                cluster.produce("t", 0, &Batch::of(["record"]));
            }
            doctor.join().unwrap()
        });
        output.contains("[diskless-fallback]").then_some(())
    });
}

#[test]
fn the_doctor_reports_shared_objects_that_cannot_be_deleted() {
    let s3 = MockS3::start().unwrap();
    s3.inject(Op::Delete, "diskless", Fault::Down);
    let options = in_three_racks(&s3).set("remote.log.sweep.grace.ms", 2000);
    let cluster = options.set("remote.log.storage.request.timeout.ms", 1000).start();
    cluster.wait_for("the bucket's owner", |_| {
        let root = s3.keys().iter().find_map(|key| Some(key.split_once("owners/")?.0.to_owned()))?;
        s3.set_object(&format!("{root}diskless/00000000-0000-4000-8000-000000000001"), Some("orphan".into()));
        Some(())
    });
    cluster
        .wait_for("a failed sweep", |cluster| (sum(cluster, "jackdaw_diskless_sweep_errors_total") > 0).then_some(()));
    assert!(doctor(&cluster).contains("[diskless-deletion-failing]"));
}

#[test]
fn every_kind_of_client_counts_by_its_network_or_as_unknown() {
    // The cases are the metric that gets the bytes, and the network of rack `r2`.
    for (metric, network) in [("cross", "r2=127.0.0.0/8"), ("unknown", "r2=192.0.2.0/24")] {
        let options = Options::new().set(LISTENER.0, LISTENER.1).set("share.coordinator.state.topic.num.partitions", 1);
        let broker = options.set("broker.rack", "r1").set("client.rack.networks", network).start();
        let count = |metric: &str, cause: &str| {
            Scrape::of(&broker.said()).count(&format!(r#"jackdaw_{metric}_rack_bytes_total{{cause="{cause}"}}"#))
        };
        let (mut client, records) = (broker.client(), Batch::of(["record"]));
        let size = records.bytes().len();
        requests::create_topic(&mut client, "t", 1);
        requests::produce(&mut client, "t", 0, &records);
        // It waits for more bytes, so its response is built later.
        client.call(4, &requests::fetch_request("t", 0, 0, 20, 1000));
        let converted = message_set::fetch(&mut client, 2, "t", 0, 1000).len();
        broker.wait_for("share state", || share_consumer::try_initialize(&mut broker.client(), "g", "t", 1, 0));
        assert_eq!(ShareConsumer::new(broker.client(), "g", "t").fetch(10), [(0, 0, 1)]);
        assert_eq!([count(metric, "produce"), count(metric, "consume")], [size, 2 * size + converted]);

        let before = count("cross", "consume");
        for rack in ["r1", "r3"] {
            client.call(requests::FETCH, &requests::fetch_request("t", 0, 0, 0, 1).with_rack_id(requests::text(rack)));
        }
        requests::delete_topic(&mut client, "t");
        assert_eq!(count("cross", "consume"), before + size);
        assert_eq!(count("cross", "consume") + count("unknown", "consume"), 3 * size + converted);
    }
}
