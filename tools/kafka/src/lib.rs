//! Kafka's command-line tools, for scripts that call them: their flags, their output and their exit codes.
//!
//! A tool is selected by the name of a link to this binary or by the first argument, with or without `.sh`. Each is a
//! [`Tool`] in a file of its own, with a table of flags and a function that calls the code of the other commands and
//! prints in Kafka's format. `docs/reference/kafka-tools.md` lists the intended differences.
//!
//! `options` parses flags as Java's libraries do, which clap cannot. `exception` names the Java class of an error.
//!
//! Reading order: this file, `options`, `bootstrap`, `client_properties`, then `topics` as an example of a tool. The two tools
//! that need the broker are in `tools/src/kafka_tools.rs`.

#![allow(clippy::disallowed_methods, reason = "a tool runs by the clock of its machine and on the files of its user")]

mod acls;
mod bootstrap;
mod broker_api_versions;
mod client_properties;
mod cluster;
mod configs;
mod console_consumer;
mod console_producer;
mod consumer_groups;
mod consumer_perf_test;
mod delete_records;
mod exception;
mod features;
mod get_offsets;
mod json_file;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
pub mod options;
pub mod printing;
mod producer_perf_test;
mod reassign_partitions;
mod topic_filter;
mod topics;

use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;

use jackdaw_terminal::output;

use options::{Options, Tool};
use printing::finish;

/// The tools that are clients of a cluster. `packaging/kafka-tools` lists the names of all tools for the links.
const TOOLS: &[&Tool] = &[
    &topics::TOOL,
    &configs::TOOL,
    &consumer_groups::TOOL,
    &get_offsets::TOOL,
    &broker_api_versions::TOOL,
    &console_producer::TOOL,
    &console_consumer::TOOL,
    &producer_perf_test::TOOL,
    &consumer_perf_test::TOOL,
    &acls::TOOL,
    &cluster::TOOL,
    &metadata_quorum::TOOL,
    &features::TOOL,
    &leader_election::TOOL,
    &delete_records::TOOL,
    &log_dirs::TOOL,
    &reassign_partitions::TOOL,
];

/// The end of `jackdaw --help`.
pub const HELP: &str = "Scripts can also call Kafka's tools, such as `jackdaw kafka-topics --list ...`, or a link with \
    such a name: kafka-server-start, kafka-storage, kafka-topics, kafka-configs, kafka-consumer-groups, kafka-get-offsets, \
    kafka-broker-api-versions, kafka-console-producer, kafka-console-consumer, kafka-producer-perf-test, \
    kafka-consumer-perf-test, kafka-acls, kafka-cluster, kafka-metadata-quorum, kafka-features, kafka-leader-election, \
    kafka-delete-records, kafka-log-dirs and kafka-reassign-partitions.";

/// Runs the tool that the process's arguments select, or returns `None` if they select none. `local_tools` are the
/// caller's own tools, which need the broker's code.
pub fn dispatch(arguments: &[OsString], local_tools: &[&'static Tool]) -> Option<ExitCode> {
    let (tool, arguments) = select(arguments, local_tools)?;
    let options = match Options::parse(tool, arguments) {
        Ok(options) => options,
        Err(error) => return Some(finish(Err(error))),
    };
    Some(if options.has("help") {
        finish(options::help(tool).iter().try_for_each(|text| output::line(text)))
    } else if options.has("version") {
        finish(output::line(&format!("{KAFKA_VERSION} (jackdaw {})", env!("CARGO_PKG_VERSION"))))
    } else {
        (tool.run)(&options)
    })
}

/// The release of Kafka whose tools are emulated.
const KAFKA_VERSION: &str = "4.4.0";

fn select<'a>(arguments: &'a [OsString], local_tools: &[&'static Tool]) -> Option<(&'static Tool, &'a [OsString])> {
    let find = |name: &OsStr| {
        // An image's entry point gets the path of a script as its first argument.
        let name = Path::new(name).file_name()?.to_str()?;
        TOOLS.iter().chain(local_tools).copied().find(|tool| tool.name == name.strip_suffix(".sh").unwrap_or(name))
    };
    let (program, rest) = arguments.split_first()?;
    if let Some(tool) = find(program) {
        return Some((tool, rest));
    }
    let (command, rest) = rest.split_first()?;
    Some((find(command)?, rest))
}
