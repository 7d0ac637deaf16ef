//! Mirrors: one cluster copies topics and group offsets from another.

mod following;
mod offsets;
mod proxy;
mod records;
mod replicas;
mod scripted;
mod stop;
mod support;
