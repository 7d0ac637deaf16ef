//! Records the clients' operations, the samples for the timeline, and unexpected errors.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use jackdaw_checker::entry::{Ends, Entry, EntryType, Function, Mark, Micro};

use super::load::Key;
use crate::run::exit::RunError;
use crate::run::report::loss;

/// Complaints that are kept, each once with its count. Who meets the same trouble with each request says it in other words at most
/// so often.
const COMPLAINTS_MAX: usize = 50;

/// One send, as the timeline sees it. Nanoseconds since the run began.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) key: u32,
    pub(crate) began: i64,
    pub(crate) ended: i64,
    pub(crate) acknowledged: bool,
}

struct Writer {
    file: BufWriter<File>,
    last: i64,
    error: Option<String>,
}

/// Where all clients write, each line with a time that is never less than that of the line before.
pub(crate) struct Recorder {
    origin: Instant,
    writer: Mutex<Writer>,
    samples: Mutex<Vec<Sample>>,
    /// When each key last acknowledged a send.
    answered: Mutex<BTreeMap<u32, i64>>,
    next_value: AtomicI64,
    /// What clients met that no fault excuses, and how often.
    complaints: Mutex<BTreeMap<String, u64>>,
    /// Groups that commit what they read, and the keys that they read.
    groups: Mutex<BTreeMap<String, Vec<Key>>>,
    pub(crate) acknowledged: AtomicU64,
    pub(crate) polled: AtomicU64,
}

/// What one process writes.
pub(crate) struct Process<'a> {
    recorder: &'a Recorder,
    number: u32,
    group: Option<String>,
}

impl Recorder {
    pub(crate) fn create(path: &Path) -> Result<Recorder, RunError> {
        let file = File::create(path).map_err(|error| RunError::system(&path.display().to_string(), error))?;
        let writer = Writer { file: BufWriter::with_capacity(1 << 16, file), last: 0, error: None };
        Ok(Recorder {
            origin: Instant::now(),
            writer: Mutex::new(writer),
            samples: Mutex::default(),
            answered: Mutex::default(),
            next_value: AtomicI64::new(1),
            complaints: Mutex::default(),
            groups: Mutex::default(),
            acknowledged: AtomicU64::new(0),
            polled: AtomicU64::new(0),
        })
    }

    /// Nanoseconds since the run began.
    pub(crate) fn now(&self) -> i64 {
        i64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(i64::MAX)
    }

    /// The first of `count` numbers that nobody else sends.
    pub(crate) fn values(&self, count: i64) -> i64 {
        self.next_value.fetch_add(count, Ordering::Relaxed)
    }

    /// Writes a line, and returns its time.
    pub(crate) fn write(&self, mut entry: Entry) -> i64 {
        let mut writer = lock(&self.writer);
        entry.time = self.now().max(writer.last);
        writer.last = entry.time;
        if let Some(ops) = entry.ops.as_ref().filter(|_| entry.kind == Some(EntryType::Ok)) {
            let polled = |op: &Micro| if let Micro::Poll(read) = op { read.values().map(Vec::len).sum() } else { 0 };
            let sent = ops.iter().filter(|op| matches!(op, Micro::Send { .. })).count();
            self.acknowledged.fetch_add(sent as u64, Ordering::Relaxed);
            self.polled.fetch_add(ops.iter().map(polled).sum::<usize>() as u64, Ordering::Relaxed);
        }
        let written = serde_json::to_writer(&mut writer.file, &entry)
            .map_err(std::io::Error::from)
            .and_then(|()| writer.file.write_all(b"\n"));
        if let Err(error) = written {
            writer.error.get_or_insert(error.to_string());
        }
        entry.time
    }

    pub(crate) fn mark(&self, mark: Mark, note: &str) -> i64 {
        let note = Some(note.to_owned()).filter(|note| !note.is_empty());
        self.write(Entry { mark: Some(mark), note, ..Entry::default() })
    }

    pub(crate) fn sample(&self, sample: Sample) {
        if sample.acknowledged {
            lock(&self.answered).insert(sample.key, sample.ended);
        }
        lock(&self.samples).push(sample);
    }

    /// The first of so many keys that acknowledged no send since then.
    pub(crate) fn silent_since(&self, since: i64, keys: u32) -> Option<u32> {
        let answered = lock(&self.answered);
        (0..keys).find(|key| answered.get(key).is_none_or(|last| *last < since))
    }

    pub(crate) fn samples(&self) -> Vec<Sample> {
        std::mem::take(&mut lock(&self.samples))
    }

