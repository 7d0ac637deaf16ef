use std::sync::atomic::AtomicBool;
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio::sync::mpsc::unbounded_channel;

use super::*;

/// A mock disk with one file and a limited capacity. All writes fail while `broken` is set.
#[derive(Default)]
struct MockDisk {
    file: Arc<Mutex<Vec<u8>>>,
    capacity: Arc<AtomicU64>,
    broken: Arc<AtomicBool>,
    /// The length that the open file can reach, regardless of the capacity.
    reserved: u64,
}

impl Disk for MockDisk {
    fn load(&self, _: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(Some(self.file.lock().clone()))
    }

    fn replace(&self, _: &str, bytes: &[u8]) -> io::Result<()> {
        if bytes.len() as u64 > self.capacity.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        *self.file.lock() = bytes.to_vec();
        Ok(())
    }

    fn append(&self, _: &str, length: u64) -> io::Result<Box<dyn Append>> {
        self.file.lock().truncate(usize::try_from(length).unwrap());
        let (file, capacity, broken) = (self.file.clone(), self.capacity.clone(), self.broken.clone());
        Ok(Box::new(MockDisk { file, capacity, broken, reserved: 0 }))
    }

    fn run(&self, _: Writer) -> io::Result<Option<JoinHandle<()>>> {
        Ok(None)
    }

    fn name(&self) -> String {
        "small".to_owned()
    }
}

