use jackdaw_broker_core::config::testing::config;
use jackdaw_storage::{FileSystem, LogConfig, Operation};
use parking_lot::Condvar;

use super::*;

static INJECTED: Mutex<Vec<(PathBuf, Arc<dyn FileSystem>)>> = Mutex::new(Vec::new());

/// Makes the log directories below `root` use `system` from their next opening on.
pub(crate) fn inject(root: &Path, system: Arc<dyn FileSystem>) {
    INJECTED.lock().push((root.to_owned(), system));
}

pub(super) fn with_injected_faults(path: &Path, mut options: LogDirOptions) -> LogDirOptions {
    options.faults = INJECTED.lock().iter().rfind(|(root, _)| path.starts_with(root)).map(|(_, system)| system.clone());
    options
}

/// Blocks each of three directories at its clean shutdown marker until all have reached it.
#[derive(Default)]
struct Rendezvous {
    arrivals: Mutex<usize>,
    arrived: Condvar,
}

impl FileSystem for Rendezvous {
    fn before(&self, operation: Operation, path: &Path) -> std::io::Result<()> {
        // Startup renames the marker away, and shutdown renames it into place.
        if matches!(operation, Operation::Remove | Operation::Rename)
            && path.to_str().unwrap().contains("cleanshutdown")
        {
            let mut arrivals = self.arrivals.lock();
            *arrivals += 1;
            let all = arrivals.next_multiple_of(3);
            self.arrived.notify_all();
            let waited = self.arrived.wait_while_for(&mut arrivals, |now| *now < all, Duration::from_secs(20));
            assert!(!waited.timed_out(), "{operation:?} of {} ran alone", path.display());
        }
        Ok(())
    }
}

fn open(config: &Config, clock: &Arc<Clock>) -> Result<Opened, DirsError> {
    super::open(config, clock, &Supervisor::new(clock.clone()))
}

#[test]
fn log_directories_are_opened_and_closed_in_parallel() {
    let (root, clock) = (tempfile::tempdir().unwrap(), Arc::new(Clock::new()));
    let config = config(&[("log.dirs", format!("{0}/c,{0}/a,{0}/b", root.path().display()).as_str())]);
    close(&open(&config, &clock).unwrap().dir_handles);
    let rendezvous = Arc::new(Rendezvous::default());
    inject(root.path(), rendezvous.clone());
    let Opened { dir_handles, cluster_id, .. } = open(&config, &clock).unwrap();
    assert_eq!(*rendezvous.arrivals.lock(), 3);
    assert_eq!(dir_handles.iter().map(|handle| handle.dir().path()).collect::<Vec<_>>(), config.log_dirs);
    assert!(dir_handles.iter().all(|handle| handle.dir().cluster_id() == cluster_id));
    close(&dir_handles);
    assert_eq!(*rendezvous.arrivals.lock(), 6);
}

#[test]
fn a_wrong_node_id_is_not_written_into_a_fresh_directory() {
    let root = tempfile::tempdir().unwrap();
    let config = config(&[("log.dirs", format!("{0}/fresh,{0}/used", root.path().display()).as_str())]);
    let other_node = LogDirOptions::new(config.node_id + 1);
    drop(LogDir::open(&root.path().join("used"), other_node, &|_| LogConfig::default(), &|_| {}).unwrap());
    assert!(matches!(open(&config, &Arc::new(Clock::new())), Err(DirsError::Open(OpenError::OtherNode { .. }))));
    assert!(!root.path().join("fresh").exists());
}

#[test]
fn so_many_logs_of_a_directory_are_opened_at_once_as_is_set() {
    for (set, threads) in [("1", 1), ("7", 7)] {
        let config = config(&[("num.recovery.threads.per.data.dir", set)]);
        assert_eq!(options(&config).recovery_threads, threads);
    }
    assert_eq!(options(&config(&[])).recovery_threads, 16);
}

#[test]
fn the_log_directories_share_half_of_the_open_file_limit() {
    let budget = |log_dirs| options(&config(&[("log.dirs", log_dirs)])).descriptor_budget;
    assert_eq!((budget("/a"), budget("/a,/b")), (open_files_max() / 2, open_files_max() / 4));
}

#[test]
fn the_files_of_a_journal_are_no_larger_than_is_set() {
    for (set, size) in [("0", 0), ("100000", 98_304)] {
        let (temp, config) = (tempfile::tempdir().unwrap(), config(&[("log.journal.max.bytes", set)]));
        let dir = open_one(temp.path(), options(&config), &config, &Arc::new(Clock::new())).unwrap();
        dir.tend_journal().unwrap();
        let len = |name| temp.path().join(name).metadata().map_or(0, |file| file.len());
        assert_eq!(len("journal-a") + len("journal-b"), size);
    }
}

#[test]
fn a_directory_that_stopped_cleanly_did_so_too_after_a_start_that_another_one_refused() {
    let root = tempfile::tempdir().unwrap();
    let log_dirs = format!("{0}/ours,{0}/of-another-cluster", root.path().display());
    let config = config(&[("log.dirs", log_dirs.as_str())]);
    let open_alone = |name: &str| {
        let (path, options) = (root.path().join(name), LogDirOptions::new(config.node_id));
        LogDir::open(&path, options, &|_| LogConfig::default(), &|_| {}).unwrap()
    };
    let ours = open_alone("ours");
    ours.set_broker_epoch(7);
    ours.close().unwrap();
    drop((ours, open_alone("of-another-cluster")));
    let refused = open(&config, &Arc::new(Clock::new()));
    assert!(matches!(refused, Err(DirsError::Open(OpenError::OtherCluster { .. }))));
    assert_eq!(open_alone("ours").previous_broker_epoch(), 7);
}

#[test]
fn what_is_left_is_told_from_the_pace_so_far() {
    assert_eq!(seconds_left(Duration::from_secs(10), 250, 1000), 30);
    assert_eq!(seconds_left(Duration::from_secs(10), 1001, 1000), 0);
    assert_eq!((share(250, 1000), share(0, 0), share(1001, 1000)), (25, 100, 100));
}