    /// What must not happen, whatever is broken at the moment.
    pub(crate) fn complain(&self, what: &str) {
        let mut complaints = lock(&self.complaints);
        // Other complaints must not crowd out the one that decides whether data was lost.
        let is_first_loss = loss::is_marked(what) && !complaints.keys().any(|known| loss::is_marked(known));
        if let Some(times) = complaints.get_mut(what) {
            *times += 1;
        } else if complaints.len() < COMPLAINTS_MAX || is_first_loss {
            complaints.insert(what.to_owned(), 1);
        }
    }

    /// All of it, a line each.
    pub(crate) fn complaints(&self) -> Vec<String> {
        let times = |times: u64| if times > 1 { format!(" ({times} times)") } else { String::new() };
        std::mem::take(&mut *lock(&self.complaints)).into_iter().map(|(what, count)| what + &times(count)).collect()
    }

    /// This group reads these keys, and commits.
    pub(crate) fn group(&self, name: &str, keys: &[Key]) {
        lock(&self.groups).entry(name.to_owned()).or_insert_with(|| keys.to_vec());
    }

    pub(crate) fn groups(&self) -> BTreeMap<String, Vec<Key>> {
        lock(&self.groups).clone()
    }

    /// Writes out what is buffered; fails if any line could not be written.
    pub(crate) fn finish(&self) -> Result<(), RunError> {
        let mut writer = lock(&self.writer);
        let flushed = writer.file.flush();
        match writer.error.take() {
            Some(error) => Err(RunError::Broken(format!("cannot write the history: {error}"))),
            None => flushed.map_err(|error| RunError::system("cannot write the history", error)),
        }
    }

    pub(crate) fn process(&self, number: u32, group: Option<&str>) -> Process<'_> {
        Process { recorder: self, number, group: group.map(str::to_owned) }
    }
}

impl Process<'_> {
    /// As [`Recorder::complain`], with the name of this process.
    pub(crate) fn complain(&self, what: &str) {
        self.recorder.complain(&format!("process {}: {what}", self.number));
    }

    fn entry(&self, kind: EntryType, function: Function) -> Entry {
        Entry {
            process: Some(self.number),
            kind: Some(kind),
            function: Some(function),
            group: self.group.clone(),
            ..Entry::default()
        }
    }

    pub(crate) fn invoke(&self, function: Function, ops: Vec<Micro>) -> i64 {
        let ops = Some(ops).filter(|ops| !ops.is_empty());
        self.recorder.write(Entry { ops, ..self.entry(EntryType::Invoke, function) })
    }

    pub(crate) fn ok(&self, function: Function, ops: Vec<Micro>) -> i64 {
        let ops = Some(ops).filter(|ops| !ops.is_empty());
        self.recorder.write(Entry { ops, ..self.entry(EntryType::Ok, function) })
    }

    pub(crate) fn failed(&self, kind: EntryType, function: Function, error: &str) -> i64 {
        let error = Some(error.to_owned());
        self.recorder.write(Entry { error, ..self.entry(kind, function) })
    }

    /// As [`Process::failed`], with what was done until then.
    pub(crate) fn gave_up(&self, kind: EntryType, function: Function, ops: Vec<Micro>, error: &str) -> i64 {
        let error = Some(error.to_owned());
        self.recorder.write(Entry { ops: Some(ops), error, ..self.entry(kind, function) })
    }

    /// What a node said of the ends of its logs, when it was asked.
    pub(crate) fn observed(&self, node: i32, ends: BTreeMap<String, Ends>) {
        let (node, ops) = (Some(node.to_string()), Some(vec![Micro::Ends(ends)]));
        self.recorder.write(Entry { node, ops, ..self.entry(EntryType::Ok, Function::Observe) });
    }

    /// A completed acquisition or acknowledgement at `node`. With an error, its outcome is unknown.
    pub(crate) fn share_step(&self, node: i32, micro: Micro, error: Option<String>) {
        self.invoke(Function::Poll, Vec::new());
        let kind = if error.is_some() { EntryType::Info } else { EntryType::Ok };
        let (node, ops) = (Some(node.to_string()), Some(vec![micro]));
        self.recorder.write(Entry { node, ops, error, ..self.entry(kind, Function::Poll) });
    }

    /// An operation without parts that cannot fail.
    pub(crate) fn crash(&self) {
        self.invoke(Function::Crash, Vec::new());
        self.ok(Function::Crash, Vec::new());
    }

    pub(crate) fn subscribe(&self, keys: &[String]) {
        for kind in [EntryType::Invoke, EntryType::Ok] {
            let keys = Some(keys.to_vec());
            self.recorder.write(Entry { keys, ..self.entry(kind, Function::Subscribe) });
        }
    }

    pub(crate) fn assign(&self, keys: &[String], seek_to_beginning: bool) {
        for kind in [EntryType::Invoke, EntryType::Ok] {
            let keys = Some(keys.to_vec());
            self.recorder.write(Entry { keys, seek_to_beginning, ..self.entry(kind, Function::Assign) });
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
