//! Mirrors: copies of another cluster's topics, with the same offsets and bytes.
//!
//! - `source`: the client for the source cluster.

pub(crate) mod source;
