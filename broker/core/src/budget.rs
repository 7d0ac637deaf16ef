//! A memory budget that all partitions of a coordinator share.
//!
//! Each partition's state machine has an [`Account`]. It records what it holds unconditionally, so stored state always
//! loads, even above the limit. Only a request that would add to the state calls [`Account::check`] first.
//!
//! A budget has two parts, so that idle state cannot block running applications: three quarters for *stored* state
//! (offsets, transactional ids) and one quarter for *active* state (members, open transactions).
//!
//! In each part, a principal can take only its share (`budget/shares.rs`), and a group only half of what its principal can.
//!
//! Sizes are estimates of heap usage that include the overhead of maps and allocations.

mod shares;

use std::fmt;
use std::ops::{Add, Sub};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

pub use shares::{Claim, Largest, SHARE_FACTOR, Shares};

/// A principal with less than this fraction of a part is not the reason why the part is full.
const SMALL_HOLDER_DIVISOR: usize = 64;
/// The same for a group.
const SMALL_GROUP_DIVISOR: usize = 16;
/// Overdrafts can use what the shares leave free, divided by this.
const OVERDRAFT_DIVISOR: usize = 4;
/// They can use this fraction of the part even if nothing is free.
const MIN_OVERDRAFT_DIVISOR: usize = 256;
/// What overdrafts can add to loaded state that exceeds the limit.
const OVERDRAFT_ABOVE_LIMIT: usize = 16 << 20;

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

    pub(crate) fn saturating_sub(self, other: Usage) -> Usage {
        Usage { stored: self.stored.saturating_sub(other.stored), active: self.active.saturating_sub(other.active) }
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

/// One of the two parts of a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Stored,
    Active,
}

impl Part {
    const ALL: [Part; 2] = [Part::Stored, Part::Active];

    /// The bytes of `usage` in this part.
    pub fn of(self, usage: Usage) -> usize {
        match self {
            Part::Stored => usage.stored,
            Part::Active => usage.active,
        }
    }
}

/// The limit that a request exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Exceeded {
    Capacity,
    PrincipalShare { held: usize },
    GroupShare { held: usize },
}

impl Exceeded {
    fn by_principal(held: usize, needed: usize, used: usize, capacity: usize) -> Exceeded {
        // Only loaded state exceeds the capacity.
        let is_cause = used <= capacity && held + needed >= capacity / SMALL_HOLDER_DIVISOR;
        if is_cause { Exceeded::PrincipalShare { held } } else { Exceeded::Capacity }
    }
}

/// A request needs more memory than its part of a budget has left, or more than its share of the part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverBudget {
    setting: &'static str,
    part: Part,
    exceeded: Exceeded,
    is_retriable: bool,
    needed: usize,
    used: usize,
    capacity: usize,
}

impl OverBudget {
    /// Whether the requester holds too much itself, so that it should not retry. Otherwise others fill the budget, or
    /// loaded state exceeds it.
    pub fn is_over_share(&self) -> bool {
        !self.is_retriable
    }

    /// Makes the error retriable if `condition` holds, whichever limit was exceeded.
    pub(crate) fn retriable_if(self, condition: bool) -> OverBudget {
        OverBudget { is_retriable: self.is_retriable || condition, ..self }
    }

    /// The bytes of `usage` in the part that the request did not fit into.
    pub fn part_of(&self, usage: Usage) -> usize {
        self.part.of(usage)
    }
}

impl fmt::Display for OverBudget {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let OverBudget { setting, needed, used, capacity, .. } = self;
        write!(f, "{needed} more bytes ")?;
        match self.exceeded {
            Exceeded::Capacity => write!(f, "do not fit")?,
            Exceeded::PrincipalShare { held } => write!(f, "exceed the share of the principal, which holds {held}")?,
            Exceeded::GroupShare { held } => write!(f, "exceed the share of the group, which holds {held}")?,
        }
        let part = if self.part == Part::Stored { "stored" } else { "active" };
        write!(f, ": {used} of the {capacity} bytes that {setting} allows for {part} state are in use; ")?;
        write!(f, "{}raise {setting}", if self.is_over_share() { "use less, or " } else { "" })
    }
}

impl std::error::Error for OverBudget {}

