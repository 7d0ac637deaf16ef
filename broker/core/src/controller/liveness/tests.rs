#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

const SESSION: Duration = Duration::from_secs(9);

fn at(ms: u64) -> Duration {
    Duration::from_millis(100_000 + ms)
}

/// Two brokers that sent a heartbeat at time 0: broker 1 on connection 10, and broker 2 on connection 20.
fn two_brokers() -> Liveness {
    let mut liveness = Liveness::new(SESSION);
    liveness.begin(at(0), []);
    liveness.heartbeat_received(at(0), 1, 100, Some(10));
    liveness.heartbeat_received(at(0), 2, 200, Some(20));
    liveness
}

/// Ticks as often as the controller does, and returns the first actions that are due, with their time.
fn first_due(liveness: &mut Liveness, from: u64, to: u64) -> Option<(u64, Due)> {
    let mut now = from;
    while now <= to {
        let due = liveness.tick(at(now));
        if due != Due::default() {
            return Some((now, due));
        }
        let wait = liveness.wait(at(now)).as_millis() as u64;
        now += wait.max(1);
    }
    None
}

fn fenced(broker: i32, epoch: i64) -> Due {
    Due { fence: vec![(broker, epoch)], ..Due::default() }
}

fn connect_probe(broker: i32, epoch: i64) -> Due {
    Due { connect_probes: vec![(broker, epoch)], ..Due::default() }
}

fn request_probe(broker: i32, epoch: i64) -> Due {
    Due { request_probes: vec![(broker, epoch)], ..Due::default() }
}

#[test]
fn broker_without_heartbeats_is_fenced_exactly_when_its_session_expires() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(5000), 2, 200, Some(20));
    assert_eq!(first_due(&mut liveness, 0, 20_000), Some((9000, fenced(1, 100))));
    assert_eq!(liveness.presence(at(9000), 1), Presence::Gone);
    assert_eq!(first_due(&mut liveness, 9001, 20_000), Some((14_000, fenced(2, 200))));
    assert_eq!(first_due(&mut liveness, 14_001, 60_000), None);
}

#[test]
fn late_heartbeat_of_an_earlier_broker_epoch_does_not_extend_the_current_session() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(10), 1, 101, Some(11));
    assert!(!liveness.heartbeat_received(at(20), 1, 100, Some(10)));
    liveness.heartbeat_received(at(5000), 2, 200, Some(20));
    assert_eq!(first_due(&mut liveness, 0, 20_000), Some((9010, fenced(1, 101))));
}

#[test]
fn closed_connection_triggers_a_connect_probe_whose_refusal_fences_the_broker() {
    let mut liveness = two_brokers();
    assert!(!liveness.closed(at(10), 99), "a client's connection");
    assert!(liveness.closed(at(10), 10));
    assert_eq!(liveness.presence(at(10), 1), Presence::Disconnected);
    assert_eq!(liveness.wait(at(10)), Duration::ZERO);
    assert_eq!(liveness.tick(at(10)), connect_probe(1, 100));
    assert_eq!(liveness.tick(at(11)), Due::default(), "one connect probe at a time");
    assert_eq!(liveness.connect_probe_ended(at(12), 1, 100, ProbeResult::Refused), fenced(1, 100));
    assert_eq!(liveness.presence(at(12), 1), Presence::Gone);
}

#[test]
fn next_connect_probe_detects_a_listener_that_closes_after_the_connection() {
    let mut liveness = two_brokers();
    liveness.closed(at(10), 10);
    assert_eq!(liveness.tick(at(10)), connect_probe(1, 100));
    assert_eq!(liveness.connect_probe_ended(at(11), 1, 100, ProbeResult::Reached), Due::default());
    assert_eq!(first_due(&mut liveness, 12, 1000), Some((111, connect_probe(1, 100))));
    assert_eq!(liveness.connect_probe_ended(at(112), 1, 100, ProbeResult::Refused), fenced(1, 100));
}

