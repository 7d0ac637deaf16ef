use super::*;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

const FAST: Sample = syncs(2);
const SLOW: Sample = syncs(200);
const IDLE: Sample = Sample { disk: None, scheduling: ms(1) };

const fn syncs(delay_ms: u64) -> Sample {
    Sample { disk: Some(ms(delay_ms)), scheduling: ms(1) }
}

/// A directory with default settings.
struct Directory {
    detector: Detector,
    now: Duration,
    peers_delay: Duration,
    ejections: usize,
}

impl Directory {
    fn beside(peers_delay_ms: u64) -> Directory {
        let detector = Detector::new(ms(1_200), ms(30_000));
        let mut directory = Directory { detector, now: ms(1_000), peers_delay: ms(peers_delay_ms), ejections: 0 };
        directory.run(IDLE, 200);
        directory
    }

    fn add(&mut self, after: Duration, sample: Sample) {
        let was_degraded = self.is_degraded();
        self.now += after;
        self.detector.add(self.now, sample, Some(Peers { delay: self.peers_delay, received_at: self.now }));
        self.ejections += usize::from(self.is_degraded() && !was_degraded);
    }

    fn run(&mut self, sample: Sample, for_ms: u64) {
        (0..for_ms / 200).for_each(|_| self.add(SAMPLE_INTERVAL, sample));
    }

    /// The time until the verdict changes.
    fn until_change(&mut self, sample: Sample) -> Duration {
        let (began, was_degraded) = (self.now, self.is_degraded());
        while self.is_degraded() == was_degraded {
            assert!(self.now < began + ms(1_000_000), "the verdict never changes");
            self.add(SAMPLE_INTERVAL, sample);
        }
        self.now - began
    }

    fn is_degraded(&self) -> bool {
        self.detector.degraded().is_some()
    }
}

#[test]
fn directory_that_alone_is_slow_is_degraded_after_the_stall_time() {
    let mut directory = Directory::beside(2);
    assert_eq!(directory.until_change(SLOW), ms(1_200));
    assert_eq!(directory.detector.degraded(), Some(Evidence { delay: ms(200), peers_delay: ms(2), is_starved: false }));
}

#[test]
fn equally_slow_brokers_and_small_differences_degrade_nothing() {
    for (own, peers) in [(2_000, 1_000), (200, 60), (50, 0)] {
        let mut directory = Directory::beside(peers);
        directory.run(syncs(own), 60_000);
        assert_eq!(directory.ejections, 0, "{own} ms against {peers} ms");
    }
}

#[test]
fn starved_process_is_degraded_but_not_one_that_was_paused_once() {
    let mut directory = Directory::beside(2);
    directory.add(ms(60_000), Sample { disk: Some(ms(60_000)), scheduling: ms(60_000) });
    directory.run(FAST, 1_000);
    assert_eq!(directory.ejections, 0);
    (0..3).for_each(|_| directory.add(ms(470), Sample { disk: None, scheduling: ms(270) }));
    assert_eq!(directory.detector.degraded().map(|it| it.is_starved), Some(true));
}

#[test]
fn occasional_slow_syncs_neither_degrade_a_directory_nor_keep_it_degraded() {
    let mut directory = Directory::beside(2);
    directory.until_change(SLOW);
    for _ in 0..100 {
        directory.run(FAST, 2_000);
        directory.run(SLOW, 400);
    }
    assert_eq!((directory.ejections, directory.is_degraded()), (1, false));
}

#[test]
fn one_slow_write_a_second_is_enough() {
    let mut directory = Directory::beside(2);
    for _ in 0..10 {
        directory.run(SLOW, 400);
        directory.run(IDLE, 600);
    }
    assert!(directory.is_degraded());
}

#[test]
fn old_or_missing_delay_of_the_others_allows_no_verdict() {
    for peers in [None, Some(Peers { delay: ms(2), received_at: Duration::ZERO })] {
        let mut detector = Detector::new(ms(1_200), ms(30_000));
        (0..100).for_each(|count| detector.add(ms(200 * count), SLOW, peers));
        assert_eq!(detector.degraded(), None);
    }
}

#[test]
fn healthy_period_doubles_with_each_relapse_and_is_reset_by_a_long_one() {
    let mut directory = Directory::beside(2);
    let relapse = |directory: &mut Directory| {
        directory.until_change(SLOW);
        directory.run(SLOW, 400_000);
        directory.until_change(FAST).as_secs()
    };
    assert_eq!([(); 7].map(|()| relapse(&mut directory)), [10, 20, 40, 80, 160, 300, 300]);
    directory.run(FAST, 600_000);
    assert_eq!(relapse(&mut directory), 10);
}

#[test]
fn disk_that_alternates_for_ten_minutes_is_ejected_at_most_five_times() {
    for (slow_s, fast_s) in [2, 5, 30].into_iter().flat_map(|slow| (1..200).map(move |fast| (slow, fast))) {
        let mut directory = Directory::beside(2);
        while directory.now < ms(600_000) {
            directory.run(SLOW, slow_s * 1_000);
            directory.run(FAST, fast_s * 1_000);
        }
        assert!((1..=5).contains(&directory.ejections), "{slow_s} s slow, {fast_s} s fast: {}", directory.ejections);
    }
}

#[test]
fn last_sync_of_an_idle_directory_expires() {
    let mut directory = Directory::beside(2);
    directory.run(SLOW, 200);
    directory.run(IDLE, 9_000);
    assert_eq!(directory.detector.delay(), ms(200));
    directory.run(IDLE, 1_000);
    assert_eq!(directory.detector.delay(), ms(1));
}

#[test]
fn only_a_large_change_of_a_long_delay_is_news() {
    let news = [(1, 40), (40, 70), (40, 90), (400, 300), (400, 2)].map(|(old, new)| is_news(ms(old), ms(new)));
    assert_eq!(news, [false, false, true, false, true]);
}
