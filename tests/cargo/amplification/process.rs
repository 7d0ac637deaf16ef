//! `jackdaw` as a child process with a counting allocator.
//!
//! The child is this test program, which then runs the binary's entry point. Its standard input is a socket, on which it
//! reports its heap for each byte that it receives, and when it ends.

use std::io::{Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, ExitCode};
use std::time::{Duration, Instant};

use jackdaw_test_support::PATIENCE;
use peak_alloc::PeakAlloc;
use rustix::process::{Resource, Rlimit, setrlimit};
use tempfile::NamedTempFile;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

const CHILD_VARIABLE: &str = "AMPLIFICATION_CHILD";
/// A finding must not exhaust the machine.
const MAX_DATA_BYTES: u64 = 2 << 30;

pub(crate) fn is_child() -> bool {
    std::env::var_os(CHILD_VARIABLE).is_some()
}

pub(crate) fn run_jackdaw() -> ExitCode {
    // This fails only if the limit is lower already.
    let _ = setrlimit(Resource::Data, Rlimit { current: Some(MAX_DATA_BYTES), maximum: Some(MAX_DATA_BYTES) });
    let socket = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned().unwrap());
    let mut probes = socket.try_clone().unwrap();
    std::thread::spawn(move || {
        while probes.read_exact(&mut [0]).is_ok() {
            report_heap(&probes);
        }
        std::process::exit(1);
    });
    let code = jackdaw::run();
    report_heap(&socket);
    code
}

fn report_heap(mut socket: &UnixStream) {
    let report = [ALLOCATOR.current_usage(), ALLOCATOR.peak_usage()].map(usize::to_be_bytes);
    ALLOCATOR.reset_peak_usage();
    socket.write_all(report.as_flattened()).unwrap();
}

/// Allocated bytes.
#[derive(Clone, Copy)]
pub(crate) struct Heap {
    pub(crate) current: usize,
    /// Since the previous report.
    pub(crate) peak: usize,
}

/// It is killed when dropped.
pub(crate) struct Process {
    child: Child,
    socket: UnixStream,
    output: NamedTempFile,
}

impl Process {
    pub(crate) fn spawn(arguments: &[String]) -> Process {
        let ((socket, stdin), output) = (UnixStream::pair().unwrap(), NamedTempFile::new().unwrap());
        socket.set_read_timeout(Some(4 * PATIENCE)).unwrap();
        let child = Command::new(std::env::current_exe().unwrap())
            .args(arguments)
            .env(CHILD_VARIABLE, "1")
            // Some buffers exist once for each worker.
            .env("TOKIO_WORKER_THREADS", "2")
            .stdin(OwnedFd::from(stdin))
            .stdout(output.as_file().try_clone().unwrap())
            .stderr(output.as_file().try_clone().unwrap())
            .spawn()
            .unwrap();
        Process { child, socket, output }
    }

    /// Waits until the process has printed `prefix`, and returns the rest of that line.
    pub(crate) fn wait_for_line(&mut self, prefix: &str) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some((line, _)) = self.output().split_once(prefix).and_then(|(_, rest)| rest.split_once('\n')) {
                return line.to_owned();
            }
            let is_running = self.child.try_wait().unwrap().is_none();
            assert!(is_running && Instant::now() < deadline, "no line has {prefix:?}:\n{}", self.last_lines());
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// The heap after the work in the background has ended, however busy the machine is.
    pub(crate) fn heap(&mut self) -> Heap {
        let started = Instant::now();
        // Two scans, because a thread can wake one that the first has passed.
        while (0..2).any(|_| self.is_working()) && started.elapsed() < PATIENCE {
            std::thread::sleep(Duration::from_millis(1) + started.elapsed() / 4);
        }
        self.heap_now()
    }

    pub(crate) fn heap_now(&mut self) -> Heap {
        // If the process has ended, the read reports that.
        let _ = self.socket.write_all(&[0]);
        self.read_heap()
    }

    /// Whether a thread is runnable or waits for a disk.
    fn is_working(&self) -> bool {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.child.id())).into_iter().flatten().flatten();
        threads
            .filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok())
            .any(|stat| stat.split_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'D'])))
    }

    fn read_heap(&mut self) -> Heap {
        let mut report = [[0; size_of::<usize>()]; 2];
        if let Err(error) = self.socket.read_exact(report.as_flattened_mut()) {
            panic!("the process has crashed or hangs ({error}):\n{}", self.last_lines());
        }
        let [current, peak] = report.map(usize::from_be_bytes);
        Heap { current, peak }
    }

    /// Waits for the end of a command, and returns its exit code.
    pub(crate) fn finish(&mut self) -> (Option<i32>, Heap) {
        let heap = self.read_heap();
        (self.child.wait().unwrap().code(), heap)
    }

    pub(crate) fn output(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.output.path()).unwrap()).into_owned()
    }

    pub(crate) fn output_bytes(&self) -> usize {
        self.output.as_file().metadata().unwrap().len() as usize
    }

    pub(crate) fn last_lines(&self) -> String {
        let mut lines: Vec<String> = self.output().lines().rev().take(5).map(|line| format!("{line:.300}")).collect();
        lines.reverse();
        lines.join("\n")
    }

    /// A task's panic does not end its process.
    pub(crate) fn assert_no_panic(&self) {
        if let Some((_, place)) = self.output().split_once("panicked at") {
            panic!("a thread of the child panicked at{place:.400}");
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
