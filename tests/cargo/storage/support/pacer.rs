//! A pacer with the smallest window, for one thread. It admits two pieces at a time, and counts them.

use std::cell::Cell;
use std::sync::Arc;

use jackdaw_storage::{Pacer, Permit, Work};
use parking_lot::Mutex;

pub(crate) const PIECE: u64 = 64 << 10;
pub(crate) const WINDOW: u64 = 2 * PIECE;
pub(crate) const BURST_BYTES: u64 = 8 << 20;

#[derive(Default)]
pub(crate) struct Permits {
    /// The pieces in flight, and their bytes.
    pub(crate) held: usize,
    pub(crate) held_bytes: u64,
    /// The work and the size of each piece so far.
    pub(crate) admitted: Vec<(Work, u64)>,
    pub(crate) resumes: usize,
}

#[derive(Default)]
pub(crate) struct SmallPacer(pub(crate) Arc<Mutex<Permits>>);

impl SmallPacer {
    pub(crate) fn bytes_of(&self, work: Work) -> u64 {
        self.0.lock().admitted.iter().filter(|piece| piece.0 == work).map(|piece| piece.1).sum()
    }
}

impl Pacer for SmallPacer {
    fn request(&self, work: Work, _: &str, bytes: u64) -> Box<dyn Permit> {
        Box::new(Piece { permits: self.0.clone(), work, bytes: bytes.min(PIECE), is_held: Cell::new(false) })
    }

    fn window(&self) -> u64 {
        WINDOW
    }

    fn burst_bytes(&self) -> u64 {
        BURST_BYTES
    }

    fn resume_writers(&self) {
        self.0.lock().resumes += 1;
    }
}

struct Piece {
    permits: Arc<Mutex<Permits>>,
    work: Work,
    bytes: u64,
    is_held: Cell<bool>,
}

impl Permit for Piece {
    fn is_admitted(&self) -> bool {
        self.is_held.get() || self.permits.lock().held < 2
    }

    fn wait(&self) -> u64 {
        assert!(self.is_admitted(), "a thread waits for a permit while it holds the whole window");
        if !self.is_held.replace(true) {
            let mut permits = self.permits.lock();
            permits.held += 1;
            permits.held_bytes += self.bytes;
            permits.admitted.push((self.work, self.bytes));
        }
        self.bytes
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        if self.is_held.get() {
            let mut permits = self.permits.lock();
            permits.held -= 1;
            permits.held_bytes -= self.bytes;
        }
    }
}
