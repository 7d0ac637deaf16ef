use std::collections::VecDeque;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::*;

const MS: Duration = Duration::from_millis(1);
const MIB: u64 = 1 << 20;

/// A device like those of `benches/shared/cloud_disk.c`. It transfers bytes in order, and its latency does not depend on its load.
#[derive(Clone)]
struct Device {
    /// The median of a log-normal distribution, and the standard deviation of its logarithm.
    latency: Duration,
    spread: f64,
    bytes_per_second: f64,
    free_at: Duration,
    random: SmallRng,
}

impl Device {
    fn new(latency: Duration, megabytes_per_second: f64) -> Device {
        let bytes_per_second = megabytes_per_second * 1e6;
        Device { latency, spread: 0.0, bytes_per_second, free_at: Duration::ZERO, random: SmallRng::seed_from_u64(1) }
    }

    fn uneven(self, spread: f64) -> Device {
        Device { spread, ..self }
    }

    /// Returns when the last operation ends.
    fn submit(&mut self, now: Duration, bytes: u64) -> Duration {
        self.free_at = self.free_at.max(now) + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second);
        let latency = (0..bytes.div_ceil(OPERATION_BYTES)).map(|_| self.draw_latency()).max().unwrap();
        self.free_at.max(now + latency)
    }

    fn draw_latency(&mut self) -> Duration {
        let radius = (-2.0 * (1.0 - self.random.random::<f64>()).ln()).sqrt();
        let normal = radius * (std::f64::consts::TAU * self.random.random::<f64>()).cos();
        self.latency.mul_f64((self.spread * normal).exp())
    }
}

/// The disks of `benches/pacing`, and others that are faster, slower and more uneven.
fn devices() -> [Device; 10] {
    [
        Device::new(MS, 125.0),
        Device::new(MS, 125.0).uneven(0.7),
        Device::new(MS * 6 / 10, 1_000.0).uneven(0.5),
        Device::new(MS / 20, 2_000.0).uneven(0.5),
        Device::new(4 * MS, 500.0).uneven(0.8),
        Device::new(6 * MS, 65.0).uneven(0.5),
        Device::new(MS / 10, 7_000.0),
        Device::new(6 * MS, 150.0).uneven(1.0),
        Device::new(16 * MS, 300.0),
        Device::new(80 * MS, 100.0).uneven(0.3),
    ]
}

#[derive(Clone, Copy)]
enum Event {
    Commit,
    /// The end of a commit that began at that time.
    Synced(Duration),
    /// A journal's next frame, whose heavy topics fill the window.
    LargeFrame,
    LargeFrameSynced {
        began: Duration,
        size: u64,
    },
    /// The end of the oldest piece of the work at this index.
    Piece(usize),
}

/// Endless bulk work, and a commit 3 ms after the last one. Like a thread that writes back, each work has one request waiting,
/// and waits for its pieces in order.
struct Model {
    device: Device,
    scheduler: Scheduler<usize>,
    works: Vec<Worker>,
    events: BTreeMap<(Duration, u64), Event>,
    count: u64,
    now: Duration,
}

struct Worker {
    work: Work,
    topic: &'static str,
    waiting: Option<PieceId>,
    in_flight: VecDeque<PieceId>,
    last_ends_at: Duration,
}

/// The 99th percentile of the syncs, and the MB/s of each work.
struct Measured(Duration, Vec<f64>);