#[test]
fn broker_that_reconnects_stays_and_an_unreachable_one_keeps_its_full_session() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(8000), 2, 200, Some(20));
    liveness.closed(at(10), 10);
    liveness.tick(at(10));
    liveness.heartbeat_received(at(20), 1, 100, Some(11));
    assert_eq!(
        liveness.connect_probe_ended(at(30), 1, 100, ProbeResult::Refused),
        Due::default(),
        "a heartbeat arrived after the probe began"
    );
    assert_eq!(liveness.presence(at(30), 1), Presence::Connected);
    liveness.closed(at(40), 11);
    let mut now = 40;
    loop {
        let (when, due) = first_due(&mut liveness, now, 20_000).unwrap();
        if due == fenced(1, 100) {
            assert_eq!(when, 9020);
            break;
        }
        liveness.connect_probe_ended(at(when), 1, 100, ProbeResult::Unknown);
        now = when;
    }
}

#[test]
fn new_controller_starts_full_sessions_and_probes_brokers_that_do_not_connect() {
    let mut liveness = two_brokers();
    liveness.end();
    assert_eq!(liveness.presence(at(0), 1), Presence::Gone);
    liveness.begin(at(50_000), [(1, 100), (2, 200)]);
    assert_eq!(liveness.presence(at(50_000), 1), Presence::Disconnected);
    liveness.heartbeat_received(at(50_010), 2, 200, Some(3));
    assert_eq!(first_due(&mut liveness, 50_000, 60_000), Some((50_020, connect_probe(1, 100))));
    assert_eq!(liveness.connect_probe_ended(at(50_021), 1, 100, ProbeResult::Refused), fenced(1, 100));
    assert_eq!(first_due(&mut liveness, 50_022, 59_009), None);
    assert_eq!(first_due(&mut liveness, 59_009, 60_000), Some((59_010, fenced(2, 200))));
}

#[test]
fn pause_of_the_controller_fences_no_broker() {
    let mut liveness = two_brokers();
    assert_eq!(liveness.tick(at(30_000)), Due::default());
    assert_eq!(liveness.presence(at(30_000), 1), Presence::Connected);
    liveness.heartbeat_received(at(30_001), 1, 100, Some(10));
    let (when, due) = first_due(&mut liveness, 30_001, 60_000).unwrap();
    assert_eq!(due, fenced(2, 200));
    assert!((38_000..=39_000).contains(&when), "{when}: what was left of its session");
}

#[test]
fn slow_command_fences_no_broker_whose_heartbeats_wait_for_it() {
    let mut liveness = two_brokers();
    for ms in (0..30_000).step_by(1000) {
        liveness.heartbeats_delayed(at(ms), at(500));
        assert_eq!(liveness.tick(at(ms)), Due::default(), "at {ms}");
    }
    // The command has completed, and the brokers still send no heartbeats.
    let (when, due) = first_due(&mut liveness, 30_000, 60_000).unwrap();
    assert_eq!(due.fence, [(1, 100), (2, 200)]);
    assert!((34_000..=38_000).contains(&when), "{when}: what was left of their sessions");
}

#[test]
fn connect_probe_of_an_earlier_broker_epoch_is_ignored() {
    let mut liveness = two_brokers();
    liveness.closed(at(10), 10);
    liveness.tick(at(10));
    liveness.heartbeat_received(at(20), 1, 101, Some(12));
    liveness.closed(at(25), 12);
    assert_eq!(liveness.connect_probe_ended(at(30), 1, 100, ProbeResult::Refused), Due::default());
    liveness.forget(1);
    assert_eq!(liveness.connect_probe_ended(at(31), 1, 101, ProbeResult::Refused), Due::default());
}

#[test]
fn closing_a_replaced_connection_triggers_no_probe() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(5), 1, 100, Some(11));
    assert!(!liveness.closed(at(6), 10));
    assert_eq!(liveness.presence(at(6), 1), Presence::Connected);
}

