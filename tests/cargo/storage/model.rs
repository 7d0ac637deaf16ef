//! A log against plain vectors: random histories of appends (idempotent, transactional, of several leader epochs, buffered),
//! rolls, flushes, syncs by the journal, cuts at both ends, retention, deletion of tiered segments, compaction, full disks, clean and unclean restarts, and power cuts at
//! any moment, which lose what was not synced and tear pages of 512 and 4096 bytes. After the steps the log must hold what
//! the vectors hold; after a power cut, what was flushed, and of the rest a beginning. Slices that readers hold across the
//! steps must keep their bytes.
//!
//! `SEED=17 cargo test --workspace --test storage model::` runs one history again and tells its steps; `MODEL_SEEDS=10000`
//! runs so many, as `tests/run soak` does; `MODEL_FIRST` tells from where on.
//!
//! Planted by hand, each found within 300 histories: a flush that does not sync names, one that does not sync records,
//! an append without room that leaves its producers behind, a compaction that drops some last values, a start that checks
//! no checksums. The bugs that it found in earnest have their tests in `crashes` and `damage`.

/// Notes a step for whoever reads a history that failed.
macro_rules! tell {
    ($model:expr, $($line:tt)*) => {
        if $model.tells {
            let line = format!($($line)*);
            $model.trace.push(line);
        }
    };
}

mod crashes;
mod history;
mod readers;
mod steps;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use history::History;
use jackdaw_storage::{BufferBudget, Log, LogConfig, LogDir};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::faulty::Faulty;
use crate::support::pacer::SmallPacer;
use crate::support::*;

/// Where a history starts to be too long for its time.
const STEPS: usize = 30;
/// Two files of four frames.
const JOURNAL_BYTES: u64 = 40 << 10;

struct Model {
    rng: StdRng,
    config: LogConfig,
    temp: tempfile::TempDir,
    /// Directories used so far: each power cut leaves a new one.
    generation: usize,
    disk: Arc<Faulty>,
    dir: Option<LogDir>,
    log: Arc<Log>,
    history: History,
    /// Slices that slow readers hold, each with a copy of its bytes.
    held: Vec<(bytes::Bytes, Vec<u8>)>,
    start: i64,
    /// The records between `start` and it count as tiered.
    local_start: i64,
    /// Whether local segments are deleted as if they were tiered.
    is_tiered: bool,
    end: i64,
    /// Below it, nothing may be lost.
    durable_end: i64,
    /// Whether appends may be buffered.
    has_buffers: bool,
    /// Whether the directory has the smallest window, and a descriptor for only two rolled segments.
    is_paced: bool,
    /// From it on, the records may be only in the log's buffer.
    deferred_from: Option<i64>,
    /// A crash may bring the start back to here.
    durable_start: i64,
    leader_epoch: i32,
    /// A crash came in the middle of a compaction: the next start may find its work done, in part or in full.
    was_compacting: bool,
    /// Records made so far; also the time, in ms.
    made: i64,
    /// The checkpointer's clock.
    seconds: u64,
    is_restarted: bool,
    /// Whether the steps are noted: only where somebody will read them.
    tells: bool,
    trace: Vec<String>,
}

impl Model {
    fn new(seed: u64, tells: bool) -> Model {
        let mut rng = StdRng::seed_from_u64(seed);
        let compact = rng.random_bool(0.4);
        let config = LogConfig {
            segment_bytes: rng.random_range(300..3000),
            index_interval_bytes: rng.random_range(0..400),
            segment_ms: if rng.random_bool(0.3) { 50 } else { i64::MAX },
            retention_ms: if rng.random_bool(0.5) { rng.random_range(10..300) } else { -1 },
            retention_bytes: if rng.random_bool(0.5) { rng.random_range(500..5000) } else { -1 },
            file_delete_delay_ms: rng.random_range(0..100),
            timestamp_after_max_ms: i64::MAX,
            delete: !compact || rng.random_bool(0.3),
            compact,
            delete_retention_ms: if rng.random_bool(0.5) { 0 } else { 1000 },
            min_cleanable_dirty_ratio: 0.0,
            ..LogConfig::default()
        };
        let temp = fast_temp();
        let root = temp.path().join("0");
        std::fs::create_dir(&root).unwrap();
        let has_buffers = !seed.is_multiple_of(4);
        let disk = disk_at(&root, has_buffers);
        let is_paced = seed % 7 < 3;
        let dir = open_on(&disk, &root, &config, is_paced);
        if seed % 5 < 3 {
            // The log's creation then goes to the journal.
            dir.clear_suspects().and_then(|()| dir.tend_journal()).unwrap();
        }
        let log = create(&dir, &config);
        Model {
            rng,
            config,
            temp,
            generation: 0,
            disk,
            dir: Some(dir),
            log,
            history: History::default(),
            held: Vec::new(),
            start: 0,
            local_start: 0,
            is_tiered: !compact && seed.is_multiple_of(3),
            end: 0,
            durable_end: 0,
            has_buffers,
            is_paced,
            deferred_from: None,
            durable_start: 0,
            leader_epoch: 0,
            was_compacting: false,
            made: 0,
            seconds: 0,
            is_restarted: false,
            tells,
            trace: Vec::new(),
        }
    }

