//! The count of the records that a shorter retention will delete, and its confirmation.

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::{Options, requests};

use super::*;

/// The topics `inherits` and `own` have two records of 50 hours, and two of 2 hours.
fn with_old_records(options: Options) -> Cli {
    let broker = options.set("log.retention.hours", 24).set("log.initial.task.delay.ms", 3_600_000).start();
    let cli = Cli { broker: Arc::new(broker) };
    cli.line("config set --all-brokers log.retention.ms=7d").expect(0);
    let mut client = cli.broker.client();
    for (name, configs) in [("inherits", &[][..]), ("own", &[("retention.ms", "-1")])] {
        requests::create_topic_with(&mut client, name, 2, configs);
        for hours in [50, 2] {
            requests::produce(&mut client, name, 0, &Batch::of(["a", "b"]).timestamp(now_ms() - hours * 3_600_000));
        }
    }
    cli
}

#[track_caller]
fn assert_deletes(cli: &Cli, line: &str, records: &str) {
    let err = cli.line(&format!("{line} --dry-run")).expect(0).err;
    assert!(err.contains(&format!("will delete {records}")), "{line}: {err}");
}

#[test]
fn a_shorter_retention_is_counted_by_time_and_size() {
    let cli = with_old_records(Options::new());
    for (line, records) in [
        ("topic alter own -c retention.ms=36500d", "no records now"),
        ("topic alter own -c retention.ms=1d", "up to 2 of 4 records"),
        ("topic alter own -c retention.ms=1h", "up to 4 of 4 records"),
        ("topic alter own -d retention.ms", "no records now"),
        ("config set --topic own retention.bytes=1MiB", "no records now"),
        ("config set --topic own retention.bytes=80", "about 2 of 4 records"),
        ("config set --topic own retention.bytes=80 retention.ms=1d", "up to 2 of 4 records"),
        ("config set --broker 1 log.retention.ms=1h", "up to 4 of 4 records, in topic inherits\n"),
        ("config unset --all-brokers log.retention.ms", "up to 2 of 4 records, in topic inherits\n"),
        ("config set --all-brokers log.retention.bytes=0", "about 8 of 8 records, in topic inherits and 1 more"),
    ] {
        assert_deletes(&cli, line, records);
    }
    cli.line("config set --broker 1 log.retention.ms=1d --yes").expect(0);
    assert_deletes(&cli, "config unset --topic own retention.ms", "up to 2 of 4 records");
    assert!(!cli.line("config set --all-brokers log.retention.ms=1h").expect(0).err.contains("will delete"));
    assert!(
        !cli.line("topic alter own -c cleanup.policy=compact -c retention.ms=1h -y")
            .expect(0)
            .err
            .contains("will delete")
    );
    assert_deletes(&cli, "topic alter own -d cleanup.policy", "up to 4 of 4 records");
}

#[test]
fn a_count_without_permission_is_unknown() {
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let cli = with_old_records(options.set("allow.everyone.if.no.acl.found", true));
    cli.line("acl add --allow-principal User:other --operation Describe --cluster").expect(0);
    assert_deletes(&cli, "topic alter own -c retention.bytes=80", "an unknown number of records in 1 partition (");
    assert_deletes(&cli, "topic alter own -d retention.ms", "an unknown number of records in 2 partitions (");
    assert_deletes(&cli, "topic alter own -c retention.ms=1d", "up to 2 of 4 records");
    cli.line("topic alter own -c retention.bytes=1GiB").expect(2);
}

