//! What all commands share: connection and output options, printing, exit codes and signals.
//!
//! Reading order: `output` (options, errors and tables), `runtime` (how a command runs), `report` (the results of a change),
//! `stop` (signals), `timestamp` (times in the wrong unit), `secrets` (values that are not shown), `input_file` and
//! `schema_file` (files that users pass), `registry` (the options for a Schema Registry), `target` (the profile and the
//! cluster of a command), `duration` (options with a default unit), `record_data` (integers and keys in records).

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

pub mod duration;
pub mod input_file;
pub mod output;
pub mod record_data;
pub mod registry;
pub mod report;
pub mod runtime;
pub mod schema_file;
pub mod secrets;
pub mod stop;
pub mod target;
pub mod timestamp;
