//! Passes the records of batches to their destination, up to the limit of `--max-messages`.

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};
use std::time::Duration;

use jackdaw_client::registry::Part;
use jackdaw_protocol::records::{Batch, records};
use jackdaw_terminal::output::{self, CliError};

use super::decode::{DecodedRecord, Decoding};
use super::filtering::Filtering;
use super::format::{Message, Printer};

/// The decompressed size limit of one batch.
const MAX_DECOMPRESSED: usize = 512 << 20;
/// The buffer size of standard output.
pub const WRITE_BUFFER: usize = 256 << 10;

/// Where a batch was fetched.
#[derive(Clone, Copy)]
pub(crate) struct Origin<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    pub(crate) broker: i32,
}

/// Receives the consumed records.
pub trait Destination {
    fn write(&mut self, message: &Message<'_>) -> Result<(), CliError>;

    /// Called when no more records are queued, and before offsets are committed.
    fn flush(&mut self) -> Result<(), CliError>;

    /// Called when the consumer has joined its group.
    fn rebalanced(&mut self, _duration: Duration) {}

    /// Called when the consumer has skipped to the end of partitions, and waits there.
    fn waits_at_end(&mut self, _is_in_group: bool) {}
}

/// Buffered standard output in the format of `jackdaw consume`.
pub(super) struct StandardOutput {
    printer: Printer,
    out: BufWriter<Stdout>,
    /// Record data is escaped on a terminal only.
    is_terminal: bool,
    /// Whether to report the next wait at the end.
    has_hint: bool,
}

impl StandardOutput {
    pub(super) fn new(printer: Printer) -> StandardOutput {
        let out = BufWriter::with_capacity(WRITE_BUFFER, io::stdout());
        StandardOutput { printer, out, is_terminal: io::stdout().is_terminal(), has_hint: io::stderr().is_terminal() }
    }
}

impl Destination for StandardOutput {
    fn write(&mut self, message: &Message<'_>) -> Result<(), CliError> {
        let printed = if self.is_terminal {
            self.printer.print_escaped(message, &mut self.out)
        } else {
            self.printer.print(message, &mut self.out)
        };
        printed.map_err(CliError::stdout)
    }

    fn flush(&mut self) -> Result<(), CliError> {
        self.out.flush().map_err(CliError::stdout)
    }

    fn waits_at_end(&mut self, is_in_group: bool) {
        if std::mem::take(&mut self.has_hint) {
            // A group commits its start offsets at once, and --from-beginning has no effect after that.
            let fix = if is_in_group {
                "`jackdaw group reset`, or a new group with --from-beginning"
            } else {
                "--from-beginning"
            };
            output::complain(&format_args!("waiting at the end for new records; to read from the start, use {fix}"));
        }
    }
}

/// Decodes batches, and filters and counts their records.
pub struct Sink<'a> {
    destination: &'a mut dyn Destination,
    /// If not empty, records with other keys are skipped.
    keys: &'a [String],
    filter: Option<&'a mut Filtering>,
    decoding: Option<Decoding<'a>>,
    /// The number of records still to print, if there is a limit.
    pub(crate) left: Option<u64>,
}

impl<'a> Sink<'a> {
    pub fn new(destination: &'a mut dyn Destination, limit: Option<u64>) -> Sink<'a> {
        Sink { destination, keys: &[], filter: None, decoding: None, left: limit }
    }

    pub(super) fn with_filters(self, keys: &'a [String], filter: Option<&'a mut Filtering>) -> Sink<'a> {
        Sink { keys, filter, ..self }
    }

    pub(super) fn with_decoding(self, decoding: Option<Decoding<'a>>) -> Sink<'a> {
        Sink { decoding, ..self }
    }

    pub(crate) fn rebalanced(&mut self, duration: Duration) {
        self.destination.rebalanced(duration);
    }

    pub(super) fn waits_at_end(&mut self, is_in_group: bool) {
        self.destination.waits_at_end(is_in_group);
    }

    /// Whether the limit has been reached.
    pub(super) fn is_full(&self) -> bool {
        self.left == Some(0)
    }

    /// Fails if records were printed undecoded because the Schema Registry has failed.
    pub(super) fn check_registry(&self) -> Result<(), CliError> {
        self.decoding.as_ref().and_then(|it| it.registry_error.clone()).map_or(Ok(()), |error| Err(error.into()))
    }

    pub(crate) fn flush(&mut self) -> Result<(), CliError> {
        self.destination.flush()
    }

    /// Prints the records whose offsets are wanted, and calls `on_printed` with the offset of each. It waits only for
    /// the Schema Registry, and may be cancelled then.
    pub(crate) async fn print(
        &mut self,
        origin: Origin<'_>,
        batch: &Batch,
        is_wanted: impl Fn(i64) -> bool,
        mut on_printed: impl FnMut(i64),
    ) -> Result<(), CliError> {
        let (header, Origin { topic, partition, broker }) = (batch.header(), origin);
        if header.is_control() || self.is_full() {
            return Ok(());
        }
        let corrupt = |error: &dyn std::fmt::Display| {
            CliError::Failed(format!("{topic}[{partition}], batch at {}: {error}", header.base_offset()))
        };
        let decoded = records(batch, MAX_DECOMPRESSED).map_err(|error| corrupt(&error))?;
        for record in &decoded {
            let record = record.map_err(|error| corrupt(&error))?;
            let offset = decoded.offset(&record);
            let has_key = self.keys.is_empty() || self.keys.iter().any(|key| record.key == Some(key.as_bytes()));
            if !is_wanted(offset) || !has_key && self.decoding.is_none() {
                continue;
            }
            if self.is_full() {
                break;
            }
            let message = Message {
                topic,
                partition,
                offset,
                timestamp: decoded.timestamp(&record),
                log_append_time: header.is_log_append_time(),
                leader_epoch: header.leader_epoch(),
                broker,
                key: record.key,
                value: record.value,
                headers: record.headers().map(|header| (header.key, header.value)).collect(),
                contents: Default::default(),
            };
            let mut json = DecodedRecord::default();
            if let Some(decoding) = &mut self.decoding {
                json.key = decoding.printed(&message, Part::Key).await?;
                if !json.has_one_of(self.keys, &message) {
                    continue;
                }
            }
            if let Some(filter) = &mut self.filter
                && !filter.matches(&message, self.decoding.as_mut()).await?
            {
                continue;
            }
            if let Some(decoding) = &mut self.decoding {
                json.value = decoding.printed(&message, Part::Value).await?;
            }
            self.destination.write(&json.apply(message))?;
            self.left = self.left.map(|left| left - 1);
            on_printed(offset);
        }
        Ok(())
    }
}
