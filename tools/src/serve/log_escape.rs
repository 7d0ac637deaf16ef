//! Escapes and bounds everything that is written to the log: the fields of events and spans, and panic messages.
//!
//! Any of them may contain text that a client chose. After this step it cannot begin a line or control a terminal, whether
//! the caller formatted it with `%`, with `?` or into the message.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt::{self, Debug, Write as _};
use std::io::Write as _;
use std::panic::PanicHookInfo;

use jackdaw_security::text::needs_escape;
use tracing::field::Field;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::Writer;

/// All fields of a line. With the time and the level, it stays below the 16 KiB at which container runtimes split lines.
const MAX_LINE_BYTES: usize = 16_000;
/// One field, so that a long one does not displace those after it.
const MAX_FIELD_BYTES: usize = 4_000;
const TRUNCATED: &str = "...(truncated)";

/// Escaped text. A write fails once the text has reached `limit`, which ends the formatting of a huge value early.
struct Escaped {
    text: String,
    limit: usize,
}

impl fmt::Write for Escaped {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for character in text.chars() {
            if self.text.len() >= self.limit {
                return Err(fmt::Error);
            } else if needs_escape(character) {
                self.text.extend(character.escape_default());
            } else {
                self.text.push(character);
            }
        }
        Ok(())
    }
}

fn escaped(value: fmt::Arguments<'_>, limit: usize) -> String {
    let mut escaped = Escaped { text: String::new(), limit };
    if escaped.write_fmt(value).is_err() {
        escaped.text.push_str(TRUNCATED);
    }
    escaped.text
}

/// Formats fields as `message name=value name=value`.
pub(crate) struct EscapedFields;

impl<'writer> FormatFields<'writer> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut parts = Vec::new();
        fields.record(&mut |field: &Field, value: &dyn Debug| {
            parts.push(match field.name().trim_start_matches("r#") {
                // An audit line is one message with several names.
                "message" => escaped(format_args!("{value:?}"), 3 * MAX_FIELD_BYTES),
                name => escaped(format_args!("{name}={value:?}"), MAX_FIELD_BYTES),
            });
        });
        writer.write_str(&escaped(format_args!("{}", parts.join(" ")), MAX_LINE_BYTES))
    }
}

/// The panic hook. It bypasses the subscriber, which may be disabled or may itself have panicked.
pub(crate) fn report_panic(panic: &PanicHookInfo<'_>) {
    let payload = panic.payload();
    let message = payload.downcast_ref::<&str>().copied().or(payload.downcast_ref::<String>().map(String::as_str));
    let location = panic.location().map(ToString::to_string).unwrap_or_default();
    let thread = std::thread::current();
    let mut report = panic_report(thread.name().unwrap_or("<unnamed>"), &location, message.unwrap_or("(no message)"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        report += &format!("stack backtrace:\n{backtrace}");
    }
    // Standard error may be closed.
    let _ = std::io::stderr().write_all(report.as_bytes());
}

/// Rust's usual two lines. The message is indented, so that it cannot pass for a log line.
fn panic_report(thread: &str, location: &str, message: &str) -> String {
    format!("thread '{thread}' panicked at {location}:\n  {}\n", escaped(format_args!("{message}"), MAX_LINE_BYTES))
}

#[cfg(test)]
mod tests;
