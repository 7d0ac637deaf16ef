//! Code that the handlers of several APIs share.

pub(super) mod authorization;
pub(super) mod context;
pub(crate) mod forward;
pub(super) mod group;
pub(super) mod leader_hints;
pub(crate) mod local_dispatch;
pub(super) mod response_budget;
pub(super) mod throttle;
pub(super) mod token;
pub(super) mod topology;
pub(super) mod txn;
