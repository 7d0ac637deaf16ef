//! `jackdaw doctor` on a small file system.

use std::io::{ErrorKind, Write};
use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_protocol::messages::ResponseError;
use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Options, broker, commands, requests};
use serde_json::Value;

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

/// The disk has space whenever the doctor runs, so no other check finds a fault.
#[test]
fn doctor_reports_recurring_errors_of_the_broker_until_the_repair_but_no_mistakes_of_clients() {
    let volume = Volume::new(FileSystem::Ext4, 64);
    let broker = Options::new()
        .data_dir(&volume.path().join("da\u{1b}ta"))
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("allow.everyone.if.no.acl.found", true)
        .start();
    let jackdaw = |line: &str| {
        commands::run(
            Command::new(broker::binary()).args(line.split(' ')).args(["-b", &broker.address().to_string()]),
            "",
        )
    };
    let findings = || serde_json::from_str::<Value>(&jackdaw("doctor --json").out).unwrap()["findings"].take();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    let valid = Batch::of([vec![b'x'; 500_000]]).bytes();
    let mut unknown_codec = Batch::of(["x"]).bytes().to_vec();
    unknown_codec[22] |= 7;
    batch::seal(&mut unknown_codec);

    let ballast = volume.path().join("ballast");
    broker.wait_for("two findings", || {
        let mut produce = |records| requests::produce_bytes(&mut client, "orders", 0, records).error_code;
        assert_eq!(produce(unknown_codec.clone().into()), ResponseError::UnknownServerError.code());
        let mut file = std::fs::File::create(&ballast).unwrap();
        broker.wait_for("a failed write", || {
            let error = std::iter::repeat_with(|| file.write_all(&[0; 65_536])).find_map(Result::err).unwrap();
            assert_eq!(error.kind(), ErrorKind::StorageFull);
            produce(valid.clone()) == ResponseError::KafkaStorageError.code()
        });
        file.set_len(0).unwrap();
        broker.wait_for("writes to resume", || produce(valid.clone()) == 0);
        findings().as_array().unwrap().len() >= 2
    });
    let (repaired, found) = (Instant::now(), findings());
    let summaries = Vec::from_iter(found.as_array().unwrap().iter().map(|it| it["summary"].as_str().unwrap()));
    assert_eq!(
        summaries,
        ["broker 1 keeps failing requests with KAFKA_STORAGE_ERROR", "broker 1 keeps logging errors"]
    );
    let logged = found[1]["evidence"].as_str().unwrap();
    assert!(logged.contains(r"da\u{1b}ta") && !logged.contains('\u{1b}'), "{logged}");

    jackdaw("acl add --allow-principal User:ANONYMOUS --operation describe --operation alter-configs --cluster")
        .expect(0);
    let printed = jackdaw("doctor").expect(1).out;
    assert!(printed.contains("shown only with ALTER on the cluster") && !printed.contains("u{1b}"), "{printed}");

    jackdaw("config set --all-brokers internal.symptom.silence.max.ms=3000").expect(0);
    while jackdaw("doctor").code != 0 {
        assert!(repaired.elapsed() < Duration::from_secs(60), "{}", findings());
        std::thread::sleep(Duration::from_millis(500));
    }
}
