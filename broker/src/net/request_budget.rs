//! The memory budget for frames larger than a read buffer, shared by all connections.
//!
//! A frame reserves memory as its bytes arrive, never by its declared length. Incomplete frames can therefore exhaust
//! the budget. One of them is then allowed to exceed it, complete, and release its memory, so total use is at most the
//! budget plus one frame.
//!
//! One client could hold the whole budget with frames that it never completes. So a frame that finds the budget exhausted may use
//! a reserve, of which each client gets only a part. Frames that are too large for the reserve wait until the stalled connections
//! are closed (`connections.rs`).

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::backlogs::Client;

/// The bytes per semaphore permit. Permits are coarser than bytes because one acquisition is limited to a `u32`.
const PERMIT_BYTES: usize = 1024;
/// The size of the reserve is the budget divided by this. The reserve is in addition to the budget.
const RESERVE_DIVISOR: usize = 16;
/// The number of clients that it takes to exhaust the reserve.
const RESERVE_CLIENTS: usize = 4;

fn permits_for(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(PERMIT_BYTES)).unwrap_or(u32::MAX)
}

struct Reserve {
    total: Arc<Semaphore>,
    permits_per_client: usize,
    clients: Mutex<HashMap<Client, Weak<Semaphore>>>,
}

impl Reserve {
    /// Reserves memory for a whole frame, so that it can complete without more. `None` if the frame exceeds a client's part of
    /// the reserve.
    async fn take(&self, client: Client, permits: u32) -> Option<Grant> {
        if permits as usize > self.permits_per_client {
            return None;
        }
        let of_client = self.part_of(client).acquire_many_owned(permits).await.ok()?;
        let total = self.total.clone().acquire_many_owned(permits).await.ok()?;
        Some(Grant::Beyond([Some(total), Some(of_client)]))
    }

    fn part_of(&self, client: Client) -> Arc<Semaphore> {
        let mut clients = self.clients.lock();
        if let Some(part) = clients.get(&client).and_then(Weak::upgrade) {
            return part;
        }
        if clients.len() == clients.capacity() {
            clients.retain(|_, part| part.strong_count() > 0);
        }
        let part = Arc::new(Semaphore::new(self.permits_per_client));
        clients.insert(client, Arc::downgrade(&part));
        part
    }
}

/// The memory budget that all connections share for large request frames.
#[derive(Clone)]
pub struct RequestBudget {
    within: Arc<Semaphore>,
    beyond: Arc<Semaphore>,
    reserve: Arc<Reserve>,
}

impl RequestBudget {
    /// Creates a budget of `bytes` for all connections together.
    pub fn new(bytes: usize) -> RequestBudget {
        let permits = bytes.div_ceil(PERMIT_BYTES).min(Semaphore::MAX_PERMITS);
        let reserve = Arc::new(Reserve {
            total: Arc::new(Semaphore::new(permits / RESERVE_DIVISOR)),
            permits_per_client: permits / RESERVE_DIVISOR / RESERVE_CLIENTS,
            clients: Mutex::default(),
        });
        RequestBudget { within: Arc::new(Semaphore::new(permits)), beyond: Arc::new(Semaphore::new(1)), reserve }
    }

    async fn take(self, permits: u32, client: Client, frame_bytes: usize) -> Option<Grant> {
        // The semaphores are never closed, so acquiring cannot fail.
        tokio::select! {
            biased;
            permit = self.within.acquire_many_owned(permits) => permit.ok().map(Grant::Within),
            permit = self.beyond.acquire_owned() => permit.ok().map(|permit| Grant::Beyond([Some(permit), None])),
            Some(taken) = self.reserve.take(client, permits_for(frame_bytes)) => Some(taken),
        }
    }
}

enum Grant {
    Within(OwnedSemaphorePermit),
    /// Permits outside the budget, which cover the whole rest of the frame.
    Beyond(Excess),
}

/// Either the single permit to exceed the budget, or the permits of the reserve and of the client's part of the reserve.
type Excess = [Option<OwnedSemaphorePermit>; 2];

type Waiting = Pin<Box<dyn Future<Output = Option<Grant>> + Send>>;

/// The part of the request budget that one connection holds. Dropping it releases the permits.
#[derive(Default)]
pub(crate) struct Share {
    within: Option<OwnedSemaphorePermit>,
    beyond: Option<Excess>,
    waiting: Option<Waiting>,
}

impl Share {
    /// Whether the connection neither holds nor waits for any permits.
    pub(crate) fn is_empty(&self) -> bool {
        self.within.is_none() && self.beyond.is_none() && self.waiting.is_none()
    }

    /// Ready once the frame may use `bytes` of memory in total. If it has to wait, `frame` supplies its client and its full size.
    pub(crate) fn poll_cover(
        &mut self,
        cx: &mut Context<'_>,
        budget: &RequestBudget,
        bytes: usize,
        frame: impl FnOnce() -> (Client, usize),
    ) -> Poll<()> {
        if self.waiting.is_none() {
            let held = self.within.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
            let missing = bytes.div_ceil(PERMIT_BYTES).saturating_sub(held);
            if missing == 0 || self.beyond.is_some() {
                return Poll::Ready(());
            }
            let missing = u32::try_from(missing).unwrap_or(u32::MAX);
            if let Ok(permit) = budget.within.clone().try_acquire_many_owned(missing) {
                self.add(permit);
                return Poll::Ready(());
            }
            let (client, frame_bytes) = frame();
            self.waiting = Some(Box::pin(budget.clone().take(missing, client, frame_bytes)));
        }
        if let Some(waiting) = &mut self.waiting {
            match ready!(waiting.as_mut().poll(cx)) {
                Some(Grant::Within(permit)) => self.add(permit),
                Some(Grant::Beyond(permit)) => self.beyond = Some(permit),
                None => {}
            }
            self.waiting = None;
        }
        Poll::Ready(())
    }

    fn add(&mut self, permit: OwnedSemaphorePermit) {
        match &mut self.within {
            Some(held) => held.merge(permit),
            none => *none = Some(permit),
        }
    }
}

#[cfg(test)]
mod tests;
