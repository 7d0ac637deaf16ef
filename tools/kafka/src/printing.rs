//! What a tool prints and how it ends, in the formats and with the exit codes of Kafka's tools.

use std::fmt::Display;
use std::io::{self, Write};
use std::process::ExitCode;

use jackdaw_client::ClientError;
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::runtime;

use crate::exception;

/// Runs a tool that is a client of a cluster, and ends as [`finish`] does.
pub(crate) fn talk(tool: impl Future<Output = Result<(), CliError>>) -> ExitCode {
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
pub(crate) fn message(error: &CliError) -> String {
    match error {
        CliError::Client(ClientError::Kafka { message: Some(message), .. }) if !message.is_empty() => message.clone(),
        other => other.to_string(),
    }
}

pub(crate) fn joined(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// Prints one line to standard output. Tabs pass, because Kafka's formats contain them; other unsafe characters are
/// escaped. As in Java, a closed pipe is no error, because the tool may still have changes to make.
pub fn print(text: &str) -> Result<(), CliError> {
    print_ending(text, "\n")
}

/// Like [`print()`], with another end than a line break.
pub(crate) fn print_ending(text: &str, end: &str) -> Result<(), CliError> {
    let (cells, mut out) = (text.split('\t').map(output::visible), io::stdout());
    match write!(out, "{}{end}", joined(cells, "\t")).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(CliError::stdout(error)),
        _ => Ok(()),
    }
}

/// Prints a JSON document on one line. Escaping does not change its meaning.
pub(crate) fn print_json(value: &serde_json::Value) -> Result<(), CliError> {
    output::write_json_line(value).map_err(CliError::stdout)
}

/// Prints one escaped line to standard error, without a prefix.
pub fn print_error(text: &str) {
    // There is nowhere to report that standard error is closed.
    let _ = writeln!(io::stderr(), "{}", output::visible(text));
}
