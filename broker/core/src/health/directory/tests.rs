use super::*;
use crate::health::backoff::Backoffs;
use crate::health::metadata::{MetadataProgress, MetadataState};
use crate::health::node::{ControllerState, Node};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

const IDLE: Sample = Sample {
    disk: None,
    is_overloaded: false,
    scheduling: ms(1),
    have_operations_ended: true,
    have_bulk_operations_ended: true,
};
const FAST: Sample = syncs(2);
const SLOW: Sample = syncs(200);
const BLOCKED: Sample = Sample { have_operations_ended: false, ..IDLE };

const fn syncs(delay_ms: u64) -> Sample {
    Sample { disk: Some(ms(delay_ms)), ..IDLE }
}

/// A broker with one log directory and default settings, and the controller's backoff for it.
struct Broker {
    node: Node,
    settings: Settings,
    backoffs: Backoffs,
    now: Duration,
    peers_delay: Duration,
    can_leave: bool,
    ejections: usize,
}

impl Broker {
    fn beside(peers_delay_ms: u64) -> Broker {
        let (node, backoffs, settings) =
            (Node::default(), Backoffs::default(), Settings::of(&crate::config::testing::config(&[])));
        let (now, peers_delay) = (ms(1_000), ms(peers_delay_ms));
        let mut broker = Broker { node, settings, backoffs, now, peers_delay, can_leave: true, ejections: 0 };
        broker.run(IDLE, 200);
        broker
    }

    fn add(&mut self, after: Duration, sample: Sample) {
        let was_degraded = self.node.has_degraded();
        self.now += after;
        let peers =
            Peers { delay: Some((self.peers_delay, self.now)), verdicts: self.backoffs.verdicts(self.now, (1, 1)) };
        self.node.check_directories(self.now, &[sample], (self.settings, peers), |_| self.can_leave);
        self.backoffs.note_heartbeat(self.now, (1, 1), self.node.has_degraded());
        self.ejections += usize::from(self.node.has_degraded() && !was_degraded);
    }

    fn run(&mut self, sample: Sample, for_ms: u64) {
        (0..for_ms / 200).for_each(|_| self.add(TICK, sample));
    }

    /// The time until the verdict changes.
    fn until_change(&mut self, sample: Sample) -> Duration {
        let (began, was_degraded) = (self.now, self.node.has_degraded());
        while self.node.has_degraded() == was_degraded {
            assert!(self.now < began + ms(1_000_000), "the verdict never changes");
            self.add(TICK, sample);
        }
        self.now - began
    }

    fn directory(&self) -> &Directory {
        &self.node.directories()[0]
    }
}

#[test]
fn directory_that_alone_is_slow_is_degraded_after_the_stall_time_and_later_if_its_delay_is_short() {
    let mut broker = Broker::beside(2);
    assert_eq!(broker.until_change(SLOW), ms(1_200));
    assert_eq!(broker.directory().degraded(), Some(Evidence { delay: ms(200), peers_delay: ms(2), is_starved: false }));
    assert_eq!(Broker::beside(2).until_change(syncs(80)), ms(3_000));
}

#[test]
fn equally_slow_brokers_and_small_differences_degrade_nothing() {
    for (own, peers) in [(2_000, 1_000), (200, 60), (50, 0)] {
        let mut broker = Broker::beside(peers);
        broker.run(syncs(own), 60_000);
        assert_eq!(broker.ejections, 0, "{own} ms against {peers} ms");
    }
}

#[test]
fn burst_that_outruns_the_followers_too_degrades_nothing() {
    let mut broker = Broker::beside(2);
    broker.run(Sample { is_overloaded: true, ..syncs(2_000) }, 60_000);
    assert_eq!(broker.ejections, 0);
}

#[test]
fn delay_that_equal_brokers_have_in_turn_degrades_only_the_first_one_once() {
    let mut brokers = [(); 3].map(|()| Broker::beside(2));
    for tick in 0..3_000 {
        let delays = brokers.each_ref().map(|it| it.node.recent_delay());
        for (index, broker) in brokers.iter_mut().enumerate() {
            broker.peers_delay = delays[(index + 1) % 3].max(delays[(index + 2) % 3]);
            broker.add(TICK, if tick / 50 % 3 == index && tick % 50 < 15 { SLOW } else { FAST });
        }
    }
    assert_eq!(brokers.map(|it| (it.ejections, it.node.has_degraded())), [(1, false), (0, false), (0, false)]);
}

#[test]
fn delay_counts_for_a_minute_only_if_it_has_lasted_a_second() {
    for (slow_ms, remembered) in [(800, ms(2)), (1_000, ms(200))] {
        let mut broker = Broker::beside(2);
        broker.run(SLOW, slow_ms);
        assert_eq!(broker.node.recent_delay(), ms(200));
        broker.run(FAST, 58_000);
        assert_eq!(broker.node.recent_delay(), remembered);
        broker.run(FAST, 2_000);
        assert_eq!(broker.node.recent_delay(), ms(2));
    }
}

