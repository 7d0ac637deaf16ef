//! `jackdaw log`: dumps and verifies the files of a data directory, and exchanges them with Apache Kafka.
//!
//! Reading order:
//!
//! 1. `files` reads files, `journal` adds the records that they lack yet, `copy` copies them, `schema` decodes the records of internal topics, and `quorum` reads the files of
//!    the metadata quorum.
//! 2. `dump`, `verify` and `discarded` only read. They lock nothing, so the broker may be running. `bucket` has the results of
//!    `verify --remote`.
//! 3. `export` and the import are offline, and reject a directory that a broker has locked. `source` is a log directory of Kafka,
//!    `image` its metadata, `retention` the settings that decide deletions, and `plan` what is imported.
//!    The import itself needs the broker (`tools/src/log/import.rs`).

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod bucket;
pub mod copy;
pub mod credentials;
pub mod discarded;
pub mod dump;
pub mod export;
pub mod files;
mod image;
mod journal;
pub mod plan;
mod quorum;
pub mod retention;
pub mod schema;
pub mod source;
pub mod verify;

use clap::ValueEnum;

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text.
    Table,
    /// One JSON object per line.
    Json,
}

/// Nothing wrong was found.
const SOUND: u8 = 0;
/// Damage was found, or not all could be done.
pub const DAMAGED: u8 = 1;
/// It could not be looked at, or the command line is wrong.
pub const CANNOT: u8 = 2;