#[test]
fn suspected_broker_that_fails_its_request_probe_is_fenced_before_its_session_expires() {
    let mut liveness = two_brokers();
    assert!(liveness.report_silent(at(300), 2, &[1]));
    assert_eq!(liveness.tick(at(300)), request_probe(1, 100));
    assert_eq!(liveness.tick(at(301)), Due::default(), "one request probe at a time");
    assert_eq!(
        liveness.request_probe_ended(at(700), 1, 100, ProbeResult::Unknown),
        Due::default(),
        "its lease has not expired yet"
    );
    assert_eq!(liveness.tick(at(701)), request_probe(1, 100));
    assert_eq!(first_due(&mut liveness, 702, 9000), Some((1000, fenced(1, 100))));
    assert_eq!(liveness.presence(at(1000), 1), Presence::Gone);
}

#[test]
fn busy_broker_that_responds_to_request_probes_is_not_fenced() {
    let mut liveness = two_brokers();
    for second in 1..9 {
        assert!(liveness.report_silent(at(second * 1000), 2, &[1]));
        assert_eq!(liveness.tick(at(second * 1000)), request_probe(1, 100));
        assert_eq!(liveness.request_probe_ended(at(second * 1000 + 400), 1, 100, ProbeResult::Reached), Due::default());
        assert_eq!(first_due(&mut liveness, second * 1000 + 400, second * 1000 + 900), None);
    }
}

#[test]
fn failed_request_probe_does_not_fence_a_broker_that_is_no_longer_suspected() {
    let mut liveness = two_brokers();
    liveness.report_silent(at(800), 2, &[1]);
    liveness.tick(at(800));
    assert_eq!(liveness.request_probe_ended(at(900), 1, 100, ProbeResult::Unknown), Due::default());
    assert!(!liveness.report_silent(at(950), 2, &[]));
    assert_eq!(first_due(&mut liveness, 950, 8900), None);
    // The report has expired by the time the probe fails.
    liveness.report_silent(at(1000), 2, &[1]);
    assert_eq!(liveness.request_probe_ended(at(4000), 1, 100, ProbeResult::Unknown), Due::default());
}

#[test]
fn broker_that_sends_but_cannot_receive_gets_no_lease_and_is_fenced() {
    let mut liveness = two_brokers();
    assert!(liveness.heartbeat_received(at(100), 1, 100, Some(10)));
    liveness.report_silent(at(900), 2, &[1]);
    assert_eq!(liveness.tick(at(900)), request_probe(1, 100));
    assert!(!liveness.heartbeat_received(at(1000), 1, 100, Some(10)));
    assert_eq!(liveness.request_probe_ended(at(1300), 1, 100, ProbeResult::Unknown), fenced(1, 100));
}

#[test]
fn previous_controller_gets_a_request_probe_at_once() {
    let mut liveness = Liveness::new(SESSION);
    liveness.begin(at(0), [(1, 100), (2, 200)]);
    liveness.deposed(at(0), 1, Duration::from_secs(1));
    assert_eq!(liveness.tick(at(0)), request_probe(1, 100));
    assert_eq!(
        liveness.request_probe_ended(at(400), 1, 100, ProbeResult::Unknown),
        fenced(1, 100),
        "its lease expired before the election"
    );
}

#[test]
fn broker_in_the_controllers_process_is_never_probed() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(0), 3, 300, None);
    assert!(!liveness.report_silent(at(500), 2, &[3]));
    assert_eq!(liveness.tick(at(500)), Due::default());
}

#[test]
fn a_long_session_does_not_delay_the_report_of_the_controllers_own_follower() {
    let mut liveness = Liveness::new(Duration::from_secs(60));
    liveness.set_unresponsive_timeout(Duration::from_millis(1500));
    liveness.heartbeat_received(at(0), 1, 100, Some(10));
    liveness.heartbeat_received(at(0), 3, 300, None);
    assert!(!liveness.report_silent(at(2_999), 3, &[1]), "its next heartbeat may still arrive");
    assert!(liveness.report_silent(at(3_000), 3, &[1]));
}

