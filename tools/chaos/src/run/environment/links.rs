//! The state of each directed network link. Both the packet switch and the loopback proxies apply it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The link from one host to another.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Link {
    /// Nothing passes.
    pub(crate) cut: bool,
    /// Share of packets that are lost.
    pub(crate) loss: f64,
    /// Share of packets that come twice.
    pub(crate) doubled: f64,
    /// How late all of them are.
    pub(crate) delay: Duration,
    /// How much later each may be, at random: more than the gap between two reorders them.
    pub(crate) jitter: Duration,
    /// Share of packets whose connection is reset in their place.
    pub(crate) reset: f64,
}

/// The links between all hosts, 0 being that of the clients.
#[derive(Clone)]
pub(crate) struct Links {
    table: Arc<Mutex<Vec<Vec<Link>>>>,
    touched: Arc<AtomicU64>,
}

impl Links {
    pub(crate) fn new(nodes: usize) -> Links {
        let table = vec![vec![Link::default(); nodes + 1]; nodes + 1];
        Links { table: Arc::new(Mutex::new(table)), touched: Arc::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Vec<Link>>> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self, from: usize, to: usize) -> Link {
        self.lock().get(from).and_then(|row| row.get(to)).copied().unwrap_or_default()
    }

    /// Whether no link from or to this host has a fault.
    pub(crate) fn is_intact(&self, host: usize) -> bool {
        let table = self.lock();
        let (from, to) = (table.get(host).into_iter().flatten(), table.iter().filter_map(|row| row.get(host)));
        from.chain(to).all(|link| *link == Link::default())
    }

    /// One packet more was not carried as it should be.
    pub(crate) fn touch(&self) {
        self.touched.fetch_add(1, Ordering::Relaxed);
    }

    /// How many there were.
    pub(crate) fn touched(&self) -> u64 {
        self.touched.load(Ordering::Relaxed)
    }

    /// Changes the link of every pair of different hosts for which `which` says so.
    pub(crate) fn change(&self, which: impl Fn(usize, usize) -> bool, change: impl Fn(&mut Link)) {
        for (from, row) in self.lock().iter_mut().enumerate() {
            for (to, link) in row.iter_mut().enumerate() {
                if from != to && which(from, to) {
                    change(link);
                }
            }
        }
    }

    /// All links as they should be.
    pub(crate) fn heal(&self) {
        self.change(|_, _| true, |link| *link = Link::default());
    }
}
