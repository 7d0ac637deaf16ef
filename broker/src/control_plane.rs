//! This node's exchanges with the active controller, and what it does when it is the active controller.

pub(crate) mod auto_create;
pub(crate) mod call;
pub(crate) mod confirm_coordinator;
pub(crate) mod growth;
pub(crate) mod join;
pub(crate) mod lifecycle;
pub(crate) mod members;
pub(crate) mod producer_ids;