    fn root(&self) -> PathBuf {
        self.temp.path().join(self.generation.to_string())
    }

    fn dir(&self) -> &LogDir {
        self.dir.as_ref().unwrap()
    }

    fn run(&mut self) {
        for _ in 0..STEPS {
            self.step();
            self.step_readers();
            // A wrong state stays wrong for a while: every other look finds it too, in half the time.
            if self.is_restarted || self.rng.random_bool(0.5) {
                self.verify();
            }
            self.is_restarted = false;
        }
        self.restart(true);
        self.verify();
    }
}

/// Only a disk that honors reservations gets deferred appends.
fn disk_at(root: &std::path::Path, has_buffers: bool) -> Arc<Faulty> {
    Arc::new(if has_buffers { Faulty::new(root).with_reservations() } else { Faulty::new(root) })
}

fn open_on(disk: &Arc<Faulty>, root: &std::path::Path, config: &LogConfig, is_paced: bool) -> LogDir {
    let disk = Arc::clone(disk);
    let dir = open_with(root, config, |o| {
        o.recovery_threads = 1;
        o.journal_bytes = JOURNAL_BYTES;
        o.faults = Some(disk);
        o.buffer_budget = Some(BufferBudget::new(1 << 20));
        o.descriptor_budget = if is_paced { 4 } else { o.descriptor_budget };
    });
    if is_paced {
        dir.set_pacer(Arc::new(SmallPacer::default()));
    }
    dir
}

/// Runs one history; `Err` with the panic, and what is known of the model, if it failed.
fn history_of(seed: u64, tells: bool) -> (std::thread::Result<()>, Option<Model>) {
    let mut model = None;
    let run = std::panic::AssertUnwindSafe(|| model.insert(Model::new(seed, tells)).run());
    (std::panic::catch_unwind(run), model)
}

fn run_seed(seed: u64, tells: bool) {
    let (mut result, mut model) = history_of(seed, tells);
    if result.is_err() && !tells {
        (result, model) = history_of(seed, true);
    }
    if let Some(model) = model.filter(|model| model.tells) {
        let steps = model.trace.join("\n  ");
        eprintln!("SEED={seed}: {:?}\n  {steps}\n  at last: {:?}", model.config, model.log);
        if std::env::var_os("KEEP").is_some() {
            eprintln!("kept: {}", model.temp.keep().display());
        }
    }
    if let Err(panic) = result {
        eprintln!("failed: run it again with SEED={seed}");
        std::panic::resume_unwind(panic);
    }
}

#[test]
fn the_log_holds_what_plain_vectors_hold_whatever_happens_to_it() {
    let number = |name: &str| std::env::var(name).ok().map(|v| v.parse::<u64>().unwrap());
    if let Some(seed) = number("SEED") {
        return run_seed(seed, true);
    }
    let seeds = number("MODEL_SEEDS").unwrap_or(500);
    let first = number("MODEL_FIRST").unwrap_or(0);
    let all: Vec<u64> = jackdaw_test_seeds::seeds(seeds).map(|seed| first + seed).collect();
    let next = AtomicUsize::new(0);
    let threads = std::thread::available_parallelism().map_or(2, |n| n.get());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(&seed) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                    run_seed(seed, false);
                }
            });
        }
    });
}
