//! Background tasks: work that no request starts.

pub(crate) mod cleaner;
pub(crate) mod credential_upkeep;
pub(crate) mod housekeeping;
pub(crate) mod key_refresh;
pub(crate) mod leader_balance;
pub(crate) mod producer_expiry;
pub(crate) mod retention;
pub(crate) mod sketches;
