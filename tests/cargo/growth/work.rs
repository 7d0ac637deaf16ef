//! Counts the work of processes: the kernel counts their IO, and `counters.c` the rest.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{array, fs};

use jackdaw_test_support::broker::repository;
use jackdaw_test_support::{Cluster, PATIENCE};

/// Each counter, with the amount that heartbeats and timers may add to a step.
pub(crate) const COUNTERS: [(&str, u64); 7] = [
    ("allocations", 2_000),
    ("allocated bytes", 2_000_000),
    ("comparisons", 5_000),
    ("read bytes", 50_000),
    ("written bytes", 50_000),
    ("reads", 200),
    ("writes", 200),
];
/// The first counters are those of `counters.c`, and the others the first lines of `/proc/PID/io`.
const PRELOADED: usize = 3;

/// A value for each of the [`COUNTERS`].
pub(crate) type Work = [u64; COUNTERS.len()];

pub(crate) struct Meter {
    file: PathBuf,
    /// The last reading of each process, which outlives it.
    io: HashMap<u32, Vec<u64>>,
}

impl Meter {
    /// Must precede the startup of the nodes.
    pub(crate) fn attach(cluster: &mut Cluster, dir: &Path) -> Meter {
        let (file, library) = (dir.join("counters"), dir.join("counters.so"));
        let source = repository().join("tests/cargo/growth/counters.c");
        let options = ["-O2", "-fno-builtin", "-shared", "-fPIC", "-o"];
        assert!(Command::new("cc").args(options).arg(&library).arg(source).status().unwrap().success());
        fs::write(&file, [0; PRELOADED * 8]).unwrap();
        cluster.environment("LD_PRELOAD", library.to_str().unwrap());
        cluster.environment("GROWTH_COUNTERS", file.to_str().unwrap());
        Meter { file, io: HashMap::new() }
    }

    /// All work so far, once these processes are idle.
    #[expect(clippy::host_endian_bytes, reason = "the file is the memory of processes on this machine")]
    pub(crate) fn read(&mut self, pids: &[u32]) -> Work {
        let deadline = Instant::now() + PATIENCE;
        // Two scans, because a thread can wake one that the first has passed.
        while pids.iter().chain(pids).any(|pid| is_working(*pid)) {
            assert!(Instant::now() < deadline, "the nodes do not become idle");
            std::thread::sleep(Duration::from_millis(5));
        }
        for pid in pids {
            let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap();
            self.io.insert(*pid, io.split_whitespace().filter_map(|word| word.parse().ok()).collect());
        }
        let bytes = fs::read(&self.file).unwrap();
        assert!(bytes.iter().any(|byte| *byte != 0), "nothing is counted: JACKDAW_BIN must be linked dynamically");
        array::from_fn(|at| match at.checked_sub(PRELOADED) {
            None => u64::from_ne_bytes(bytes.as_chunks().0[at]),
            Some(line) => self.io.values().map(|io| io[line]).sum(),
        })
    }
}

/// Whether a thread is runnable or waits for a disk.
fn is_working(pid: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    threads
        .filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok())
        .any(|stat| stat.split_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'D'])))
}
