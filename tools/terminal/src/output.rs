//! How results are printed, and how errors end the process.
//!
//! Names and messages come from clients, so every function here that prints escapes what it prints.

use std::io::{self, IsTerminal, Write};
use std::net::Ipv6Addr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};
use comfy_table::presets::UTF8_BORDERS_ONLY;
use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width};
use jackdaw_client::{Client, ClientError, escape};
pub use jackdaw_security::text::escape as visible;
use serde::Serialize;
use thiserror::Error;

use crate::target;

/// A wider cell does not widen its column, so that one long name cannot pad every row.
const MAX_COLUMN_WIDTH: usize = 300;
/// A table with a longer cell has no frame, in which that cell would be wrapped over many screens.
const MAX_FRAMED_CELL_BYTES: usize = 2_000;
/// A longer run of digits is a name, and may be wrapped.
const MAX_NUMBER_WIDTH: usize = 24;
/// The length of the id of a topic, a cluster or a directory, which users copy.
const ID_WIDTH: usize = 22;

/// Options for connecting to the cluster.
#[derive(Debug, Clone, Args)]
pub struct ConnectArgs {
    /// Bootstrap servers, as a comma-separated list of HOST:PORT
    #[arg(
        short,
        long,
        value_name = "HOST:PORT",
        env = "JACKDAW_BOOTSTRAP_SERVER",
        default_value = "127.0.0.1:9092",
        value_delimiter = ',',
        value_parser = address,
        global = true
    )]
    pub bootstrap_server: Vec<String>,
    /// Kafka client properties for TLS or SASL authentication: security.protocol, ssl.* and sasl.*
    #[arg(long, value_name = "FILE", env = "JACKDAW_COMMAND_CONFIG", global = true)]
    pub command_config: Option<PathBuf>,
}

impl ConnectArgs {
    /// Connects. Later confirmations name this cluster.
    pub async fn client(&self) -> Result<Client, CliError> {
        target::set(&format!("Cluster {}", self.bootstrap_server.join(",")), target::PROFILE.get());
        let read = self.command_config.as_deref().map(jackdaw_client::read_connection).transpose();
        let (security, properties) = read.map_err(CliError::Usage)?.unwrap_or_default();
        let timeout = jackdaw_client::api_timeout(&properties).map_err(CliError::Usage)?;
        let client = Client::connect_by(&self.bootstrap_server, security).await?;
        Ok(client.with_api_timeout(timeout.unwrap_or(Duration::MAX)))
    }

    /// The TLS and SASL settings of `--command-config`.
    pub fn security(&self) -> Result<jackdaw_client::ClientSecurity, CliError> {
        let security = self.command_config.as_deref().map(jackdaw_client::read_security).transpose();
        Ok(security.map_err(CliError::Usage)?.unwrap_or_default())
    }
}

/// Parses `HOST[:PORT]`. Like Java's clients, it ignores a listener name before it (`PLAINTEXT://`).
pub fn address(text: &str) -> Result<String, String> {
    let text = text.split_once("://").map_or(text, |(_, address)| address).trim();
    let (host, port) = text.rsplit_once(':').filter(|_| !text.ends_with(']')).unzip();
    // Of an address without brackets, the last part is a port only if what stands before is whole.
    if text.parse::<Ipv6Addr>().is_ok() && host.is_some_and(|host| host.parse::<Ipv6Addr>().is_err()) {
        return Ok(format!("[{text}]:9092"));
    }
    match port {
        None if text.is_empty() => Err("an empty address".to_owned()),
        None => Ok(format!("{text}:9092")),
        Some(port) if port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        Some(port) => Err(format!("{port:?} is not a port")),
    }
}

/// What is printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// A table, with borders on a terminal.
    Table,
    /// One JSON document.
    Json,
}

/// Output options.
#[derive(Debug, Clone, Copy, Args)]
pub struct OutputArgs {
    /// Output format
    #[arg(long, value_enum, default_value = "table", global = true)]
    format: Format,
    /// Short for --format json
    #[arg(long, global = true)]
    json: bool,
}

impl OutputArgs {
    /// Whether JSON is wanted.
    pub fn is_json(self) -> bool {
        self.json || self.format == Format::Json
    }
}

/// Why a command failed.
#[derive(Debug, Error)]
pub enum CliError {
    /// Something that only another command line can mend.
    #[error("{0}")]
    Usage(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("{what}: {error}")]
    Io { what: String, error: io::Error },
    #[error("{0}")]
    Failed(String),
    /// All was said already, item by item.
    #[error("some operations failed")]
    Reported,
    /// A check has found no problem, and has reported that it could not examine everything.
    #[error("some checks could not run")]
    Incomplete,
}

impl CliError {
    pub fn io(what: impl Into<String>) -> impl FnOnce(io::Error) -> CliError {
        let what = what.into();
        move |error| CliError::Io { what, error }
    }