#[test]
fn a_terminal_confirms_a_shorter_retention() {
    let cli = with_old_records(Options::new());
    let has = |value: &str| cli.line("config get --topic own retention.ms").out.contains(value);
    let out = cli.on_terminal("topic alter own -c retention.ms=1d", "n\n").expect(1).out;
    assert!(out.split_once("[y/N]").unwrap().0.contains("up to 2 of 4") && has(" -1"), "{out}");
    cli.on_terminal("config set --topic own retention.ms=1d", "y\n").expect(0);
    assert!(has("(1d)"));
    for (rest, value) in [("2d", "(2d)"), ("9h --dry-run", "(2d)"), ("8h --yes", "(8h)")] {
        let out = cli.on_terminal(&format!("topic alter own -c retention.ms={rest}"), "").expect(0).out;
        assert!(!out.contains("[y/N]") && has(value), "{rest}: {out}");
    }
    let out = cli.on_terminal("topic alter own -c retention.ms=7h 2>/dev/null", "").expect(2).out;
    assert!(has("(8h)"), "{out}");
}

#[test]
fn a_script_needs_yes_for_a_change_that_deletes_records_or_an_unknown_number() {
    let cli = with_old_records(Options::new());
    let configs =
        || ["--topic own", "--topic inherits", "--broker 1"].map(|of| cli.line(&format!("config get {of}")).out);
    for line in [
        "topic alter own -c retention.ms=1d",
        "config set --topic own retention.bytes=80",
        "config unset --all-brokers log.retention.ms",
        "config set --broker 1 log.retention.ms=7",
        "config set --all-brokers log.cleanup.policy=compact",
        "config set --all-brokers log.cleaner.delete.retention.ms=7",
        "topic alter own -c delete.retention.ms=1",
        "config set --all-brokers log.discarded.retention.ms=7",
    ] {
        let before = configs();
        let error = cli.line(line).expect(2).err;
        assert!(error.contains("pass --yes") && configs() == before, "{line}: {error}");
        cli.line(&format!("{line} --yes")).expect(0);
        assert_ne!(configs(), before, "{line}");
    }
}

#[test]
fn counting_from_timestamps_alone_needs_yes_if_arrival_times_may_keep_records() {
    let cli = with_old_records(Options::new());
    cli.line("topic alter inherits -c retention.arrival.time.enable=false").expect(0);
    cli.line("topic alter own -c retention.ms=1d --yes").expect(0);
    for line in ["topic alter own -c retention", "config set --all-brokers log.retention"] {
        let error = cli.line(&format!("{line}.arrival.time.enable=false")).expect(2).err;
        assert!(error.contains("up to 2 of 4"), "{error}");
    }
}

#[test]
fn ending_a_hold_needs_yes_if_it_keeps_records() {
    let cli = with_old_records(Options::new());
    cli.line("topic alter own -c retention.hold.groups=billing,audit").expect(0);
    cli.line("topic alter own -c retention.hold.groups=billing").expect(0);
    cli.line("topic alter own -c retention.ms=1d --yes").expect(0);
    for change in ["-d retention.hold.groups", "-c retention.hold.max.ms=7"] {
        assert!(cli.line(&format!("topic alter own {change}")).expect(2).err.contains("up to 2 of 4"), "{change}");
    }
    cli.line(&format!("config set --all-brokers log.deletion.hold.until.ms={}", now_ms() + 3_600_000)).expect(0);
    cli.line("config unset --all-brokers log.deletion.hold.until.ms").expect(2);
}

#[test]
fn a_change_that_deletes_nothing_needs_no_flag() {
    let cli = with_old_records(Options::new());
    cli.line("topic create empty").expect(0);
    for line in [
        "topic alter empty -c retention.ms=7",
        "topic alter empty -c cleanup.policy=compact -c delete.retention.ms=7",
        "topic alter own -c retention.ms=3d -c retention.bytes=1MiB",
        "topic alter own -c delete.retention.ms=7 -c retention.hold.max.ms=7",
        "topic alter own -c remote.backup.enable=false -c remote.storage.enable=false",
        "topic alter own -d retention.ms -d cleanup.policy",
        "config set --all-brokers log.retention.ms=3d log.cleaner.delete.retention.ms=7",
        "config set --all-brokers log.discarded.retention.ms=2d",
    ] {
        cli.line(line).expect(0);
    }
}
