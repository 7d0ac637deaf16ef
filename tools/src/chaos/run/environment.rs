//! What the cluster runs on: processes, network namespaces or proxies, and disks.

pub(super) mod links;
pub(super) mod namespaces;
pub(super) mod node;
pub(super) mod packet;
pub(super) mod proxy;
pub(super) mod setup;
pub(super) mod switch;
pub(super) mod system;
pub(super) mod volume;
