//! Detects numbers that were given as milliseconds since 1970 but look like a time in another unit.

use std::ops::Range;

use jackdaw_client::human;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

/// The years 2000 to 2099, in seconds since 1970. As milliseconds, these numbers are in the first weeks of 1970.
const RECENT: Range<i64> = 946_684_800..4_102_444_800;

/// Other units than milliseconds, and how many of each make a second.
const UNITS: [(&str, i64); 3] = [("seconds", 1), ("microseconds", 1_000_000), ("nanoseconds", 1_000_000_000)];
const COMPACT_DATE: &str = "YYYYMMDDhhmmss";

/// A `--timestamp` argument.
#[derive(Debug, Clone)]
pub struct TimeArgument {
    /// Milliseconds since 1970.
    pub ms: i64,
    /// Both readings and how to write each, if the argument is an ambiguous number.
    pub ambiguity: Option<String>,
}

/// Parses a time as [`human::time`] does, for a command that changes nothing.
pub fn parse(text: &str) -> Result<TimeArgument, String> {
    let ms = human::time(text)?;
    let other = text.trim().parse().ok().and_then(other_reading);
    let ambiguity = other.map(|(unit, other)| match Timestamp::from_millisecond(ms) {
        Ok(literal) => format!(
            "as milliseconds since 1970, {ms} is {literal}; as {unit} it is {other}. Write `--timestamp {literal}` for \
             the first, or `--timestamp {other}` for the second"
        ),
        Err(_) => format!(
            "as milliseconds since 1970, {ms} is after the year 9999; as {unit} it is {other}. Write `--offset end` for \
             the first, or `--timestamp {other}` for the second"
        ),
    });
    Ok(TimeArgument { ms, ambiguity })
}

/// Parses a time for a command that resets or deletes: an ambiguous number is an error.
pub fn parse_unambiguous(text: &str) -> Result<i64, String> {
    let TimeArgument { ms, ambiguity } = parse(text)?;
    ambiguity.map_or(Ok(ms), Err)
}

/// A warning for a record timestamp that looks like a time in another unit.
pub fn record_warning(ms: i64) -> Option<String> {
    let (unit, other) = other_reading(ms)?;
    let literal = Timestamp::from_millisecond(ms).map_or("after the year 9999".to_owned(), |time| time.to_string());
    Some(format!(
        "timestamp {ms} is written as milliseconds since 1970, which is {literal}, and retention uses that \
         date; as {unit} it is {other}, for which the timestamp is {}",
        other.as_millisecond()
    ))
}

/// The unit in which a number is a recent time, and that time.
fn other_reading(number: i64) -> Option<(&'static str, Timestamp)> {
    let Some((unit, per_second)) = UNITS.into_iter().find(|(_, per_second)| RECENT.contains(&(number / per_second)))
    else {
        return compact_date(number);
    };
    Some((unit, Timestamp::from_nanosecond(i128::from(number) * i128::from(1_000_000_000 / per_second)).ok()?))
}

/// Reads YYYYMMDD, YYYYMMDDhhmm or YYYYMMDDhhmmss.
fn compact_date(number: i64) -> Option<(&'static str, Timestamp)> {
    let (digits, padded) = match number {
        10_000_000..100_000_000 => (8, number * 1_000_000),
        100_000_000_000..1_000_000_000_000 => (12, number * 100),
        10_000_000_000_000..100_000_000_000_000 => (14, number),
        _ => return None,
    };
    let pair = |place: u32| (padded / 100_i64.pow(place) % 100) as i8;
    let date = DateTime::new((padded / 100_i64.pow(5)) as i16, pair(4), pair(3), pair(2), pair(1), pair(0), 0).ok()?;
    let time = date.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp();
    RECENT.contains(&time.as_second()).then_some((&COMPACT_DATE[..digits], time))
}

#[cfg(test)]
mod tests;
