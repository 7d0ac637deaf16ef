//! Prints the records of batches to standard output, up to the limit of `--max-messages`.

use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use jackdaw_protocol::records::{Batch, records};

use super::format::{Message, Printer};
use crate::output::CliError;

/// The decompressed size limit of one batch.
const MAX_DECOMPRESSED: usize = 512 << 20;
const WRITE_BUFFER: usize = 256 << 10;

/// Where a batch was fetched.
#[derive(Clone, Copy)]
pub(super) struct Origin<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) broker: i32,
}

/// Buffered standard output.
pub(super) struct Sink {
    printer: Printer,
    out: BufWriter<Stdout>,
    /// Record data is escaped on a terminal only.
    is_terminal: bool,
    /// The number of records still to print, if there is a limit.
    pub(super) left: Option<u64>,
}

impl Sink {
    pub(super) fn new(printer: Printer, limit: Option<u64>) -> Sink {
        let out = BufWriter::with_capacity(WRITE_BUFFER, io::stdout());
        Sink { printer, out, is_terminal: io::stdout().is_terminal(), left: limit }
    }

    /// Whether the limit has been reached.
    pub(super) fn is_full(&self) -> bool {
        self.left == Some(0)
    }

    pub(super) fn flush(&mut self) -> Result<(), CliError> {
        self.out.flush().map_err(CliError::stdout)
    }

    /// Prints the records whose offsets are wanted, and calls `on_printed` with the offset of each.
    pub(super) fn print(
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
            if !is_wanted(offset) {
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
                broker,
                key: record.key,
                value: record.value,
                headers: record.headers().map(|header| (header.key, header.value)).collect(),
            };
            let printed = if self.is_terminal {
                self.printer.print_escaped(&message, &mut self.out)
            } else {
                self.printer.print(&message, &mut self.out)
            };
            printed.map_err(CliError::stdout)?;
            self.left = self.left.map(|left| left - 1);
            on_printed(offset);
        }
        Ok(())
    }
}