#[test]
fn a_controller_that_cannot_connect_to_others_fences_no_broker_that_sends_heartbeats() {
    let mut liveness = two_brokers();
    liveness.heartbeat_received(at(0), 3, 300, None);
    assert!(!liveness.report_silent(at(500), 3, &[1, 2]));
    liveness.heartbeat_received(at(2000), 2, 200, Some(20));
    assert_eq!(first_due(&mut liveness, 500, 3000), None);
    assert!(liveness.report_silent(at(3000), 3, &[1, 2]));
    assert_eq!(liveness.tick(at(3000)), request_probe(1, 100));
}

/// Lets broker 1 fall silent at the time `from`. Returns the milliseconds from its first failed request probe until it
/// is fenced.
fn time_until_fenced(liveness: &mut Liveness, from: u64, epoch: i64) -> u64 {
    liveness.tick(at(from));
    liveness.heartbeat_received(at(from), 1, epoch, Some(10));
    let first = from + 1500;
    let is_fenced = |now: &u64| {
        liveness.heartbeat_received(at(*now), 2, 200, Some(20));
        liveness.report_silent(at(*now), 2, &[1]);
        [liveness.tick(at(*now)), liveness.request_probe_ended(at(*now), 1, epoch, ProbeResult::Unknown)]
            .iter()
            .any(|due| due.fence == [(1, epoch)])
    };
    (first..).step_by(500).find(is_fenced).unwrap() - first
}

#[test]
fn unresponsive_timeout_delays_the_fencing() {
    let mut liveness = two_brokers();
    liveness.set_unresponsive_timeout(Duration::from_secs(4));
    assert_eq!(time_until_fenced(&mut liveness, 0, 100), 2500);
}

#[test]
fn deadline_of_a_wrongly_suspected_broker_doubles_up_to_its_session_until_it_restarts_or_the_backoff_ends() {
    let mut liveness = two_brokers();
    assert_eq!(time_until_fenced(&mut liveness, 0, 100), 0);
    let later = [10_000, 20_000, 30_000, 45_000].map(|from| time_until_fenced(&mut liveness, from, 100));
    assert_eq!(later, [1500, 4500, 7500, 7500]);
    assert_eq!(time_until_fenced(&mut liveness, 700_000, 100), 0);
    assert_eq!(time_until_fenced(&mut liveness, 710_000, 101), 0);
}

#[test]
fn request_probe_that_failed_before_a_pause_of_the_controller_is_repeated() {
    let delays: [fn(&mut Liveness) -> u64; 2] = [
        |liveness| {
            liveness.request_probe_was_late(1, 100);
            1500
        },
        |_| 3000,
    ];
    for delay in delays {
        let mut liveness = two_brokers();
        liveness.report_silent(at(100), 2, &[1]);
        assert_eq!(liveness.tick(at(100)), request_probe(1, 100));
        assert_eq!(liveness.request_probe_ended(at(600), 1, 100, ProbeResult::Unknown), Due::default());
        let now = delay(&mut liveness);
        assert_eq!(liveness.tick(at(now)), request_probe(1, 100));
    }
}

#[test]
fn controller_that_has_just_started_fences_only_a_broker_without_heartbeat_or_response() {
    let mut liveness = Liveness::new(Duration::from_secs(9));
    liveness.begin(at(0), [(1, 100), (2, 200)]);
    liveness.probe_until_first_heartbeat(at(0));
    assert_eq!(liveness.tick(at(0)).request_probes, [(1, 100), (2, 200)]);
    liveness.heartbeat_received(at(100), 2, 200, Some(20));
    for (broker, epoch) in [(1, 100), (2, 200)] {
        liveness.request_probe_ended(at(500), broker, epoch, ProbeResult::Unknown);
    }
    assert_eq!(liveness.tick(at(1200)).fence, [(1, 100)]);
}
