//! Retention by time counts from the later of a record's timestamp and its arrival.

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::log_dirs::{move_to, places};
use jackdaw_test_support::{Client, Options, requests, segments};

use crate::log_dirs::Dirs;
use crate::retention::{a_round, create, segment, start_of, starts_at};

const DAY_MS: i64 = 86_400_000;
const MONTH_HOURS: i64 = 30 * 24;

fn often(options: Options) -> Options {
    options.set("log.retention.check.interval.ms", 10)
}

/// Writes two segments with the timestamps of last month.
fn backfill(client: &mut Client, name: &str, configs: &[(&str, &str)]) {
    create(client, name, configs);
    (0..2).for_each(|_| segment(client, name, MONTH_HOURS));
}

#[test]
fn records_with_old_timestamps_stay_for_the_retention_after_their_arrival() {
    let broker = often(Options::new()).start();
    let client = &mut broker.client();
    backfill(client, "kept", &[]);
    backfill(client, "brief", &[("retention.ms", "200")]);
    starts_at(client, "brief", 20);
    a_round(client);
    assert_eq!(start_of(client, "kept"), 0);
}

#[test]
fn a_topic_or_its_broker_can_count_from_timestamps_alone() {
    let broker = often(Options::new()).set("log.retention.arrival.time.enable", false).start();
    let client = &mut broker.client();
    backfill(client, "overrides", &[("retention.arrival.time.enable", "true")]);
    backfill(client, "inherits", &[]);
    starts_at(client, "inherits", 20);
    a_round(client);
    assert_eq!(start_of(client, "overrides"), 0);
    requests::alter_topic(client, "overrides", &[("retention.arrival.time.enable", "false")]);
    starts_at(client, "overrides", 20);
}

#[test]
fn a_timestamp_after_the_arrival_still_counts() {
    let broker = often(Options::new()).start();
    let client = &mut broker.client();
    create(client, "ahead", &[("retention.ms", "1")]);
    requests::produce(client, "ahead", 0, &Batch::of(["later"]).timestamp(now_ms() + 1_800_000));
    (0..2).for_each(|_| a_round(client));
    assert_eq!(start_of(client, "ahead"), 0);
}

#[test]
fn records_with_one_timestamp_roll_segments_and_expire_while_more_arrive() {
    let broker = often(Options::new()).start();
    let client = &mut broker.client();
    requests::create_topic_with(client, "steady", 1, &[("segment.ms", "20")]);
    broker.wait_for("three segments", || {
        requests::produce(client, "steady", 0, &Batch::of(["same time"]).timestamp(1000));
        segments::files(&broker.data_dir().join("steady-0")).len() >= 3
    });
    requests::alter_topic(client, "steady", &[("retention.ms", "500")]);
    broker.wait_for("the first segment to expire", || {
        requests::produce(client, "steady", 0, &Batch::of(["same time"]).timestamp(1000));
        start_of(client, "steady") > 0
    });
}

#[test]
fn neither_a_restart_nor_a_roll_renews_the_age_of_a_segment() {
    let mut broker = Options::new().start();
    create(&mut broker.client(), "aging", &[]);
    let dir = broker.data_dir().join("aging-0");
    for is_clean in [true, false] {
        let before_ms = now_ms();
        segment(&mut broker.client(), "aging", MONTH_HOURS);
        let mut after_ms = now_ms();
        if is_clean {
            assert!(broker.stop().success());
        } else {
            broker.kill();
            after_ms = now_ms();
        }
        broker.start_again();
        segment(&mut broker.client(), "aging", MONTH_HOURS);
        assert!(broker.stop().success());
        let file = segments::files(&dir).into_iter().nth_back(1).unwrap();
        // The file system's clock is coarse.
        let arrival_ms = segments::arrival_ms(&file);
        assert!((before_ms - 100..=after_ms).contains(&arrival_ms), "{arrival_ms}, not {before_ms} to {after_ms}");
        broker.start_again();
    }
}

#[test]
fn a_move_to_another_directory_keeps_the_arrival_times() {
    let dirs = Dirs::new();
    let mut broker = dirs.start(&["one"]);
    backfill(&mut broker.client(), "moved", &[]);
    assert!(broker.stop().success());
    segments::set_arrival_ms(&segments::files(&dirs.path("one/moved-0"))[0], now_ms() - 2 * DAY_MS);

    let broker = often(dirs.options(&["one", "two"])).start();
    let client = &mut broker.client();
    assert_eq!(move_to(client, "moved", 0, &dirs.path("two")), 0);
    broker.wait_for("the move", || places(client, "moved", 0).into_keys().eq(["two"]));
    requests::alter_topic(client, "moved", &[("retention.ms", &DAY_MS.to_string())]);
    starts_at(client, "moved", 10);
    a_round(client);
    assert_eq!(start_of(client, "moved"), 10);
}
