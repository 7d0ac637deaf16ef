//! Mirrors: one cluster copies topics and group offsets from another.

mod connection;
mod failback;
mod following;
mod forwarding;
mod gaps;
mod guards;
mod moving_groups;
mod offsets;
mod promotion;
mod proxy;
mod read_only;
mod records;
mod replicas;
mod scripted;
mod share_groups;
mod stop;
mod streams;
mod support;
mod tiered;
mod usage;
