//! A memory budget that all partitions of a coordinator share.
//!
//! Each partition's state machine has an [`Account`]. It records what it holds unconditionally, so stored state always
//! loads, even above the limit. Only a request that would add to the state calls [`Account::check`] first.
//!
//! A budget has two parts, so that idle state cannot block running applications: three quarters for *stored* state
//! (offsets, transactional ids) and one quarter for *active* state (members, open transactions).
//!
//! Sizes are estimates of heap usage that include the overhead of maps and allocations.

use std::ops::{Add, Sub};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// Estimated bytes in each part of a budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// State that stays until it expires or is deleted.
    pub stored: usize,
    /// State that ends with a session or a transaction.
    pub active: usize,
}

impl Usage {
    /// Stored state only.
    pub fn stored(stored: usize) -> Usage {
        Usage { stored, active: 0 }
    }

    /// Active state only.
    pub fn active(active: usize) -> Usage {
        Usage { stored: 0, active }
    }
}

impl Add for Usage {
    type Output = Usage;

    fn add(self, other: Usage) -> Usage {
        Usage { stored: self.stored + other.stored, active: self.active + other.active }
    }
}

impl Sub for Usage {
    type Output = Usage;

    fn sub(self, other: Usage) -> Usage {
        Usage { stored: self.stored - other.stored, active: self.active - other.active }
    }
}

/// A request needs more memory than its part of a budget has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{needed} more bytes do not fit: {used} of the {capacity} bytes that {setting} allows for {part} state are in use; \
     raise {setting}"
)]
pub struct OverBudget {
    setting: &'static str,
    part: &'static str,
    needed: usize,
    used: usize,
    capacity: usize,
}

/// The limit of one coordinator, and the usage of all its accounts.
#[derive(Debug)]
pub struct Budget {
    setting: &'static str,
    limit: AtomicUsize,
    stored: AtomicUsize,
    active: AtomicUsize,
}

impl Budget {
    /// An unused budget of `limit` bytes. Errors name `setting` as the way to raise it.
    pub fn new(setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget { setting, limit: limit.into(), stored: 0.into(), active: 0.into() })
    }

    /// Changes the limit. State above a lowered limit stays.
    pub fn set_limit(&self, limit: usize) {
        self.limit.store(limit, Relaxed);
    }

    /// The usage of all accounts.
    pub fn usage(&self) -> Usage {
        Usage { stored: self.stored.load(Relaxed), active: self.active.load(Relaxed) }
    }

    /// Checks that `growth` fits. A part that does not grow is not checked. Nothing is reserved, so concurrent requests
    /// can exceed the limit by one request for each account.
    pub fn check(&self, growth: Usage) -> Result<(), OverBudget> {
        let (limit, used) = (self.limit.load(Relaxed), self.usage());
        let check = |part, needed: usize, used: usize, capacity| match needed == 0 || used + needed <= capacity {
            true => Ok(()),
            false => Err(OverBudget { setting: self.setting, part, needed, used, capacity }),
        };
        check("stored", growth.stored, used.stored, limit - limit / 4)?;
        check("active", growth.active, used.active, limit / 4)
    }

    fn replace(&self, old: Usage, new: Usage) {
        // The addition wraps around, which subtracts when the usage shrinks.
        self.stored.fetch_add(new.stored.wrapping_sub(old.stored), Relaxed);
        self.active.fetch_add(new.active.wrapping_sub(old.active), Relaxed);
    }
}

/// The share of one state machine in a budget. Dropping the account releases the share.
#[derive(Debug)]
pub(crate) struct Account {
    budget: Arc<Budget>,
    usage: Usage,
}

/// An account has no limit until it is attached to a budget.
impl Default for Account {
    fn default() -> Account {
        Account { budget: Budget::new("", usize::MAX), usage: Usage::default() }
    }
}

impl Account {
    /// Moves the account and its usage to `budget`.
    pub(crate) fn attach(&mut self, budget: &Arc<Budget>) {
        budget.replace(Usage::default(), self.usage);
        *self = Account { budget: budget.clone(), usage: self.usage };
    }

    /// See [`Budget::check`].
    pub(crate) fn check(&self, growth: Usage) -> Result<(), OverBudget> {
        self.budget.check(growth)
    }

    /// Records that an entry now uses `new`. The entry keeps its previous usage in `charged`.
    pub(crate) fn update(&mut self, charged: &mut Usage, new: Usage) {
        let old = std::mem::replace(charged, new);
        if old != new {
            self.usage = self.usage - old + new;
            self.budget.replace(old, new);
        }
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        self.budget.replace(self.usage, Usage::default());
    }
}

/// Limits a log line to once a minute, because clients retry the requests that a limit rejects.
#[derive(Debug, Default)]
pub struct LogThrottle {
    next_ms: AtomicU64,
}

impl LogThrottle {
    /// A throttle whose first line is due at once.
    pub const fn new() -> LogThrottle {
        LogThrottle { next_ms: AtomicU64::new(0) }
    }

    /// Whether to log the line now. `now_ms` comes from a monotonic clock.
    pub fn is_due(&self, now_ms: u64) -> bool {
        self.next_ms.fetch_update(Relaxed, Relaxed, |next_ms| (now_ms >= next_ms).then_some(now_ms + 60_000)).is_ok()
    }
}

#[cfg(test)]
mod tests;
