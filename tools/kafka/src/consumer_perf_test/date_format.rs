//! The common patterns of Java's SimpleDateFormat.

use jackdaw_terminal::output::CliError;
use jiff::Timestamp;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;

use crate::options::usage;

/// A pattern, translated for `strftime`.
pub(super) struct DateFormat(String);

impl DateFormat {
    pub(super) fn parse(pattern: &str) -> Result<DateFormat, CliError> {
        let characters: Vec<char> = pattern.chars().collect();
        let (mut format, mut is_quoted) = (String::new(), false);
        for run in characters.chunk_by(|left, right| left == right) {
            let text = String::from_iter(run);
            if run[0] == '\'' {
                // Two quotes are a literal one.
                format.push_str(&text[..run.len() / 2]);
                is_quoted ^= run.len() % 2 == 1;
            } else if is_quoted || !run[0].is_ascii_alphabetic() {
                format.push_str(&text.replace('%', "%%"));
            } else {
                let unsupported = || usage(format!("--date-format {pattern}: the pattern {text} is not supported"));
                format.push_str(directive(&text).ok_or_else(unsupported)?);
            }
        }
        Ok(DateFormat(format))
    }

    /// Formats milliseconds since 1970 in UTC.
    pub(super) fn format(&self, ms: i64) -> Result<String, CliError> {
        let time = Timestamp::from_millisecond(ms).map(|time| time.to_zoned_datetime(TimeZone::UTC));
        let text = time.and_then(|time| strtime::format(self.0.as_str(), &time));
        text.map_err(|error| CliError::Failed(format!("--date-format: {error}")))
    }
}

fn directive(pattern: &str) -> Option<&'static str> {
    Some(match pattern {
        "y" | "yyyy" => "%Y",
        "yy" => "%y",
        "M" => "%-m",
        "MM" => "%m",
        "MMM" => "%b",
        "MMMM" => "%B",
        "d" => "%-d",
        "dd" => "%d",
        "E" | "EEE" => "%a",
        "EEEE" => "%A",
        "H" => "%-H",
        "HH" => "%H",
        "h" => "%-I",
        "hh" => "%I",
        "a" => "%p",
        "m" => "%-M",
        "mm" => "%M",
        "s" => "%-S",
        "ss" => "%S",
        "SSS" => "%3f",
        "Z" => "%z",
        _ => return None,
    })
}
