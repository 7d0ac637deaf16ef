//! The environment of the cluster: processes, network and disks.
//!
//! - `setup` detects what the machine supports and creates the environment; `node` runs the broker processes.
//! - `links` holds the state of each network link. `namespaces`, `switch` and `packet` apply it to packets, and `proxy` on loopback.
//! - `volume` is a node's disk; `store` is the object store; `system` runs external commands.

pub(super) mod links;
pub(super) mod namespaces;
pub(super) mod node;
pub(super) mod packet;
pub(super) mod proxy;
pub(super) mod setup;
pub(super) mod store;
pub(super) mod switch;
pub(super) mod system;
pub(super) mod volume;