impl Model {
    fn new(device: Device, works: &[(Work, &'static str)], has_commits: bool) -> Model {
        let now = Duration::ZERO;
        let worker =
            |&(work, topic)| Worker { work, topic, waiting: None, in_flight: VecDeque::new(), last_ends_at: now };
        let works = works.iter().map(worker).collect();
        let mut model =
            Model { device, scheduler: Scheduler::new(true), works, events: BTreeMap::new(), count: 0, now };
        if has_commits {
            model.schedule(now, Event::Commit);
        }
        model
    }

    fn schedule(&mut self, at: Duration, event: Event) {
        self.count += 1;
        self.events.insert((at, self.count), event);
    }

    /// Submits the pieces of one work that are admitted, and returns their bytes.
    fn submit(&mut self, at: usize) -> u64 {
        let mut bytes = 0;
        loop {
            let worker = &mut self.works[at];
            let request = || self.scheduler.request(worker.work, worker.topic, u64::MAX, at);
            let id = *worker.waiting.get_or_insert_with(request);
            self.scheduler.admit(self.now, drop);
            let Some(piece) = self.scheduler.admitted(id) else { return bytes };
            worker.in_flight.extend(worker.waiting.take());
            let ends_at = worker.last_ends_at.max(self.device.submit(self.now, piece.bytes));
            worker.last_ends_at = ends_at;
            self.schedule(ends_at, Event::Piece(at));
            bytes += piece.bytes;
        }
    }

    fn run(&mut self, time: Duration) -> Measured {
        let (end, mut syncs, mut bytes) = (self.now + time, Vec::new(), vec![0; self.works.len()]);
        while self.now < end {
            self.scheduler.admit(self.now, drop);
            (0..self.works.len()).for_each(|at| bytes[at] += self.submit(at));
            let Some(((now, _), event)) = self.events.pop_first() else { continue };
            self.now = now;
            match event {
                Event::Commit => {
                    let ends_at = self.device.submit(now, 4096);
                    self.schedule(ends_at, Event::Synced(now));
                }
                Event::Synced(began) => {
                    self.scheduler.note_frame(now, began, 0);
                    syncs.push(now - began);
                    self.schedule(now + 3 * MS, Event::Commit);
                }
                Event::LargeFrame => {
                    let size = self.scheduler.window(now) + 20_000;
                    let ends_at = self.device.submit(now, size);
                    self.schedule(ends_at, Event::LargeFrameSynced { began: now, size });
                }
                Event::LargeFrameSynced { began, size } => {
                    self.scheduler.note_frame(now, began, size);
                    syncs.push(now - began);
                    self.schedule(now, Event::LargeFrame);
                }
                Event::Piece(at) => self.scheduler.end(now, self.works[at].in_flight.pop_front().unwrap()),
            }
        }
        syncs.sort_unstable();
        let p99 = syncs.get(syncs.len() * 99 / 100).copied().unwrap_or_default();
        Measured(p99, bytes.iter().map(|bytes| *bytes as f64 / 1e6 / time.as_secs_f64()).collect())
    }
}

const IMPORT: (Work, &str) = (Work::Flush, "import");

#[test]
fn bulk_io_gets_the_speed_of_any_device_and_small_syncs_stay_fast() {
    for (device, has_commits) in devices().into_iter().flat_map(|it| [(it.clone(), true), (it, false)]) {
        let speed = device.bytes_per_second / 1e6;
        let case = format!("{:?} and {speed} MB/s, spread {}, commits {has_commits}", device.latency, device.spread);
        let Measured(usual, _) = Model::new(device.clone(), &[], true).run(60_000 * MS);
        let mut model = Model::new(device.clone(), &[IMPORT; 3], has_commits);
        model.run(5_000 * MS);
        let Measured(p99, rates) = model.run(20_000 * MS);
        // With a p99 above 50 ms, one late operation keeps much of the window unused.
        let least = if usual > 50 * MS { 0.6 } else { 0.8 };
        assert!(rates.iter().sum::<f64>() >= least * speed, "{rates:?} MB/s with {case}");
        assert!(p99 <= 3 * usual + 3 * MS, "{p99:?} instead of {usual:?} with {case}");
    }
}

#[test]
fn large_frames_open_the_window_and_do_not_pass_for_latency() {
    for works in [&[][..], &[IMPORT]] {
        let mut model = Model::new(Device::new(MS, 500.0), works, false);
        model.schedule(model.now, Event::LargeFrame);
        model.run(10_000 * MS);
        let Measured(p99, _) = model.run(5_000 * MS);
        assert!((2 * MS..15 * MS).contains(&p99), "{p99:?}");
    }
}

#[test]
fn pages_that_the_kernel_has_already_written_do_not_open_the_window() {
    let mut model = Model::new(Device::new(MS, 125.0), &[IMPORT], true);
    model.run(1_100 * MS);
    model.scheduler.window.note_transfer(model.now, model.now, 1_000 * MIB, true);
    assert!(model.run(200 * MS).0 <= 6 * MS);
}

#[test]
fn long_run_of_pages_that_were_already_written_does_not_open_the_window() {
    let mut model = Model::new(Device::new(MS, 125.0), &[IMPORT], false);
    model.run(1_050 * MS);
    let device = std::mem::replace(&mut model.device, Device::new(MS / 200, 50_000.0));
    model.run(10 * MS);
    model.device = device;
    model.run(10 * MS);
    assert!(model.device.free_at - model.now < 10 * MS);
}

#[test]
fn window_that_is_too_large_to_fill_shrinks() {
    let mut model = Model::new(Device::new(MS, 125.0), &[IMPORT], false);
    model.run(1_050 * MS);
    let Model { mut scheduler, mut device, mut now, works, .. } = model;
    works[0].in_flight.iter().chain(&works[0].waiting).for_each(|id| scheduler.end_unused(now, *id));
    for _ in 0..3 {
        now += 5 * MS;
        scheduler.window.note_transfer(now, now - 5 * MS, 100 * MIB, true);
    }
    assert!(scheduler.window(now) > 30 * MIB);
    let pieces = [(); 8].map(|()| scheduler.request(Work::Flush, "import", MIB, 0));
    scheduler.admit(now, drop);
    for id in pieces {
        scheduler.end(device.submit(now, MIB), id);
    }
    assert!(scheduler.window(device.free_at) < MIB);
}

#[test]
fn unused_pieces_do_not_pass_for_a_fast_device() {
    let mut scheduler = Scheduler::new(true);
    for now in (1..100).map(|step| step * MS) {
        let id = scheduler.request(Work::Flush, "import", MIB, ());
        scheduler.admit(now, drop);
        scheduler.end_unused(now + MS / 10, id);
    }
    assert_eq!(scheduler.window(100 * MS), 128 << 10);
}

#[test]
fn queue_of_a_very_slow_device_stays_short() {
    let mut model = Model::new(Device::new(MS, 6.0), &[IMPORT], false);
    model.run(10_000 * MS);
    assert!(model.device.free_at - model.now < 60 * MS);
}

#[test]
fn device_that_has_lost_its_speed_while_idle_gets_a_short_queue() {
    let mut model = Model::new(Device::new(MS, 1_000.0), &[IMPORT], true);
    model.run(5_000 * MS);
    let Worker { waiting, in_flight, .. } = model.works.remove(0);
    waiting.into_iter().chain(in_flight).for_each(|id| model.scheduler.end(model.now, id));
    let now = model.now + 200 * MS;
    model = Model { scheduler: model.scheduler, now, ..Model::new(Device::new(MS, 1.0), &[IMPORT], false) };
    for _ in 0..20 {
        model.run(MS);
        assert!(model.device.free_at - model.now < 300 * MS, "{:?}", model.device.free_at - model.now);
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
    model.run(4_500 * MS);
    assert!(model.run(5_000 * MS).0 <= 6 * MS);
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
    let mut scheduler = Scheduler::new(true);
    let backlog = Vec::from_iter((0..50).map(|_| scheduler.request(Work::Flush, "import", MIB, "import")));
    scheduler.admit(Duration::ZERO, drop);
    scheduler.request(Work::Flush, "orders", 4096, "orders");
    scheduler.end(MS, backlog[0]);
    let mut woken = Vec::new();
    scheduler.admit(MS, |topic| woken.push(topic));
    assert_eq!(woken, ["orders"]);
}

#[test]
fn piece_that_hangs_leaves_the_window_and_a_cancelled_request_the_queue() {
    let mut scheduler = Scheduler::new(true);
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
