//! The `--offset` and `--timestamp` options of `group reset` and `topic trim`: a position in each partition.

use std::collections::BTreeMap;

use clap::Args;
use jackdaw_client::consumer::start::{self, Bounds, Start};
use jackdaw_client::{Client, ClientError, READ_UNCOMMITTED, Topic, human};
use jackdaw_terminal::output::{self, CliError};
use jackdaw_terminal::timestamp;

/// A position in each partition.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct PositionArgs {
    /// Offset N, N records before the end, beginning, or end
    #[arg(short, long, value_name = "N|-N|beginning|end", allow_hyphen_values = true, value_parser = start::parse_offset)]
    offset: Option<Start>,
    /// The first record at or after this time: 2026-01-31, 2026-01-31T12:00:00Z, -5m (five minutes ago), or
    /// milliseconds since 1970
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = timestamp::parse_unambiguous)]
    timestamp: Option<i64>,
}

impl PositionArgs {
    /// Prints the date that `--timestamp` means. It goes to standard error, so that it also appears with `--json`.
    pub(crate) fn print_date(&self) {
        if let Some(ms) = self.timestamp {
            output::complain(&format_args!("--timestamp is {}", human::time_text(ms)));
        }
    }

    /// The position that the options name.
    pub(crate) fn start(&self) -> Start {
        self.offset.or(self.timestamp.map(Start::Time)).unwrap_or(Start::End)
    }

    /// The offset in each of these partitions, within the records there are, and where those begin and end.
    pub(crate) async fn find(
        &self,
        client: &Client,
        topic: &str,
        partitions: &[i32],
    ) -> Result<(BTreeMap<i32, i64>, Bounds), ClientError> {
        start::resolve(client, topic, partitions, self.start(), READ_UNCOMMITTED).await
    }
}

/// The partitions that are named, or all of the topic.
pub(crate) fn partitions(topic: &Topic, named: &[i32]) -> Result<Vec<i32>, CliError> {
    topic.select(named).map_err(CliError::Failed)
}