    /// A failure to print.
    pub fn stdout(error: io::Error) -> CliError {
        CliError::Io { what: "standard output".to_owned(), error }
    }
}

/// Prints the error, if any, and returns the exit code: 0 success, 1 failure, 2 usage, 3 an incomplete check.
pub fn finish(result: Result<(), CliError>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(CliError::Reported) => ExitCode::FAILURE,
        Err(CliError::Incomplete) => ExitCode::from(3),
        // The reader has seen enough, as `head` does.
        Err(CliError::Io { error, .. }) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            complain(&visible(&error.to_string()));
            if matches!(error, CliError::Usage(_)) { ExitCode::from(2) } else { ExitCode::FAILURE }
        }
    }
}

/// Prints a message to standard error, escaped as by [`line()`].
pub fn complain(message: &dyn std::fmt::Display) {
    // There is nowhere to report that standard error is closed.
    let _ = writeln!(io::stderr(), "jackdaw: {}", indented(&message.to_string()));
}

/// Prints a message of several lines to standard error. Each line is escaped.
pub fn complain_in_lines(lines: &[String]) {
    let lines: Vec<String> = lines.iter().map(|line| visible(line)).collect();
    // There is nowhere to report that standard error is closed.
    let _ = writeln!(io::stderr(), "jackdaw: {}", lines.join("\n"));
}

/// Prints escaped text. After a line break it continues indented, so that the rest cannot pass for another line.
pub fn line(text: &str) -> Result<(), CliError> {
    print(&indented(text)).map_err(CliError::stdout)
}

/// Prints a label, which includes its padding, and a value on exactly one line.
pub fn field(label: &str, value: impl std::fmt::Display) -> Result<(), CliError> {
    line(&visible(&format!("{label}{value}")))
}

/// Prints escaped text on exactly one line, for commands with their own error type.
pub fn write_line(text: &str) -> io::Result<()> {
    print(&visible(text))
}

/// Prints a JSON value on one line, for commands with their own error type.
pub fn write_json_line(value: &serde_json::Value) -> io::Result<()> {
    print(&escape::json(&value.to_string()))
}

fn indented(text: &str) -> String {
    text.split('\n').map(visible).collect::<Vec<_>>().join("\n  ")
}

/// Prints text that is already escaped.
fn print(text: &str) -> io::Result<()> {
    unless_closed(writeln!(io::stdout(), "{text}"))
}

/// A reader that has exited, such as `head`, does not interrupt the command.
fn unless_closed(written: io::Result<()>) -> io::Result<()> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written,
    }
}

/// Prints one JSON document.
pub fn json(value: &impl Serialize) -> Result<(), CliError> {
    let text = serde_json::to_string_pretty(value).map_err(|error| CliError::Failed(error.to_string()))?;
    print(&escape::json(&text)).map_err(CliError::stdout)
}

/// Prints rows under headings.
pub fn table(headings: &[&str], rows: &[Vec<String>]) -> Result<(), CliError> {
    if !io::stdout().is_terminal() || rows.iter().flatten().any(|cell| visible(cell).len() > MAX_FRAMED_CELL_BYTES) {
        // Standard output alone would make a system call for each line.
        let mut out = io::BufWriter::new(io::stdout().lock());
        let written = columns(headings, rows).try_for_each(|line| writeln!(out, "{line}")).and_then(|()| out.flush());
        return unless_closed(written).map_err(CliError::stdout);
    }
    let rows: Vec<Vec<String>> = rows.iter().map(|row| row.iter().map(|cell| visible(cell)).collect()).collect();
    print(&framed(headings, &rows, None)).map_err(CliError::stdout)
}

/// The width to which the cells of a column are padded. A very wide cell overflows it instead.
pub fn column_width(cells: impl Iterator<Item = impl AsRef<str>>) -> usize {
    cells.map(|cell| cell.as_ref().chars().count()).filter(|&width| width <= MAX_COLUMN_WIDTH).max().unwrap_or(0)
}

