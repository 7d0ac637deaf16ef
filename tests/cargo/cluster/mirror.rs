//! Mirrors: one cluster copies topics and group offsets from another.

mod following;
mod offsets;
mod proxy;
mod support;
