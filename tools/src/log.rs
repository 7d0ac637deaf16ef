//! `jackdaw log`: look at the files of a data directory, check them, and take them from and to Apache Kafka.
//!
//! - `dump`, `verify`, `discarded`: read only; they lock nothing and may look at the directory of a running broker.
//! - `import`, `export`: offline; both refuse a directory that a broker has locked.
//! - `quorum` reads what the metadata quorum wrote, and `bucket` checks the objects of tiered storage.
//! - `files` reads, `copy` copies, `schema` decodes the records of internal topics; `source` is a log directory of Kafka,
//!   `image` its metadata, `plan` what an import makes of both.

pub(crate) mod audit;
pub(crate) mod bucket;
pub(crate) mod command;
mod copy;
mod discarded;
mod dump;
mod export;
mod files;
mod image;
mod import;
mod plan;
mod quorum;
mod schema;
pub(crate) mod secrets;
mod source;
mod verify;

use clap::ValueEnum;

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// Human-readable text.
    Table,
    /// One JSON object per line.
    Json,
}

/// Nothing wrong was found.
const SOUND: u8 = 0;
/// Damage was found, or not all could be done.
const DAMAGED: u8 = 1;
/// It could not be looked at, or the command line is wrong.
const CANNOT: u8 = 2;
