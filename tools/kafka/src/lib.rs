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
//!
//! This crate is internal to the `jackdaw` binary, and has no stable interface.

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
mod producer_perf_test;
mod reassign_partitions;
mod topic_filter;
mod topics;

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;

use jackdaw_client::ClientError;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::runtime;

use options::{Flag, Options, Syntax};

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

/// An emulated tool.
pub struct Tool {
    /// The name of Kafka's script, without `.sh`.
    pub name: &'static str,
    /// One sentence for `--help`.
    pub about: &'static str,
    pub syntax: Syntax,
    /// The supported flags, in groups, so that tools can share some. `--help` and `--version` are implied.
    pub flags: &'static [&'static [Flag]],
    pub run: fn(&Options) -> ExitCode,
}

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
const KAFKA_VERSION: &str = "4.3.1";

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

/// Runs a tool that is a client of a cluster, and ends as [`finish`] does.
fn talk(tool: impl Future<Output = Result<(), CliError>>) -> ExitCode {
    finish(runtime::block_on(Box::pin(tool)))
}

/// Prints the error, if any. Kafka's tools exit with 1 after every kind of failure.
pub fn finish(result: Result<(), CliError>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(CliError::Io { error, .. }) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(CliError::Reported) => ExitCode::FAILURE,
        Err(error) => {
            print_error(&exception::describe(&error));
            ExitCode::FAILURE
        }
    }
}

/// The broker's own message if it sent one, which is what Kafka's tools print.
fn message(error: &CliError) -> String {
    match error {
        CliError::Client(ClientError::Kafka { message: Some(message), .. }) if !message.is_empty() => message.clone(),
        other => other.to_string(),
    }
}

fn joined(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// Prints one line to standard output. Tabs pass, because Kafka's formats contain them; other unsafe characters are
/// escaped. As in Java, a closed pipe is no error, because the tool may still have changes to make.
pub fn print(text: &str) -> Result<(), CliError> {
    print_ending(text, "\n")
}

/// Like [`print`], with another end than a line break.
fn print_ending(text: &str, end: &str) -> Result<(), CliError> {
    let (cells, mut out) = (text.split('\t').map(output::visible), io::stdout());
    match write!(out, "{}{end}", joined(cells, "\t")).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(CliError::stdout(error)),
        _ => Ok(()),
    }
}

/// Prints a JSON document on one line. Escaping does not change its meaning.
fn print_json(value: &serde_json::Value) -> Result<(), CliError> {
    output::write_json_line(value).map_err(CliError::stdout)
}

/// Prints one escaped line to standard error, without a prefix.
pub fn print_error(text: &str) {
    // There is nowhere to report that standard error is closed.
    let _ = writeln!(io::stderr(), "{}", output::visible(text));
}
