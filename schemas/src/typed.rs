//! A payload as filters read it: JSON, and what the schema adds to its values.

use std::fmt;

use jiff::fmt::temporal::Pieces;
use jiff::{SignedDuration, civil};
use num_bigint::{BigInt, Sign};

const EPOCH: civil::DateTime = civil::date(1970, 1, 1).at(0, 0, 0, 0);

/// The result of [`Schema::decode_typed`](crate::Schema::decode_typed).
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Typed {
    /// Valid JSON. In Protobuf, it also has the fields whose default is a value.
    pub json: String,
    /// Each with the offset in `json` at which its value begins, in that order. A value has at most one.
    pub meanings: Vec<(usize, Meaning)>,
}

/// What a JSON value does not show of its type.
#[derive(Debug, Clone, PartialEq)]
pub enum Meaning {
    Time(Time),
    /// The digits of a decimal that is an object in JSON.
    Decimal(String),
    /// A number of 32 bits, or the name of one that is not finite.
    Float,
    /// The same with 64 bits.
    Double,
    /// An object whose only member names the branch of an Avro union, and has its value.
    Branch,
}

/// A date, a time or a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Time {
    pub form: TimeForm,
    /// Since 1970, since midnight, or the length of the duration.
    pub nanos: i128,
}

/// What a [`Time`] denotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeForm {
    Date,
    /// A date and a time without a zone.
    Local,
    /// An instant.
    Zoned,
    TimeOfDay,
    Duration,
}

impl From<String> for Typed {
    fn from(json: String) -> Typed {
        Typed { json, meanings: Vec::new() }
    }
}

impl Time {
    /// Reads ISO 8601 with its separators: a date, a date and a time with or without an offset, or a time of day.
    pub fn parse(text: &str) -> Option<Time> {
        match text.as_bytes() {
            [_, _, _, _, b'-', _, _, b'-', ..] => {
                // `jiff::Timestamp` ends before the last day of the year 9999, which often stands for "never".
                let pieces = Pieces::parse(text).ok()?;
                let offset = pieces.to_numeric_offset();
                let form = match (pieces.time(), offset) {
                    (None, _) => TimeForm::Date,
                    (_, None) => TimeForm::Local,
                    _ => TimeForm::Zoned,
                };
                let local = pieces.date().to_datetime(pieces.time().unwrap_or_default()).duration_since(EPOCH);
                let offset = SignedDuration::from_secs(offset.map_or(0, |it| it.seconds().into()));
                Some(Time { form, nanos: (local - offset).as_nanos() })
            }
            [_, _, b':', rest @ ..] if rest.iter().all(|it| matches!(it, b'0'..=b'9' | b':' | b'.')) => {
                text.parse().ok().map(Time::of_day)
            }
            _ => None,
        }
    }

    /// Reads a duration such as `1.5s` or `2h30m`.
    pub fn parse_duration(text: &str) -> Option<Time> {
        let duration: SignedDuration = text.parse().ok().filter(|_| !text.contains(':'))?;
        Some(Time { form: TimeForm::Duration, nanos: duration.as_nanos() })
    }

    pub(crate) fn of_date(date: civil::Date) -> Time {
        Time { form: TimeForm::Date, nanos: date.duration_since(EPOCH.date()).as_nanos() }
    }

    pub(crate) fn of_day(time: civil::Time) -> Time {
        Time { form: TimeForm::TimeOfDay, nanos: time.duration_since(civil::Time::midnight()).as_nanos() }
    }

    /// Whether both have the same origin. A date then stands for its midnight, and a time without a zone for that in UTC.
    pub fn is_comparable_with(self, other: Time) -> bool {
        let has_date = |time: Time| matches!(time.form, TimeForm::Date | TimeForm::Local | TimeForm::Zoned);
        self.form == other.form || has_date(self) && has_date(other)
    }

    /// The time in ISO 8601. `None` for a duration, and if it is out of range.
    pub fn text(self) -> Option<String> {
        let seconds = i64::try_from(self.nanos.div_euclid(1_000_000_000)).ok()?;
        let nanos = i32::try_from(self.nanos.rem_euclid(1_000_000_000)).ok()?;
        let time = EPOCH.checked_add(SignedDuration::new(seconds, nanos)).ok()?;
        let text = |it: &dyn fmt::Display| Some(it.to_string());
        match self.form {
            TimeForm::Date => text(&time.date()),
            TimeForm::Local => text(&time),
            TimeForm::Zoned => text(&format_args!("{time}Z")),
            TimeForm::TimeOfDay if time.date() == EPOCH.date() => text(&time.time()),
            TimeForm::TimeOfDay | TimeForm::Duration => None,
        }
    }
}

/// The digits of `unscaled`, of which `scale` follow the decimal point.
pub(crate) fn decimal_text(unscaled: &BigInt, scale: usize) -> String {
    let sign = if unscaled.sign() == Sign::Minus { "-" } else { "" };
    let mut text = format!("{sign}{:0width$}", unscaled.magnitude(), width = scale + 1);
    if scale > 0 {
        text.insert(text.len() - scale, '.');
    }
    text
}
