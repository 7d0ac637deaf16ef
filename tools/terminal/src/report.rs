//! What a command that changes something has done: a line for each thing as it happens, or one JSON document at the end.

use std::fmt::Display;

use serde::Serialize;
use serde_json::Value;

use crate::output::{self, CliError, OutputArgs, Tally};

/// Collects what was done, and what was not.
pub struct Report {
    json: Option<Vec<Value>>,
    tally: Tally,
}

impl Report {
    pub fn new(output: OutputArgs) -> Report {
        Report { json: output.is_json().then(Vec::new), tally: Tally::default() }
    }

    /// One thing, in a line for people and as an entry for programs.
    pub fn done(&mut self, line: impl Display, entry: impl Serialize) -> Result<(), CliError> {
        self.say(line)?;
        self.entry(entry)
    }

    /// What only programs need to read.
    pub fn entry(&mut self, entry: impl Serialize) -> Result<(), CliError> {
        if let Some(entries) = &mut self.json {
            entries.push(serde_json::to_value(entry).map_err(|error| CliError::Failed(error.to_string()))?);
        }
        Ok(())
    }

    /// What only people need to read.
    pub fn say(&self, line: impl Display) -> Result<(), CliError> {
        if self.json.is_some() { Ok(()) } else { output::line(&output::visible(&line.to_string())) }
    }

    /// Rows for people to read, before anything is done.
    pub fn table(&self, headings: &[&str], rows: &[Vec<String>]) -> Result<(), CliError> {
        if self.json.is_some() { Ok(()) } else { output::table(headings, rows) }
    }

    /// Tells what failed, at once.
    pub fn failed(&mut self, error: &dyn Display) {
        self.tally.failed(error);
    }

    pub fn tally(&mut self) -> &mut Tally {
        &mut self.tally
    }

    /// Ends the command: it tells what was done, whatever came after it.
    pub fn end(self, result: Result<(), CliError>) -> Result<(), CliError> {
        if let Some(entries) = &self.json
            && !matches!(result, Err(CliError::Usage(_)))
        {
            output::json(entries)?;
        }
        result?;
        self.tally.finish()
    }
}
