//! The memory budget for frames larger than a read buffer, shared by all connections.
//!
//! A frame reserves memory as its bytes arrive, never by its declared length. Incomplete frames can therefore exhaust
//! the budget. One of them is then allowed to exceed it, complete, and release its memory, so total use is at most the
//! budget plus one frame.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// One permit is so much; a semaphore counts no further than 32 bits in one go.
const PERMIT_BYTES: usize = 1024;

/// What there is.
#[derive(Clone)]
pub struct RequestBudget {
    within: Arc<Semaphore>,
    beyond: Arc<Semaphore>,
}

impl RequestBudget {
    /// So many bytes for all.
    pub fn new(bytes: usize) -> RequestBudget {
        let permits = bytes.div_ceil(PERMIT_BYTES).min(Semaphore::MAX_PERMITS);
        RequestBudget { within: Arc::new(Semaphore::new(permits)), beyond: Arc::new(Semaphore::new(1)) }
    }

    async fn take(self, permits: u32) -> Option<Taken> {
        // Neither is ever closed.
        tokio::select! {
            biased;
            permit = self.within.acquire_many_owned(permits) => permit.ok().map(Taken::Within),
            permit = self.beyond.acquire_owned() => permit.ok().map(Taken::Beyond),
        }
    }
}

enum Taken {
    Within(OwnedSemaphorePermit),
    /// All that the frame still needs.
    Beyond(OwnedSemaphorePermit),
}

type Waiting = Pin<Box<dyn Future<Output = Option<Taken>> + Send>>;

/// What one connection holds of it; dropping it gives it back.
#[derive(Default)]
pub(crate) struct Share {
    within: Option<OwnedSemaphorePermit>,
    beyond: Option<OwnedSemaphorePermit>,
    waiting: Option<Waiting>,
}

impl Share {
    /// Whether nothing is held, nor asked for.
    pub(crate) fn is_empty(&self) -> bool {
        self.within.is_none() && self.beyond.is_none() && self.waiting.is_none()
    }

    /// Ready once the frame may have `bytes` in all.
    pub(crate) fn poll_cover(&mut self, cx: &mut Context<'_>, budget: &RequestBudget, bytes: usize) -> Poll<()> {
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
            self.waiting = Some(Box::pin(budget.clone().take(missing)));
        }
        if let Some(waiting) = &mut self.waiting {
            match ready!(waiting.as_mut().poll(cx)) {
                Some(Taken::Within(permit)) => self.add(permit),
                Some(Taken::Beyond(permit)) => self.beyond = Some(permit),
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