impl Append for MockDisk {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.broken.load(Ordering::SeqCst) {
            return Err(io::Error::other("broken"));
        }
        let mut file = self.file.lock();
        let space = usize::try_from(self.capacity.load(Ordering::SeqCst).max(self.reserved))
            .unwrap()
            .saturating_sub(file.len());
        file.extend(bytes.iter().take(space));
        if space < bytes.len() { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn reserve(&mut self, length: u64, more: u64) -> io::Result<()> {
        if length + more > self.capacity.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.reserved = length + more;
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Fixture {
    disk: Arc<MockDisk>,
    state: State,
    results: Sender<io::Result<()>>,
    outcomes: std::sync::mpsc::Receiver<io::Result<()>>,
}

impl Fixture {
    fn with(capacity: u64) -> Fixture {
        let disk = Arc::new(MockDisk::default());
        disk.capacity.store(capacity, Ordering::SeqCst);
        let shared: Arc<dyn Disk> = disk.clone();
        let state = State::new(&shared, "journal", (0, 1), &Arc::default()).unwrap();
        let (results, outcomes) = channel();
        Fixture { disk, state, results, outcomes }
    }

    fn done(&self) -> Done {
        let results = self.results.clone();
        Box::new(move |result| results.send(result).unwrap())
    }

    fn append(&mut self, payload: &[u8]) -> bool {
        let done = self.done();
        self.state.plan(Job::Append { payloads: vec![payload.to_vec()], done });
        self.state.work()
    }

    fn rewrite(&mut self, payload: &[u8]) -> bool {
        let done = self.done();
        self.state.plan(Job::Rewrite { payloads: vec![payload.to_vec()], done });
        self.state.work()
    }

    fn stored(&self) -> Vec<(u64, Vec<u8>)> {
        let bytes = self.disk.file.lock().clone();
        frame::scan(&bytes).unwrap().frames.iter().map(|frame| (frame.sync, frame.payload.to_vec())).collect()
    }
}

#[test]
fn queued_appends_are_written_together_and_synced_once() {
    let fixture = Fixture::with(1 << 20);
    let (jobs, receiver) = unbounded_channel();
    for number in 0..100_u8 {
        jobs.send(Job::Note { payloads: vec![vec![number, 0]] }).unwrap();
        jobs.send(Job::Append { payloads: vec![vec![number, 1]], done: fixture.done() }).unwrap();
    }
    drop(jobs);
    let Fixture { disk, state, results, outcomes } = fixture;
    drop(results);
    Writer { state, jobs: receiver }.run();
    assert_eq!(outcomes.iter().filter(|result| result.is_ok()).count(), 100);
    let bytes = disk.load("journal").unwrap().unwrap();
    let frames = frame::scan(&bytes).unwrap().frames;
    let expected: Vec<Vec<u8>> = (0..100).flat_map(|number| [vec![number, 0], vec![number, 1]]).collect();
    assert_eq!(frames.iter().map(|frame| frame.payload.to_vec()).collect::<Vec<_>>(), expected);
    assert!(frames.iter().all(|frame| frame.sync == 1));
}

#[test]
fn nothing_is_written_after_the_first_failure() {
    let mut fixture = Fixture::with(1 << 20);
    fixture.disk.broken.store(true, Ordering::SeqCst);
    assert!(fixture.append(b"a"));
    assert!(fixture.outcomes.recv().unwrap().is_err());
    // The writer stays failed although the disk works again.
    fixture.disk.broken.store(false, Ordering::SeqCst);
    assert!(fixture.append(b"b"));
    let error = fixture.outcomes.recv().unwrap().unwrap_err().to_string();
    assert!(error.contains("an earlier write failed"), "{error}");
    assert!(fixture.rewrite(b"c"));
    assert!(fixture.outcomes.recv().unwrap().is_err());
    assert_eq!(fixture.stored(), []);
}

#[test]
fn append_to_a_full_disk_waits_for_space_and_leaves_no_partial_frame() {
    let mut fixture = Fixture::with(50);
    let shortage = fixture.state.space.shortage();
    assert!(fixture.append(b"a"));
    fixture.outcomes.recv().unwrap().unwrap();
    for _ in 0..3 {
        assert!(!fixture.append(b"does not fit into what is left"));
        assert!(fixture.outcomes.try_recv().is_err(), "no callback has run yet");
        assert!(shortage.borrow().is_some());
    }
    fixture.disk.capacity.store(1 << 20, Ordering::SeqCst);
    assert!(fixture.append(b"b"));
    assert_eq!(fixture.outcomes.try_iter().filter(Result::is_ok).count(), 4);
    assert!(shortage.borrow().is_none());
    assert_eq!(fixture.stored().len(), 5);
    assert_eq!(fixture.stored().last(), Some(&(2, b"b".to_vec())));
}

#[test]
fn rewrite_on_a_full_disk_leaves_the_journal_unchanged() {
    let mut fixture = Fixture::with(50);
    assert!(fixture.append(b"a"));
    assert!(fixture.rewrite(&[7; 100]));
    assert!(fixture.append(b"b"));
    let outcomes: Vec<bool> = fixture.outcomes.try_iter().map(|outcome| outcome.is_ok()).collect();
    assert_eq!(outcomes, [true, false, true]);
    assert_eq!(fixture.stored(), [(1, b"a".to_vec()), (2, b"b".to_vec())]);
}

#[test]
fn shutdown_does_not_wait_for_disk_space() {
    let mut fixture = Fixture::with(10);
    assert!(!fixture.append(b"a"));
    fixture.state.space.close();
    assert!(fixture.state.work());
    assert!(fixture.outcomes.recv().unwrap().is_err());
    fixture.disk.capacity.store(1 << 20, Ordering::SeqCst);
    assert!(fixture.append(b"b"));
    assert!(fixture.outcomes.recv().unwrap().is_err(), "no append follows a failed one");
}

#[test]
fn corruption_in_a_rewritten_journal_is_not_mistaken_for_a_torn_tail() {
    let mut fixture = Fixture::with(1 << 20);
    assert!(fixture.append(b"a"));
    let done = fixture.done();
    let payloads: Vec<Vec<u8>> = (0..5_u8).map(|number| vec![number]).collect();
    fixture.state.plan(Job::Rewrite { payloads, done });
    assert!(fixture.state.work());
    let whole = fixture.disk.file.lock().clone();
    let last = whole.len() - 21;
    for at in 0..last {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        assert!(frame::scan(&bytes).is_err(), "byte {at}");
    }
    // A frame that is appended after the rewrite is readable too.
    assert!(fixture.append(b"b"));
    assert_eq!(fixture.stored().len(), 6);
}

#[test]
fn appends_continue_in_reserved_space_when_the_disk_fills() {
    for step in [Fixture::append, Fixture::rewrite] {
        let mut fixture = Fixture::with(2 * RESERVE_BYTES);
        assert!(step(&mut fixture, b"before"));
        fixture.disk.capacity.store(0, Ordering::SeqCst);
        assert!((0..1000).all(|_| fixture.append(&[7; 500])));
        assert_eq!(fixture.stored().len(), 1001);
    }
}
