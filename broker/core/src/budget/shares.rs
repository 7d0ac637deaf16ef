//! How much of a limit each principal holds, and how much more it may take.
//!
//! A principal may hold [`SHARE_FACTOR`] times what remains free. So a cluster with one principal can use eight ninths of
//! a limit, and each principal leaves something for the next.
//!
//! The log does not store principals, so loaded state is *unclaimed* until a client uses it. It counts against every
//! principal, or each restart would give its creator a new share. So that it does not block the others, any principal may
//! add the free amount divided by [`MINIMUM_DIVISOR`] to its own loaded state.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// A principal may hold this multiple of what remains free.
pub const SHARE_FACTOR: usize = 8;
const MINIMUM_DIVISOR: usize = 16;
/// The number of names in a [`Largest`], and the bytes that it shows of each.
const LISTED_NAMES: usize = 3;
const LISTED_NAME_BYTES: usize = 100;

/// The most that one principal can hold of `capacity`.
pub(super) fn largest_share(capacity: usize) -> usize {
    capacity - capacity / (SHARE_FACTOR + 1)
}

/// The amounts that principals hold of one limit, in any unit. The owner of the limit keeps the total.
#[derive(Debug, Default)]
pub struct Shares {
    /// A [`Holder`] must not be dropped under this lock.
    holders: Mutex<HashMap<Arc<str>, Weak<Holder>>>,
    claimed: AtomicUsize,
}

/// A principal that has claims.
#[derive(Debug)]
struct Holder {
    shares: Arc<Shares>,
    principal: Arc<str>,
    held: AtomicUsize,
    /// What its claims amounted to when they were loaded.
    loaded: AtomicUsize,
}

impl Drop for Holder {
    fn drop(&mut self) {
        let mut holders = self.shares.holders.lock();
        // Another thread may have replaced the entry already.
        if holders.get(&self.principal).is_some_and(|holder| holder.strong_count() == 0) {
            holders.remove(&self.principal);
        }
    }
}

impl Shares {
    /// Counts `amount` for `principal` until the claim is dropped. It checks nothing.
    pub fn claim(self: &Arc<Self>, principal: &str, amount: usize) -> Claim {
        let mut holders = self.holders.lock();
        let holder = holders.get(principal).and_then(Weak::upgrade).unwrap_or_else(|| {
            let holder = Arc::new(Holder {
                shares: self.clone(),
                principal: principal.into(),
                held: 0.into(),
                loaded: 0.into(),
            });
            holders.insert(holder.principal.clone(), Arc::downgrade(&holder));
            holder
        });
        let mut claim = Claim { holder, amount: 0, loaded: 0 };
        claim.set(amount);
        claim
    }

    /// The sum of the principal's claims.
    pub fn held(&self, principal: &str) -> usize {
        self.held_and_loaded(principal).0
    }

    fn held_and_loaded(&self, principal: &str) -> (usize, usize) {
        let holder = self.holders.lock().get(principal).and_then(Weak::upgrade);
        holder.map_or((0, 0), |holder| (holder.held.load(Relaxed), holder.loaded.load(Relaxed)))
    }

    pub(super) fn claimed(&self) -> usize {
        self.claimed.load(Relaxed)
    }

    /// The part of `used` that no principal has claimed.
    pub fn unclaimed(&self, used: usize) -> usize {
        used.saturating_sub(self.claimed())
    }

    /// Whether `principal` may take `needed` more while `used` of `capacity` are in use. It takes a lock only if the limit is
    /// nearly reached.
    pub fn allows(&self, principal: &str, needed: usize, used: usize, capacity: usize) -> bool {
        needed == 0 || self.allows_leaving(principal, needed, 0, used, capacity)
    }

    /// Like [`allows`](Shares::allows), and the principal must be able to take `spare` afterwards.
    pub(super) fn allows_leaving(
        &self,
        principal: &str,
        needed: usize,
        spare: usize,
        used: usize,
        capacity: usize,
    ) -> bool {
        let total = needed + spare;
        let Some(free) = capacity.checked_sub(used.saturating_add(total)) else { return false };
        let share = free.saturating_mul(SHARE_FACTOR);
        if used + total <= share {
            return true;
        }
        let (held, loaded) = self.held_and_loaded(principal);
        let added = (held + needed).saturating_sub(loaded);
        // A large `spare` halves the minimum instead of using it up.
        let is_within_minimum = added + spare.min(added) <= free / MINIMUM_DIVISOR;
        let unclaimed = if is_within_minimum { 0 } else { self.unclaimed(used) };
        held + total + unclaimed <= share
    }

    /// The principals that hold the most. It visits all of them, so throttle the calls.
    pub fn largest(&self) -> Largest {
        let holders: Vec<Arc<Holder>> = self.holders.lock().values().filter_map(Weak::upgrade).collect();
        let mut largest = Largest::default();
        for holder in holders {
            largest.offer(&holder.principal, holder.held.load(Relaxed));
        }
        largest
    }
}

/// An amount that a principal holds until this is dropped.
#[derive(Debug)]
pub struct Claim {
    holder: Arc<Holder>,
    amount: usize,
    loaded: usize,
}

impl Claim {
    /// The principal that holds the amount.
    pub fn principal(&self) -> &Arc<str> {
        &self.holder.principal
    }

    /// Records that the claim is for loaded state, which amounted to `loaded`.
    pub(crate) fn set_loaded(&mut self, loaded: usize) {
        let change = loaded.wrapping_sub(std::mem::replace(&mut self.loaded, loaded));
        if change != 0 {
            self.holder.loaded.fetch_add(change, Relaxed);
        }
    }

    /// Changes the amount, without a lock.
    pub fn set(&mut self, amount: usize) {
        // The addition wraps around, which subtracts when the amount shrinks.
        let change = amount.wrapping_sub(std::mem::replace(&mut self.amount, amount));
        if change != 0 {
            self.holder.held.fetch_add(change, Relaxed);
            self.holder.shares.claimed.fetch_add(change, Relaxed);
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.set(0);
        self.set_loaded(0);
    }
}

/// The few names with the largest amounts, for a log line. It displays them truncated and quoted.
#[derive(Debug, Default)]
pub struct Largest(Vec<(String, usize)>);

impl Largest {
    /// Keeps `name` if its amount is among the largest so far.
    pub fn offer(&mut self, name: &str, amount: usize) {
        if amount > self.0.get(LISTED_NAMES - 1).map_or(0, |(_, smallest)| *smallest) {
            let shown = &name[..name.floor_char_boundary(LISTED_NAME_BYTES)];
            self.0.push((format!("{shown}{}", if shown.len() < name.len() { "..." } else { "" }), amount));
            self.0.sort_by_key(|(_, amount)| Reverse(*amount));
            self.0.truncate(LISTED_NAMES);
        }
    }
}

impl fmt::Display for Largest {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let entries: Vec<String> = self.0.iter().map(|(name, amount)| format!("{name:?} ({amount})")).collect();
        if entries.is_empty() { f.write_str("none") } else { f.write_str(&entries.join(", ")) }
    }
}
