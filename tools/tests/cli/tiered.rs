//! The commands that show and check tiered storage.

use std::path::PathBuf;

use jackdaw_test_support::Options;
use jackdaw_test_support::scrape::Scrape;
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use tempfile::TempDir;

use super::*;

/// A broker that tiers to `url` without delay, with an empty tiered topic `events`.
fn tiering_to(url: &str, options: Options) -> Cli {
    let quick = [
        ("remote.log.storage.url", url),
        ("remote.log.manager.task.interval.ms", "20"),
        ("remote.log.checkpoint.interval.ms", "20"),
        ("log.retention.check.interval.ms", "20"),
        ("log.initial.task.delay.ms", "0"),
        ("metrics.listener", "127.0.0.1:0"),
    ];
    let cli = Cli { broker: Arc::new(quick.iter().fold(options, |all, (key, value)| all.set(key, value)).start()) };
    let configs = "-c remote.storage.enable=true -c remote.upload.max.age.ms=100 -c local.retention.ms=1";
    cli.ok(&format!("topic create events -p 1 {configs}").split(' ').collect::<Vec<_>>());
    cli
}

fn described(cli: &Cli) -> Value {
    serde_json::from_str::<Value>(&cli.ok(&["topic", "describe", "events", "--json"])).unwrap()[0].take()
}

fn metric(cli: &Cli, name: &str) -> f64 {
    Scrape::of(&cli.broker.said()).all(&format!("jackdaw_tiered_{name}")).iter().sum()
}

#[test]
fn describe_metrics_and_doctor_show_a_failing_store_and_then_the_uploaded_records() {
    let s3 = MockS3::start().unwrap();
    let config = s3.config();
    let options = Options::new()
        .set("remote.log.storage.endpoint", config.endpoint.unwrap())
        .set("remote.log.storage.region", config.region.unwrap())
        .set("remote.log.storage.access.key.id", config.access_key.unwrap())
        .set("remote.log.storage.secret.access.key", config.secret_key.unwrap())
        .set("remote.log.storage.request.timeout.ms", "1000");
    let cli = tiering_to(&config.url, options);
    cli.broker.wait_for("a checkpoint", || s3.keys().iter().any(|key| key.contains("checkpoints/")));
    s3.inject(Op::Any, "", Fault::Down);
    cli.write(&["produce", "events"], "a\nb\nc\n");
    cli.broker.wait_for("a failed upload", || described(&cli)["tiered"]["upload_error"].is_string());
    let failing = described(&cli)["tiered"].take();
    assert_eq!((&failing["remote_bytes"], &failing["pending_bytes"]), (&Value::from(0), &failing["local_bytes"]));
    assert!(failing["upload_lag_seconds"].as_f64().unwrap() > 0.0, "{failing}");
    assert!(cli.ok(&["topic", "describe", "events"]).contains("\nupload   failing for partition 0: "));
    assert_eq!(metric(&cli, "upload_failing"), 1.0);
    assert!(metric(&cli, "upload_lag_bytes") > 0.0 && metric(&cli, "store_errors_total") > 0.0);
    assert!(cli.run(&["doctor", "--json"]).expect(1).out.contains("\"tiering-"));

    s3.heal();
    cli.broker.wait_for("the upload", || described(&cli)["partitions"][0]["tiered"]["local_start_offset"] == 3);
    let tiered = described(&cli)["partitions"][0]["tiered"].take();
    assert_eq!((&tiered["tiered_end_offset"], &tiered["remote_bytes"]), (&Value::from(3), &failing["local_bytes"]));
    assert_eq!(Some(metric(&cli, "remote_bytes")), tiered["remote_bytes"].as_f64());
    let text = cli.ok(&["topic", "describe", "events"]);
    assert!(text.contains("\ntiered   0 B local, ") && text.contains("REMOTE-SIZE"), "{text}");
    assert!(!text.contains("compaction"), "{text}");
    cli.broker.wait_for("the doctor to find nothing", || !cli.run(&["doctor", "--json"]).out.contains("\"tiering-"));
}