/// The limit of one coordinator, and the usage of all its accounts.
#[derive(Debug)]
pub struct Budget {
    setting: &'static str,
    limit: AtomicUsize,
    stored: AtomicUsize,
    active: AtomicUsize,
    /// The active bytes that running applications hold beyond their shares.
    overdrafts: Arc<Shares>,
    /// Indexed by [`Part`].
    shares: [Arc<Shares>; 2],
}

impl Budget {
    /// An unused budget of `limit` bytes. Errors name `setting` as the way to raise it.
    pub fn new(setting: &'static str, limit: usize) -> Arc<Budget> {
        Arc::new(Budget {
            setting,
            limit: limit.into(),
            stored: 0.into(),
            active: 0.into(),
            overdrafts: Arc::default(),
            shares: Default::default(),
        })
    }

    /// Changes the limit. State above a lowered limit stays.
    pub fn set_limit(&self, limit: usize) {
        self.limit.store(limit, Relaxed);
    }

    /// The limit of each part.
    pub fn capacities(&self) -> Usage {
        let limit = self.limit.load(Relaxed);
        Usage { stored: limit - limit / 4, active: limit / 4 }
    }

    /// The usage of all accounts.
    pub fn usage(&self) -> Usage {
        Usage { stored: self.stored.load(Relaxed), active: self.active.load(Relaxed) }
    }

    /// Checks that `growth` fits. A part that does not grow is not checked. Nothing is reserved, so concurrent requests
    /// can exceed the limit by one request for each account.
    pub fn check(&self, growth: Usage) -> Result<(), OverBudget> {
        self.check_parts(growth, |_, needed, used, capacity| (used + needed > capacity).then_some(Exceeded::Capacity))
    }

    /// Checks that `growth` fits into the share of `principal`.
    pub(crate) fn check_share(&self, principal: &str, growth: Usage) -> Result<(), OverBudget> {
        self.check_parts(growth, |part, needed, used, capacity| {
            let shares = &self.shares[part as usize];
            (!shares.allows(principal, needed, used, capacity))
                .then(|| Exceeded::by_principal(shares.held(principal), needed, used, capacity))
        })
    }

    /// Checks that a group which holds `held` may grow: afterwards, its principal must be able to take the group's size again.
    /// So a large group leaves capacity for smaller ones, even of the same principal.
    ///
    /// The share of a principal is fatal only for a new group, because many applications can have the same principal.
    pub(crate) fn check_group(&self, principal: &str, held: Usage, growth: Usage) -> Result<(), OverBudget> {
        let checked = self.check_parts(growth, |part, needed, used, capacity| {
            let (shares, held) = (&self.shares[part as usize], part.of(held));
            // Share state is claimed before a share coordinator records it.
            let (used, size) = (used.max(shares.claimed()), held + needed);
            if shares.allows_leaving(principal, needed, size, used, capacity) {
                return None;
            }
            let (of_principal, free) = (shares.held(principal), capacity.saturating_sub(used + needed + size));
            let is_due_to_load = used > capacity || of_principal + needed + size <= free.saturating_mul(SHARE_FACTOR);
            Some(if is_due_to_load {
                Exceeded::Capacity
            } else if size >= capacity / SMALL_GROUP_DIVISOR {
                Exceeded::GroupShare { held }
            } else {
                Exceeded::by_principal(of_principal, needed, used, capacity)
            })
        });
        let exists = held != Usage::default();
        checked.map_err(|error| error.retriable_if(exists && matches!(error.exceeded, Exceeded::PrincipalShare { .. })))
    }

    /// Checks growth that no principal is known for. Like an overdraft, it may exceed the largest share but not fill the part.
    pub(crate) fn check_unclaimed(&self, growth: Usage) -> Result<(), OverBudget> {
        self.check_parts(growth, |_, needed, used, capacity| {
            let share = shares::largest_share(capacity);
            (used + needed > share + (capacity - share) / OVERDRAFT_DIVISOR).then_some(Exceeded::Capacity)
        })
    }

