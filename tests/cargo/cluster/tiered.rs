//! Tiered storage: the older records of a topic are stored in a bucket.

mod backups;
mod copies;
mod drills;
mod format;
mod handovers;
mod ownership;
mod reads;
mod replicas;
pub(crate) mod restore;
mod restore_checks;
mod schemas;
mod seaweedfs;
pub(crate) mod support;
mod sweeper;
mod undelete;
mod uploads;
mod verify_backup;