#[test]
fn an_export_warns_that_it_lacks_the_remote_records_and_can_be_imported() {
    let (bucket, kafka) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let cli = tiering_to(&format!("file://{}", bucket.path().display()), Options::new());
    cli.write(&["produce", "events"], "a\n");
    cli.broker.wait_for("the upload", || described(&cli)["partitions"][0]["tiered"]["local_start_offset"] == 1);
    let mut broker = Arc::into_inner(cli.broker).unwrap();
    broker.stop();
    let mut export = Command::new(jackdaw_test_support::broker::binary());
    export.args(["log", "export", "--yes", "--data-dir"]).arg(broker.data_dir()).arg("--to").arg(kafka.path());
    let Ended { out, err, .. } = commands::run(&mut export, "").expect(0);
    assert!((out + &err).contains("the records of events that are only in tiered storage are not exported"), "{err}");

    // Kafka's checkpoint omits most log start offsets.
    std::fs::write(kafka.path().join("log-start-offset-checkpoint"), "0\n0\n").unwrap();
    let (mut import, imported) = (Command::new(jackdaw_test_support::broker::binary()), TempDir::new().unwrap());
    import.args(["log", "import", "--yes", "--unclean", "--from"]).arg(kafka.path());
    commands::run(import.arg("--data-dir").arg(imported.path()), "").expect(0);
}

fn segment_objects(directory: PathBuf) -> Vec<PathBuf> {
    if !directory.is_dir() {
        return directory.extension().is_some_and(|it| it == "segment").then_some(directory).into_iter().collect();
    }
    std::fs::read_dir(directory).unwrap().flat_map(|entry| segment_objects(entry.unwrap().path())).collect()
}

#[test]
fn verify_finds_a_corrupt_and_a_missing_object_in_the_bucket() {
    let bucket = TempDir::new().unwrap();
    let url = format!("file://{}", bucket.path().display());
    let cli = tiering_to(&url, Options::new());
    let verify = |more: &[&str]| cli.run(&[&["log", "verify", "--remote", &url], more].concat());
    cli.write(&["produce", "events"], "a\nb\nc\n");
    cli.broker.wait_for("a checkpoint", || verify(&["--format", "json"]).out.contains("\"end_offset\":3"));
    assert!(verify(&[]).expect(0).out.ends_with(": intact\n"));
    let both = verify(&["--format", "json", cli.broker.data_dir().to_str().unwrap()]).out;
    assert!(both.contains("\"offsets_not_uploaded\":0"), "{both}");

    let object = segment_objects(bucket.path().to_owned()).remove(0);
    let mut bytes = std::fs::read(&object).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&object, bytes).unwrap();
    let corrupt = verify(&[]).expect(1).out;
    assert!(corrupt.starts_with("DAMAGED: events-0: object ") && corrupt.contains(" is corrupt: "), "{corrupt}");
    verify(&["--no-records"]).expect(0);
    std::fs::remove_file(object).unwrap();
    assert!(verify(&["--no-records"]).expect(1).out.contains(" is missing from the object store"));

    let empty = TempDir::new().unwrap();
    let unused = cli.run(&["log", "verify", "--remote", &format!("file://{}", empty.path().display())]);
    assert!(unused.expect(2).err.contains("contains no checkpoint"));
}

#[test]
fn remote_records_are_counted_for_a_shorter_retention_and_protected() {
    let bucket = TempDir::new().unwrap();
    let cli = tiering_to(&format!("file://{}", bucket.path().display()), Options::new());
    cli.write(&["produce", "events"], "a\nb\n");
    cli.broker.wait_for("the upload", || described(&cli)["partitions"][0]["tiered"]["local_start_offset"] == 2);
    for key in ["retention.ms", "retention.bytes"] {
        let err = cli.line(&format!("topic alter events -c {key}=1 --dry-run")).expect(0).err;
        assert!(err.contains(" 2 of 2 records"), "{err}");
    }
    cli.line("topic alter events -c deletion.protection.enable=true").expect(0);
    let disable = "topic alter events -c remote.storage.enable=false -c remote.log.delete.on.disable=true --yes";
    cli.fails(disable, 1, "its remote.storage.enable cannot change");
}