    /// Whether stored state takes over three quarters of its part.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.usage().stored > self.capacities().stored / 4 * 3
    }

    /// The percentage of the stored part that would be in use with `extra` more bytes.
    pub fn stored_percent(&self, extra: usize) -> usize {
        // Share state is claimed before a share coordinator records it.
        let used = self.usage().stored.max(self.shares[Part::Stored as usize].claimed());
        (used + extra) / (self.capacities().stored / 100).max(1)
    }

    /// Whether so little is stored that `needed` more bytes fit into the share of any group.
    pub(crate) fn fits_any_group(&self, needed: usize) -> bool {
        self.stored.load(Relaxed) + needed <= self.limit.load(Relaxed) / 4
    }

    /// Whether the running applications of `principal` may take `needed` more active bytes beyond their shares. The memory
    /// for overdrafts is divided into shares too.
    pub(crate) fn allows_overdraft(&self, principal: &str, needed: usize) -> bool {
        let (capacity, overdrawn) = (self.capacities().active, self.overdrafts.claimed());
        let limit = match capacity.checked_sub(self.usage().active.saturating_sub(overdrawn)) {
            Some(free) => (free / OVERDRAFT_DIVISOR).max(capacity / MIN_OVERDRAFT_DIVISOR),
            None => OVERDRAFT_ABOVE_LIMIT,
        };
        self.overdrafts.allows(principal, needed, overdrawn, limit)
    }

    /// Counts `bytes`, which an account has recorded, as an overdraft of `principal`.
    pub(crate) fn claim_overdraft(&self, principal: &str, bytes: usize) -> Claim {
        self.overdrafts.claim(principal, bytes)
    }

    /// Calls `exceeds` with the needed bytes, the used bytes and the capacity of each part that grows.
    fn check_parts(
        &self,
        growth: Usage,
        exceeds: impl Fn(Part, usize, usize, usize) -> Option<Exceeded>,
    ) -> Result<(), OverBudget> {
        let (capacities, usage) = (self.capacities(), self.usage());
        for part in Part::ALL {
            let (needed, used, capacity) = (part.of(growth), part.of(usage), part.of(capacities));
            if needed > 0
                && let Some(exceeded) = exceeds(part, needed, used, capacity)
            {
                let is_retriable = exceeded == Exceeded::Capacity;
                return Err(OverBudget { setting: self.setting, part, exceeded, is_retriable, needed, used, capacity });
            }
        }
        Ok(())
    }

    /// Counts `usage`, which an account has recorded, for `principal`.
    pub fn claim(&self, principal: &str, usage: Usage) -> Owner {
        Owner(Part::ALL.map(|part| self.shares[part as usize].claim(principal, part.of(usage))))
    }

    /// Names the principals that hold the most of the part that `error` is about, for a throttled log line.
    pub fn holders(&self, error: &OverBudget) -> String {
        self.holders_of(error.part)
    }

    /// The same for any part.
    pub fn holders_of(&self, part: Part) -> String {
        let shares = &self.shares[part as usize];
        let unclaimed = shares.unclaimed(part.of(self.usage()));
        format!("largest principals in bytes: {}; {unclaimed} bytes have no known principal", shares.largest())
    }

    fn replace(&self, old: Usage, new: Usage) {
        // The addition wraps around, which subtracts when the usage shrinks.
        self.stored.fetch_add(new.stored.wrapping_sub(old.stored), Relaxed);
        self.active.fetch_add(new.active.wrapping_sub(old.active), Relaxed);
    }
}

/// The principal that an entry's usage counts for, until this is dropped.
#[derive(Debug)]
pub struct Owner([Claim; 2]);

impl Owner {
    /// The principal's name.
    pub fn principal(&self) -> &Arc<str> {
        self.0[0].principal()
    }

    /// Records that the entry was loaded with `usage`.
    pub(crate) fn set_loaded(&mut self, usage: Usage) {
        for part in Part::ALL {
            self.0[part as usize].set_loaded(part.of(usage));
        }
    }

    /// Records that the entry now uses `usage`.
    pub fn set(&mut self, usage: Usage) {
        for part in Part::ALL {
            self.0[part as usize].set(part.of(usage));
        }
    }
}

/// The usage of one state machine in a budget. Dropping the account releases it.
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

    pub(crate) fn budget(&self) -> &Budget {
        &self.budget
    }

    /// See [`Budget::check`].
    pub(crate) fn check(&self, growth: Usage) -> Result<(), OverBudget> {
        self.budget().check(growth)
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
        self.next_ms.try_update(Relaxed, Relaxed, |next_ms| (now_ms >= next_ms).then_some(now_ms + 60_000)).is_ok()
    }
}

#[cfg(test)]
mod tests;
