//! Tiered storage, backups and diskless topics with a real S3 server, which checks signatures, part sizes and conditional writes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Cursor;
use std::net::TcpStream;
use std::process::{Child, Command};

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::scrape::Scrape;
use jackdaw_test_support::{ClusterOptions, Options, commands, ports, requests};
use jackdaw_tiered::{EndState, Error, NewSegment, ObjectId, PartitionId, Remote, Store, StoreConfig, View};
use tempfile::TempDir;
use uuid::Uuid;

use super::restore::{end_offset, wait_served};
use super::support::{QUICK, assert_history, read, tiered_topic, until, wait_unfenced};

const SERVICES: [&str; 4] = ["master", "volume", "filer", "s3"];
const ACCESS_KEY: &str = "test-access-key";
const SECRET_KEY: &str = "test-secret-key";

/// A server on 127.0.0.1. It creates the bucket at the first write.
struct SeaweedFs {
    process: Child,
    /// The HTTP port and the gRPC port of each of [`SERVICES`].
    ports: [[u16; 2]; 4],
    directory: TempDir,
}

impl SeaweedFs {
    fn start() -> SeaweedFs {
        let installed = Command::new(repository().join("tests/clients/seaweedfs")).output().unwrap();
        assert!(installed.status.success(), "{}", String::from_utf8_lossy(&installed.stderr));
        let directory = TempDir::new().unwrap();
        let credentials = serde_json::json!([{ "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY }]);
        let identity = serde_json::json!({ "name": "test", "credentials": credentials, "actions": ["Admin"] });
        let identities = serde_json::json!({ "identities": [identity] });
        std::fs::write(directory.path().join("s3.json"), identities.to_string()).unwrap();

        let mut command = Command::new(String::from_utf8(installed.stdout).unwrap().trim());
        command.current_dir(directory.path()).stderr(File::create(directory.path().join("log")).unwrap());
        command.args(["-logtostderr", "server", "-s3", "-dir=.", "-ip=127.0.0.1", "-s3.config=s3.json"]);
        command.args(["-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64"]);
        command.args(["-s3.port.iceberg=0", "-volume.max=20", "-volume.minFreeSpace=0"]);
        for service in ["filer", "s3"] {
            command.arg(format!("-{service}.localSocket={}", directory.path().join(service).display()));
        }
        // The server cannot choose its ports itself.
        let ports = SERVICES.map(|_| [ports::reserve(), ports::reserve()]);
        for (service, [http, grpc]) in SERVICES.into_iter().zip(ports) {
            command.args([format!("-{service}.port={http}"), format!("-{service}.port.grpc={grpc}")]);
        }
        let mut server = SeaweedFs { process: command.spawn().unwrap(), ports, directory };
        until("SeaweedFS to listen", || {
            let log = server.directory.path().join("log");
            assert!(server.process.try_wait().unwrap().is_none(), "{}", std::fs::read_to_string(log).unwrap());
            TcpStream::connect(("127.0.0.1", ports[3][0])).ok()
        });
        server
    }

    fn config(&self) -> StoreConfig {
        StoreConfig {
            endpoint: Some(format!("http://127.0.0.1:{}", self.ports[3][0])),
            region: Some("us-east-1".to_owned()),
            access_key: Some(ACCESS_KEY.to_owned()),
            secret_key: Some(SECRET_KEY.to_owned()),
            ..StoreConfig::new("s3://bucket/prefix")
        }
    }
}

impl Drop for SeaweedFs {
    fn drop(&mut self) {
        // A graceful shutdown takes many seconds.
        let _ = self.process.kill();
        let _ = self.process.wait();
        for (service, [_, grpc]) in SERVICES.into_iter().zip(self.ports) {
            let _ = std::fs::remove_file(format!("/tmp/seaweedfs-{service}-grpc-{grpc}.sock"));
        }
    }
}

/// Uploads an object of two parts, and reads it back through the cache.
async fn check_multipart_object(store: Store) {
    let batch = |offset: i64| {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
        builder.push(offset, None, Some(&vec![offset as u8; 300_000]), &[]);
        builder.build()
    };
    let data = (0..60).map(batch).collect::<Vec<_>>().concat();
    let (remote, id) = (Remote::new(store, 32 << 20), ObjectId::new(0, 0, 1));
    let partition = PartitionId::tiered(Uuid::new_v4(), 0);
    let new = NewSegment {
        base_offset: 0,
        end_offset: 60,
        bytes: data.len() as u64,
        written_ms: 0,
        aborted: Vec::new(),
        state: EndState::default(),
    };
    let segment = remote.upload(partition, id, new, Cursor::new(data.clone())).await.unwrap();
    remote.publish(partition, None, id, 0, &[segment]).await.unwrap();
    remote.verify(partition, &segment, true).await.unwrap();

    let view = View { partition, manifest: id, start_offset: 0 };
    let (mut read, mut offset) = (Vec::new(), 0);
    while offset < 60 {
        let records = remote.read(view, offset, 1 << 20, true).await.unwrap();
        read.extend_from_slice(&records.bytes);
        offset = records.next_offset;
    }
    assert!(read == data, "the object differs from what was uploaded");

    let listed = remote.store().list(&partition.dir()).await.unwrap();
    assert_eq!(listed.iter().map(|it| it.key.clone()).collect::<Vec<_>>(), remote.reachable(view).await.unwrap());
    assert_eq!(listed[1].size, segment.object_len());
}

#[tokio::test]
async fn the_store_works_with_a_real_s3_server() {
    let server = SeaweedFs::start();
    let store = Store::open(&server.config()).unwrap();
    store.put("a/key", "value".into()).await.unwrap();
    assert_eq!(store.list_dirs("").await.unwrap(), ["a"]);
    check_multipart_object(store.within("cluster")).await;

    let create = |body: &'static str| store.create("owner", body.into());
    let racing: [_; 3] = tokio::join!(create("1"), create("2"), create("3")).into();
    assert_eq!(racing.iter().filter(|result| result.is_ok()).count(), 1, "{racing:?}");
    assert!(racing.iter().all(|result| matches!(result, Ok(()) | Err(Error::AlreadyExists { .. }))), "{racing:?}");

    let mistyped = Store::open(&StoreConfig { secret_key: Some("mistyped".to_owned()), ..server.config() }).unwrap();
    let error = mistyped.get("a/key").await.unwrap_err();
    assert!(matches!(&error, Error::Unavailable { reason, .. } if reason.contains("SignatureDoesNotMatch")), "{error}");

    store.delete("a/key").await.unwrap();
    store.delete("a/key").await.unwrap();
    assert!(matches!(store.get("a/key").await, Err(Error::NotFound { .. })));
}

#[tokio::test]
async fn brokers_tier_replicate_and_restore_through_a_real_s3_server() {
    let server = SeaweedFs::start();
    let config = server.config();
    Store::open(&config).unwrap().put("key", "creates the bucket".into()).await.unwrap();
    let options = Options::new()
        .set("remote.log.storage.url", "s3://bucket/broker")
        .set("remote.log.storage.endpoint", config.endpoint.unwrap())
        .set("remote.log.storage.access.key.id", ACCESS_KEY)
        .set("remote.log.storage.secret.access.key", SECRET_KEY);
    let mut broker = QUICK.iter().fold(options, |options, (key, value)| options.set(key, value)).start();
    assert!(tiered_topic(&mut broker.client(), "history", 150) >= 135);
    broker.kill();
    broker.start_again();
    assert_history(&mut broker.client(), "history", 0, 0..150);
    assert!(!broker.said().contains(SECRET_KEY));
    check_diskless_table_is_restored(&StoreConfig { url: "s3://bucket/cluster".to_owned(), ..server.config() });
}

/// Replicates a compacted topic through the bucket, erases both disks, and restores the topic from its backup.
fn check_diskless_table_is_restored(store: &StoreConfig) {
    let quick = [
        ("metrics.listener", "127.0.0.1:0"),
        ("diskless.upload.interval.ms", "20"),
        ("log.cleaner.backoff.ms", "20"),
        ("log.remote.backup.enable", "true"),
        ("log.remote.backup.interval.ms", "200"),
        ("remote.log.checkpoint.interval.ms", "200"),
    ];
    let access = jackdaw_tiered::store_settings::lines(store);
    let settings = access.iter().filter_map(|line| line.split_once('=')).chain(QUICK.iter().copied()).chain(quick);
    let mut cluster =
        settings.fold(ClusterOptions::nodes(1).and_brokers(1), |options, (key, value)| options.set(key, value)).start();
    cluster.start_node(2);
    wait_unfenced(&mut cluster.client(1), 2);
    let compacted = [("cleanup.policy", "compact"), ("internal.segment.bytes", "1024"), ("diskless.enable", "true")];
    cluster.create_topic("table", 1, 2, &compacted);
    let leader = cluster.wait_leader("table", 0, |leader| leader > 0);
    let client = &mut cluster.client(leader);
    requests::produce(client, "table", 0, &Batch::of(["deleted"]).key("deleted"));
    requests::produce(client, "table", 0, &Batch::of(["kept"]).key("kept"));
    requests::produce(client, "table", 0, &Batch::tombstone("deleted"));
    let follower = |name: &str| Scrape::of(&cluster.said(3 - leader)).get(&format!("jackdaw_diskless_{name}_total"));
    until("downloads by the follower, and a compaction", || {
        requests::produce(client, "table", 0, &Batch::of(["old".repeat(100)]).key("updated"));
        (follower("downloaded_bytes") > Some(1000.0) && read(client, "table", 0, 0..1).is_empty()).then_some(())
    });
    let last = requests::produce(client, "table", 0, &Batch::of(["new"]).key("updated"));

    let (config, directory) = (cluster.config(1).to_owned(), cluster.data_dir(1).to_owned());
    let restore = |flag: &str| {
        let mut command = Command::new(binary());
        command.args(["cluster", "restore", "--from", &store.url, "--json", flag]);
        commands::run(command.arg("--config").arg(&config).arg("--data-dir").arg(&directory), "")
    };
    until("a backup of all records", || {
        end_offset(&serde_json::from_str(&restore("--dry-run").out).ok()?, "table").filter(|end| *end > last)
    });
    cluster.kill_all(&[1, 2]);
    [1, 2].into_iter().for_each(|id| cluster.wipe(id));
    restore("--yes").expect(0);
    [1, 2].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("table", 0, &[1, 2]);
    let client = &mut cluster.client(cluster.leader("table", 0));
    assert_eq!(wait_served(client, "table"), last + 1);
    let records = read(client, "table", 0, 0..last + 1);
    let latest: BTreeMap<_, _> = records.iter().map(|it| (&it.key, it)).collect();
    let values: Vec<_> = latest.values().filter(|it| it.value.is_some()).map(|it| (it.offset, it.text())).collect();
    assert_eq!(values, [(1, "kept"), (last, "new")]);
}
