//! The output of Kafka's DefaultMessageFormatter, and its built-in deserializers.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{Debug, UpperExp};
use std::io::{self, BufWriter, IsTerminal, Stdout, Write};

use jackdaw_client::escape;
use jackdaw_records::consume::Message;
use jackdaw_records::consume::sink::{Destination, WRITE_BUFFER};
use jackdaw_terminal::output::CliError;

use crate::client_properties::is_true;
use crate::options::{Options, usage};
use crate::printing::print_error;

/// The columns in their order, with the properties that enable them.
const COLUMNS: [(&str, Column); 8] = [
    ("print.timestamp", Column::Timestamp),
    ("print.partition", Column::Partition),
    ("print.offset", Column::Offset),
    ("print.delivery", Column::Delivery),
    ("print.epoch", Column::Epoch),
    ("print.headers", Column::Headers),
    ("print.key", Column::Key),
    ("print.value", Column::Value),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Column {
    Timestamp,
    Partition,
    Offset,
    Delivery,
    Epoch,
    Headers,
    Key,
    Value,
}

/// Standard output in the format of the console consumer.
pub(super) struct Console {
    formatter: Formatter,
    skips_errors: bool,
    /// The current record, so that one that cannot be deserialized is not printed in part.
    line: Vec<u8>,
    out: BufWriter<Stdout>,
    /// The records received so far, including skipped ones.
    pub(super) count: u64,
}

impl Console {
    pub(super) fn new(options: &Options) -> Result<Console, CliError> {
        let mut properties = options.properties("formatter-config", "formatter-property")?;
        for (key, flag) in [("key.deserializer", "key-deserializer"), ("value.deserializer", "value-deserializer")] {
            if let Some(class) = options.value(flag)?.filter(|class| !class.is_empty()) {
                properties.entry(key.to_owned()).or_insert_with(|| class.to_owned());
            }
        }
        let mut formatter = Formatter::new(&properties, io::stdout().is_terminal())?;
        if let Some(class) = options.value("formatter")? {
            match class.strip_prefix("org.apache.kafka.tools.consumer.").or(class.strip_prefix("kafka.tools.")) {
                Some("DefaultMessageFormatter") => {}
                Some("NoOpMessageFormatter") => formatter.columns.clear(),
                _ => {
                    let hint = "use DefaultMessageFormatter, or `jackdaw log dump` for internal topics";
                    return Err(usage(format!("--formatter {class} is not supported: {hint}")));
                }
            }
        }
        let out = BufWriter::with_capacity(WRITE_BUFFER, io::stdout());
        Ok(Console { formatter, skips_errors: options.has("skip-message-on-error"), line: Vec::new(), out, count: 0 })
    }
}

impl Destination for Console {
    fn write(&mut self, message: &Message<'_>) -> Result<(), CliError> {
        self.count += 1;
        self.line.clear();
        let Err(error) = self.formatter.format(message, &mut self.line) else {
            return self.out.write_all(&self.line).map_err(CliError::stdout);
        };
        let text = format!("{}[{}] at offset {}: {error}", message.topic, message.partition, message.offset);
        if !self.skips_errors {
            return Err(CliError::Failed(format!("Cannot print {text}; --skip-message-on-error skips such records")));
        }
        print_error(&format!("Skipping {text}"));
        Ok(())
    }

    fn flush(&mut self) -> Result<(), CliError> {
        self.out.flush().map_err(CliError::stdout)
    }
}

struct Formatter {
    columns: Vec<Column>,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key: Deserializer,
    value: Deserializer,
    headers: Deserializer,
    /// Record data is escaped on a terminal only.
    is_terminal: bool,
}

impl Formatter {
    fn new(properties: &BTreeMap<String, String>, is_terminal: bool) -> Result<Formatter, CliError> {
        let text = |key: &str, default: &str| properties.get(key).map_or(default, String::as_str).to_owned();
        let is_printed = |key: &str| is_true(properties, key) || key == "print.value" && !properties.contains_key(key);
        Ok(Formatter {
            columns: COLUMNS.iter().filter(|(key, _)| is_printed(key)).map(|(_, column)| *column).collect(),
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key: Deserializer::configured(properties, "key.deserializer")?,
            value: Deserializer::configured(properties, "value.deserializer")?,
            headers: Deserializer::configured(properties, "headers.deserializer")?,
            is_terminal,
        })
    }

    /// Fails only if a field cannot be deserialized.
    fn format(&self, message: &Message<'_>, line: &mut Vec<u8>) -> io::Result<()> {
        for (index, column) in self.columns.iter().enumerate() {
            match column {
                Column::Timestamp if message.log_append_time => write!(line, "LogAppendTime:{}", message.timestamp)?,
                Column::Timestamp => write!(line, "CreateTime:{}", message.timestamp)?,
                Column::Partition => write!(line, "Partition:{}", message.partition)?,
                Column::Offset => write!(line, "Offset:{}", message.offset)?,
                Column::Delivery => write!(line, "Delivery:NOT_PRESENT")?,
                Column::Epoch if message.leader_epoch < 0 => write!(line, "Epoch:NOT_PRESENT")?,
                Column::Epoch => write!(line, "Epoch:{}", message.leader_epoch)?,
                Column::Headers if message.headers.is_empty() => write!(line, "NO_HEADERS")?,
                Column::Headers => {
                    for (position, &(key, value)) in message.headers.iter().enumerate() {
                        if position > 0 {
                            line.extend_from_slice(self.headers_separator.as_bytes());
                        }
                        self.field(Deserializer::String, Some(key), line)?;
                        line.push(b':');
                        self.field(self.headers, value, line)?;
                    }
                }
                Column::Key => self.field(self.key, message.key, line)?,
                Column::Value => self.field(self.value, message.value, line)?,
            }
            let separator = if index + 1 < self.columns.len() { &self.key_separator } else { &self.line_separator };
            line.extend_from_slice(separator.as_bytes());
        }
        Ok(())
    }

    fn field(&self, deserializer: Deserializer, bytes: Option<&[u8]>, line: &mut Vec<u8>) -> io::Result<()> {
        let Some(bytes) = bytes else { return line.write_all(self.null_literal.as_bytes()) };
        let text = deserializer.text(bytes)?;
        if self.is_terminal { escape::write_record_data(&text, line) } else { line.write_all(&text) }
    }
}

#[derive(Debug, Clone, Copy)]
enum Deserializer {
    Bytes,
    String,
    Short,
    Integer,
    Long,
    Float,
    Double,
}

impl Deserializer {
    fn configured(properties: &BTreeMap<String, String>, key: &str) -> Result<Deserializer, CliError> {
        let Some(class) = properties.get(key) else { return Ok(Deserializer::Bytes) };
        let name = class.trim().strip_prefix("org.apache.kafka.common.serialization.");
        match name.and_then(|name| name.strip_suffix("Deserializer")) {
            Some("String" | "UUID") => Ok(Deserializer::String),
            Some("Short") => Ok(Deserializer::Short),
            Some("Integer") => Ok(Deserializer::Integer),
            Some("Long") => Ok(Deserializer::Long),
            Some("Float") => Ok(Deserializer::Float),
            Some("Double") => Ok(Deserializer::Double),
            _ => Err(usage(format!(
                "{key}={class} is not supported: use Kafka's deserializer of String, UUID, Short, Integer, Long, Float or \
                 Double"
            ))),
        }
    }

    fn text(self, bytes: &[u8]) -> io::Result<Cow<'_, [u8]>> {
        let text = match self {
            Deserializer::Bytes => return Ok(Cow::Borrowed(bytes)),
            Deserializer::String => String::from_utf8_lossy(bytes).into_owned(),
            Deserializer::Short => i16::from_be_bytes(self.sized(bytes)?).to_string(),
            Deserializer::Integer => i32::from_be_bytes(self.sized(bytes)?).to_string(),
            Deserializer::Long => i64::from_be_bytes(self.sized(bytes)?).to_string(),
            Deserializer::Float => java_number(f32::from_be_bytes(self.sized(bytes)?)),
            Deserializer::Double => java_number(f64::from_be_bytes(self.sized(bytes)?)),
        };
        Ok(Cow::Owned(text.into_bytes()))
    }

    fn sized<const N: usize>(self, bytes: &[u8]) -> io::Result<[u8; N]> {
        let wrong = |_| io::Error::other(format!("{self:?}Deserializer needs {N} bytes, but got {}", bytes.len()));
        <[u8; N]>::try_from(bytes).map_err(wrong)
    }
}

/// A floating-point number as Java prints it: `1.0`, `1.5E10`, `Infinity`.
fn java_number<T: Copy + Debug + UpperExp + Into<f64>>(number: T) -> String {
    let magnitude = Into::<f64>::into(number).abs();
    if !magnitude.is_finite() || magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{number:?}").replace("inf", "Infinity");
    }
    let text = format!("{number:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

#[cfg(test)]
mod tests;