#[test]
fn directory_whose_replicas_must_stay_is_neither_degraded_nor_a_reason_to_resign() {
    let mut broker = Broker { can_leave: false, ..Broker::beside(2) };
    broker.run(SLOW, 60_000);
    let controller = ControllerState { can_be_replaced: true, needs_fenced_broker: false };
    assert_eq!((broker.ejections, broker.node.reason_to_resign(controller)), (0, None));
    broker.can_leave = true;
    assert_eq!(broker.until_change(SLOW), TICK);
    assert!(broker.node.reason_to_resign(controller).is_some());
    assert_eq!(broker.node.reason_to_resign(ControllerState::default()), None, "the others need its vote");
}

#[test]
fn starved_process_is_degraded_but_not_one_that_was_paused_once() {
    let mut broker = Broker::beside(2);
    broker.add(ms(60_000), Sample { scheduling: ms(60_000), ..syncs(60_000) });
    broker.run(FAST, 1_000);
    assert_eq!(broker.ejections, 0);
    (0..5).for_each(|_| broker.add(ms(470), Sample { scheduling: ms(270), ..IDLE }));
    assert_eq!(broker.directory().degraded().map(|it| it.is_starved), Some(true));
}

#[test]
fn stalls_that_would_not_degrade_a_directory_do_not_keep_it_degraded() {
    let mut broker = Broker::beside(2);
    broker.until_change(SLOW);
    for _ in 0..100 {
        broker.run(FAST, 7_000);
        broker.run(syncs(900), 1_000);
    }
    assert_eq!((broker.ejections, broker.node.has_degraded()), (1, false));
}

#[test]
fn one_slow_write_a_second_is_enough() {
    let mut broker = Broker::beside(2);
    for _ in 0..10 {
        broker.run(SLOW, 400);
        broker.run(IDLE, 600);
    }
    assert!(broker.node.has_degraded());
}

#[test]
fn old_or_missing_delay_of_the_others_allows_no_verdict() {
    for delay in [None, Some((ms(2), Duration::ZERO))] {
        let Broker { mut node, settings, .. } = Broker::beside(2);
        for tick in 10..100 {
            node.check_directories(TICK * tick, &[SLOW], (settings, Peers { delay, verdicts: 0 }), |_| true);
        }
        assert!(!node.has_degraded());
    }
}

#[test]
fn healthy_period_doubles_with_each_relapse_and_is_reset_by_a_long_one() {
    let mut broker = Broker::beside(2);
    let relapse = |broker: &mut Broker| {
        broker.until_change(SLOW);
        broker.run(SLOW, 400_000);
        broker.until_change(FAST).as_secs()
    };
    assert_eq!([(); 7].map(|()| relapse(&mut broker)), [10, 20, 40, 80, 160, 300, 300]);
    broker.run(FAST, 600_000);
    assert_eq!(relapse(&mut broker), 10);
}

#[test]
fn disabling_the_rule_readmits_at_once() {
    let mut broker = Broker::beside(2);
    broker.until_change(SLOW);
    broker.settings = Settings::of(&crate::config::testing::config(&[("replica.slow.removal.enable", "false")]));
    assert_eq!(broker.until_change(SLOW), TICK);
}

#[test]
fn disk_that_alternates_for_ten_minutes_is_ejected_at_most_five_times() {
    for (slow_s, fast_s) in [2, 5, 30].into_iter().flat_map(|slow| (1..200).map(move |fast| (slow, fast))) {
        let mut broker = Broker::beside(2);
        while broker.now < ms(600_000) {
            broker.run(SLOW, slow_s * 1_000);
            broker.run(FAST, fast_s * 1_000);
        }
        assert!((1..=5).contains(&broker.ejections), "{slow_s} s slow, {fast_s} s fast: {}", broker.ejections);
    }
}

#[test]
fn only_a_large_change_of_a_long_delay_is_news() {
    let mut node = Node::default();
    let news = [40, 70, 90, 400, 300, 2].map(|delay| node.take_news(ms(delay)));
    assert_eq!(news, [false, true, false, true, false, true]);
}

#[test]
fn directory_hangs_after_the_timeout_and_until_later_operations_have_ended_too() {
    let mut broker = Broker::beside(2);
    broker.run(BLOCKED, 29_800);
    assert!(!broker.directory().is_hung());
    let hangs = [BLOCKED, IDLE, BLOCKED, IDLE].map(|sample| {
        broker.add(TICK, sample);
        broker.directory().is_hung()
    });
    assert_eq!(hangs, [true, true, true, false]);
}

#[test]
fn neither_slow_operations_nor_a_paused_process_are_a_hang() {
    let mut broker = Broker::beside(2);
    for _ in 0..10 {
        broker.run(BLOCKED, 29_000);
        assert!(!broker.directory().is_hung());
        broker.add(TICK, IDLE);
    }
    broker.add(ms(9_000_000), BLOCKED);
    assert!(!broker.directory().is_hung());
}

#[test]
fn degraded_broker_doubts_its_metadata_sooner_but_not_at_once() {
    let first_doubt = |sample| {
        let mut broker = Broker::beside(2);
        broker.run(sample, 2_000);
        let mut state_at = |tick| broker.node.check_metadata(TICK * tick, MetadataProgress::default(), Some(1));
        (0..99).find(|tick| state_at(*tick) == MetadataState::InDoubt).map(|tick| TICK * tick)
    };
    assert_eq!([FAST, SLOW].map(first_doubt), [Some(ms(1_600)), Some(ms(600))]);
}
