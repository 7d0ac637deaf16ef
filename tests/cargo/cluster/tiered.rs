//! Tiered storage: the older records of a topic are stored in a bucket.

mod format;
mod reads;
mod replicas;
mod restore;
mod seaweedfs;
mod support;
mod sweeper;
mod uploads;
