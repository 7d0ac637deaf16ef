//! Measures the syncs of the metadata log. The quorum's crate has no clock, so the broker wraps its disk.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::latency::Histogram;
use jackdaw_quorum::{Append, Disk, Writer};

/// A disk, or one of its files, whose syncs are recorded.
pub(super) struct Timed<T> {
    pub(super) inner: T,
    pub(super) syncs: Arc<Histogram>,
}

impl Disk for Timed<Arc<dyn Disk>> {
    fn load(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        self.inner.load(name)
    }

    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.inner.replace(name, bytes)
    }

    fn append(&self, name: &str, length: u64) -> io::Result<Box<dyn Append>> {
        Ok(Box::new(Timed { inner: self.inner.append(name, length)?, syncs: self.syncs.clone() }))
    }

    fn run(&self, writer: Writer) -> io::Result<Option<JoinHandle<()>>> {
        self.inner.run(writer)
    }

    fn name(&self) -> String {
        self.inner.name()
    }
}

impl Append for Timed<Box<dyn Append>> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.inner.write(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        let since_start = Clock::new();
        let synced = self.inner.sync();
        self.syncs.record(since_start.monotonic());
        synced
    }

    fn reserve(&mut self, length: u64, more: u64) -> io::Result<()> {
        self.inner.reserve(length, more)
    }
}
