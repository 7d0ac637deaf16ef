//! openraft with our store, our journal and our node, on disks and a network in memory, in simulated time.
//!
//! A seed determines the faults, the network's and the disks' delays, and the voters' pauses before an election. For the
//! storm and the failovers, `QUORUM_SEED=n` replays one seed, and `QUORUM_SEEDS=n` runs that many.
#![allow(unreachable_pub, reason = "nobody else sees the modules of a test")]

mod disk;
mod failover;
mod faults;
mod formation;
mod members;
mod network;
mod oracle;
mod overload;
mod seeds;
mod storm;
mod world;
