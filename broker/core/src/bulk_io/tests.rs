use super::*;

const MS: Duration = Duration::from_millis(1);
const MIB: u64 = 1 << 20;

/// A device that serves its operations in order.
#[derive(Clone, Copy)]
struct Device {
    latency: Duration,
    bytes_per_second: f64,
    free_at: Duration,
}

impl Device {
    fn new(latency: Duration, megabytes_per_second: f64) -> Device {
        Device { latency, bytes_per_second: megabytes_per_second * 1e6, free_at: Duration::ZERO }
    }

    /// Returns when the operation ends.
    fn submit(&mut self, now: Duration, bytes: u64) -> Duration {
        self.free_at = self.free_at.max(now) + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
        self.free_at.max(now + self.latency)
    }
}

#[derive(Clone, Copy)]
enum Event {
    Commit,
    Synced { began: Duration, ahead: u64 },
    Piece(PieceId, usize),
}

/// Endless bulk work, each with four requests at a time, and a commit 3 ms after the last one.
struct Model {
    device: Device,
    scheduler: Scheduler<usize>,
    works: Vec<(Work, &'static str)>,
    requests: Vec<(PieceId, usize)>,
    events: BTreeMap<(Duration, u64), Event>,
    count: u64,
    now: Duration,
}

/// The 99th percentile of the syncs, and the MB/s of each work.
struct Measured(Duration, Vec<f64>);

impl Model {
    fn new(device: Device, works: &[(Work, &'static str)], has_commits: bool) -> Model {
        let (scheduler, works, now) = (Scheduler::default(), works.to_vec(), Duration::ZERO);
        let mut model =
            Model { device, scheduler, works, requests: Vec::new(), events: BTreeMap::new(), count: 0, now };
        (0..4 * model.works.len()).for_each(|at| model.request(at / 4));
        if has_commits {
            model.schedule(now, Event::Commit);
        }
        model
    }

    fn schedule(&mut self, at: Duration, event: Event) {
        self.count += 1;
        self.events.insert((at, self.count), event);
    }

    fn request(&mut self, at: usize) {
        let (work, topic) = self.works[at];
        self.requests.push((self.scheduler.request(work, topic, u64::MAX, at), at));
    }

    fn run(&mut self, time: Duration) -> Measured {
        let (end, mut syncs, mut bytes) = (self.now + time, Vec::new(), vec![0; self.works.len()]);
        while self.now < end {
            self.scheduler.admit(self.now, drop);
            for (id, at) in std::mem::take(&mut self.requests) {
                match self.scheduler.admitted(id) {
                    Some(piece) => {
                        let ends_at = self.device.submit(self.now, piece.bytes);
                        self.schedule(ends_at, Event::Piece(id, at));
                        bytes[at] += piece.bytes;
                    }
                    None => self.requests.push((id, at)),
                }
            }
            let ((now, _), event) = self.events.pop_first().expect("something is in flight");
            self.now = now;
            match event {
                Event::Commit => {
                    let (ends_at, ahead) = (self.device.submit(now, 4096), self.scheduler.begin_small_sync());
                    self.schedule(ends_at, Event::Synced { began: now, ahead });
                }
                Event::Synced { began, ahead } => {
                    self.scheduler.end_small_sync(now, now - began, ahead, (0, false));
                    syncs.push(now - began);
                    self.schedule(now + 3 * MS, Event::Commit);
                }
                Event::Piece(id, at) => {
                    self.scheduler.end(now, id);
                    self.request(at);
                }
            }
        }
        syncs.sort_unstable();
        let p99 = syncs.get(syncs.len() * 99 / 100).copied().unwrap_or_default();
        Measured(p99, bytes.iter().map(|bytes| *bytes as f64 / 1e6 / time.as_secs_f64()).collect())
    }
}

const IMPORT: (Work, &str) = (Work::Flush, "import");

#[test]
fn small_syncs_stay_fast_and_bulk_io_keeps_the_speed_of_any_device() {
    for (latency, speed) in [(MS, 125.0), (MS, 1_000.0), (MS / 10, 3_000.0), (8 * MS, 150.0)] {
        let mut model = Model::new(Device::new(latency, speed), &[IMPORT], true);
        model.run(5_000 * MS);
        let Measured(p99, rates) = model.run(20_000 * MS);
        assert!(p99 <= latency + 3 * MS, "{p99:?} at {speed} MB/s");
        assert!(rates[0] >= 0.85 * speed, "{rates:?} of {speed} MB/s");
    }
}

#[test]
fn bulk_io_alone_has_the_whole_device_and_delays_the_first_commit_by_ten_milliseconds() {
    for speed in [125.0, 1_000.0] {
        let mut model = Model::new(Device::new(MS, speed), &[IMPORT], false);
        assert!(model.run(5_000 * MS).1[0] >= 0.98 * speed);
        assert!(model.device.submit(model.now, 4096) - model.now <= 11 * MS);
    }
}

#[test]
fn queue_of_a_very_slow_device_stays_within_the_window() {
    let mut model = Model::new(Device::new(MS, 6.0), &[IMPORT], false);
    model.run(10_000 * MS);
    assert!(model.scheduler.in_flight.len() <= 2);
}

#[test]
fn device_that_has_lost_its_speed_while_idle_gets_a_short_queue() {
    for has_commits in [false, true] {
        let mut model = Model::new(Device::new(MS, 1_000.0), &[IMPORT], has_commits);
        model.run(5_000 * MS);
        let (mut scheduler, now) = (model.scheduler, model.now + 200 * MS);
        model.requests.iter().for_each(|(id, _)| scheduler.end(model.now, *id));
        Vec::from_iter(scheduler.in_flight.keys().copied()).into_iter().for_each(|id| scheduler.end(model.now, id));
        if has_commits {
            scheduler.end_small_sync(now, MS, 0, (0, false));
        }
        model = Model { scheduler, now, ..Model::new(Device::new(MS, 0.4), &[], false) };
        model.works.push(IMPORT);
        (0..2).for_each(|_| model.request(0));
        for _ in 0..20 {
            model.run(MS);
            assert!(model.device.free_at - model.now < 700 * MS, "{:?}", model.device.free_at - model.now);
        }
    }
}

#[test]
fn slow_small_operations_are_not_taken_for_a_slow_transfer() {
    let mut meter = Meter::default();
    for (began, ended, bytes, time) in [(0, 500, 1, None), (500, 508, MIB, Some(8 * MS))] {
        meter.begin(began * MS, bytes);
        assert_eq!(meter.stalled_for(ended * MS), (ended - began) * MS);
        assert_eq!(meter.end(ended * MS, bytes), time);
    }
}

#[test]
fn window_shrinks_again_after_a_time_of_high_latency() {
    let mut model = Model::new(Device::new(30 * MS, 125.0), &[IMPORT], true);
    model.run(30_000 * MS);
    model.device.latency = MS;
    model.run(90_000 * MS);
    assert!(model.run(5_000 * MS).0 <= 5 * MS);
}

#[test]
fn classes_share_by_weight_and_topics_equally() {
    let works = [IMPORT, (Work::Flush, "other"), (Work::ConsumerRead, "import"), (Work::Compaction, "table")];
    let Measured(_, rates) = Model::new(Device::new(MS, 140.0), &works, true).run(10_000 * MS);
    let shares = Vec::from_iter(rates.iter().map(|rate| (rate / 20.0).round() as u32));
    assert_eq!(shares, [2, 2, 2, 1], "{rates:?}");
}

#[test]
fn topic_that_was_idle_goes_before_a_backlog() {
    let mut scheduler = Scheduler::default();
    let backlog = Vec::from_iter((0..50).map(|_| scheduler.request(Work::Flush, "import", MIB, "import")));
    scheduler.admit(Duration::ZERO, drop);
    scheduler.request(Work::Flush, "orders", 4096, "orders");
    scheduler.end(MS, backlog[0]);
    let mut woken = Vec::new();
    scheduler.admit(MS, |topic| woken.push(topic));
    assert_eq!(woken, ["orders", "import"]);
}

#[test]
fn piece_that_hangs_leaves_the_window_and_a_cancelled_request_the_queue() {
    let mut scheduler = Scheduler::default();
    let [_, _, cancelled, next] = [(); 4].map(|()| scheduler.request(Work::Flush, "import", MIB, ()));
    scheduler.admit(Duration::ZERO, drop);
    scheduler.end(MS, cancelled);
    let is_admitted = [OVERDUE - MS, OVERDUE].map(|now| {
        scheduler.admit(now, drop);
        scheduler.admitted(next).is_some()
    });
    assert_eq!((is_admitted, scheduler.admitted(cancelled).is_some()), ([false, true], false));
}

#[test]
fn burst_is_two_seconds_of_the_device_within_the_memory() {
    let mut model = Model::new(Device::new(MS, 125.0), &[IMPORT], false);
    assert_eq!(model.scheduler.burst_bytes(1024 * MIB), 1024 * MIB);
    model.run(1_000 * MS);
    assert_eq!([1024, 50].map(|most| model.scheduler.burst_bytes(most * MIB) / MIB), [238, 50]);
}