/// A table with borders, of that width or else the terminal's. Text wraps where necessary, numbers and ids never, and headings only
/// if not all of them fit.
fn framed(headings: &[&str], rows: &[Vec<String>], width: Option<u16>) -> String {
    let mut table = Table::new();
    table.load_style(UTF8_BORDERS_ONLY).set_content_arrangement(ContentArrangement::Dynamic);
    table.set_header(headings.to_vec());
    for row in rows {
        table.add_row(row.clone());
    }
    if let Some(width) = width {
        table.set_width(width);
    }
    let is_unbreakable = |row: &Vec<String>, column: usize| {
        row.get(column).is_none_or(|cell| {
            let has_only =
                |others: &str, test: fn(&char) -> bool| cell.chars().all(|it| test(&it) || others.contains(it));
            cell.len() <= MAX_NUMBER_WIDTH && has_only("-.%", char::is_ascii_digit)
                || cell.len() == ID_WIDTH && has_only("-_", char::is_ascii_alphanumeric)
        })
    };
    let length = |row: &Vec<String>, column: usize| row.get(column).map_or(0, |cell| cell.chars().count());
    // For each column: whether it must not wrap, and the width that keeps its heading and such cells whole.
    let column = |(column, heading): (usize, &&str)| {
        let is_whole = rows.iter().all(|row| is_unbreakable(row, column));
        let longest = rows.iter().map(|row| length(row, column)).max().filter(|_| is_whole);
        (is_whole, longest.unwrap_or(0).max(heading.len()))
    };
    let least: Vec<(bool, usize)> = headings.iter().enumerate().map(column).collect();
    // A blank on both sides, and a line or another blank between two columns.
    let has_room =
        table.width().is_none_or(|width| least.iter().map(|(_, least)| least + 3).sum::<usize>() < usize::from(width));
    for (column, (is_whole, least)) in table.column_iter_mut().zip(least) {
        if is_whole {
            column.set_constraint(ColumnConstraint::ContentWidth);
        } else if has_room {
            column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(least as u16 + 2)));
        }
    }
    table.to_string()
}

/// Escaped lines of left-aligned columns with two spaces between; an empty cell is a dash, so that columns can be counted.
fn columns(headings: &[&str], rows: &[Vec<String>]) -> impl Iterator<Item = String> {
    let cell = move |line: usize, column: usize| match line.checked_sub(1).map(|row| rows[row].get(column)) {
        None if !headings[column].is_empty() => headings[column].to_owned(),
        Some(Some(text)) if !text.is_empty() => visible(text),
        _ => "-".to_owned(),
    };
    let width = |column| column_width((0..=rows.len()).map(|line| cell(line, column)));
    let widths: Vec<usize> = (0..headings.len()).map(width).collect();
    (0..=rows.len()).map(move |line| {
        let mut text = String::new();
        for (column, &width) in widths.iter().enumerate() {
            let cell = cell(line, column);
            text += &cell;
            text.extend(std::iter::repeat_n(' ', width.saturating_sub(cell.chars().count()) + 2));
        }
        text.truncate(text.trim_end().len());
        text
    })
}

/// Asks on a terminal; elsewhere nobody can answer, so that `--yes` must be given.
pub fn confirmed(question: &str) -> Result<bool, CliError> {
    if !io::stdin().is_terminal() {
        return Err(CliError::Usage(
            "cannot ask for confirmation without a terminal: pass --yes to continue".to_owned(),
        ));
    }
    ask(question).map_err(CliError::io("the terminal"))
}

/// Prints the command's target and an escaped prompt to standard error, and returns whether the reply on standard input is yes.
pub fn ask(question: &str) -> io::Result<bool> {
    write!(io::stderr(), "{}", visible(&target::before(question)))?;
    let mut reply = String::new();
    io::stdin().read_line(&mut reply)?;
    Ok(matches!(reply.trim(), "y" | "Y" | "yes"))
}

/// Asks on a terminal, and is `true` elsewhere: for commands that scripts may run without `--yes`.
pub fn confirmed_if_interactive(question: &str) -> Result<bool, CliError> {
    if io::stdin().is_terminal() { confirmed(question) } else { Ok(true) }
}

/// Confirms a change that may delete records, in a command whose other changes need no `--yes`.
pub fn confirm_deletion(question: &str) -> Result<(), CliError> {
    // A script that redirects standard error would wait at an invisible prompt.
    if !(is_interactive() && io::stderr().is_terminal()) {
        let message = "nothing was changed, because that may delete records: pass --yes to continue";
        return Err(CliError::Usage(message.to_owned()));
    }
    Confirmation { yes: false, dry_run: false }.require(question)
}

/// Whether a person can respond to a question.
pub fn is_interactive() -> bool {
    io::stdin().is_terminal()
}

/// The options of a command that shows its effect and then asks for confirmation.
#[derive(Debug, Clone, Copy, Args)]
pub struct Confirmation {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Only show what would change
    #[arg(long)]
    pub dry_run: bool,
}

impl Confirmation {
    /// Fails unless `--yes` is given, or the question is confirmed on a terminal.
    pub fn require(self, question: &str) -> Result<(), CliError> {
        match self.yes || confirmed(&format!("{question} [y/N] "))? {
            true => Ok(()),
            false => Err(CliError::Failed("nothing was changed".to_owned())),
        }
    }
}

/// Counts what failed; each failure is told when it happens.
#[derive(Debug, Default)]
pub struct Tally {
    failures: usize,
}

impl Tally {
    pub fn failed(&mut self, error: &dyn std::fmt::Display) {
        complain(&visible(&error.to_string()));
        self.failures += 1;
    }

    pub fn finish(self) -> Result<(), CliError> {
        if self.failures == 0 { Ok(()) } else { Err(CliError::Reported) }
    }
}

#[cfg(test)]
mod tests;
