//! The logical types for dates and times: from ISO 8601 to their numbers, and from those to their meaning.

use std::fmt;

use jiff::{Timestamp, civil};

use super::Kind;
use super::fault::{Result, fault};
use super::syntax::Json;
use crate::error::excerpt;
use crate::typed::{self, TimeForm};

const NANOS_PER_DAY: i64 = 86_400_000_000_000;
static ALL: [Time; 9] = [
    Time { name: "date", keyword: "int", form: Form::Date, unit_nanos: NANOS_PER_DAY },
    Time { name: "time-millis", keyword: "int", form: Form::TimeOfDay, unit_nanos: 1_000_000 },
    Time { name: "time-micros", keyword: "long", form: Form::TimeOfDay, unit_nanos: 1_000 },
    Time { name: "timestamp-millis", keyword: "long", form: Form::Zoned, unit_nanos: 1_000_000 },
    Time { name: "timestamp-micros", keyword: "long", form: Form::Zoned, unit_nanos: 1_000 },
    Time { name: "timestamp-nanos", keyword: "long", form: Form::Zoned, unit_nanos: 1 },
    Time { name: "local-timestamp-millis", keyword: "long", form: Form::Local, unit_nanos: 1_000_000 },
    Time { name: "local-timestamp-micros", keyword: "long", form: Form::Local, unit_nanos: 1_000 },
    Time { name: "local-timestamp-nanos", keyword: "long", form: Form::Local, unit_nanos: 1 },
];

pub(super) struct Time {
    name: &'static str,
    /// The type that it annotates.
    keyword: &'static str,
    form: Form,
    unit_nanos: i64,
}

enum Form {
    Date,
    TimeOfDay,
    Zoned,
    Local,
}

impl Time {
    pub(super) fn of(kind: &Kind, json: &Json) -> Option<&'static Time> {
        let name = json.string_at("logicalType")?;
        ALL.iter().find(|it| it.name == name && it.keyword == kind.keyword())
    }

    pub(super) fn at(&self, units: i64) -> typed::Time {
        let form = match self.form {
            Form::Date => TimeForm::Date,
            Form::TimeOfDay => TimeForm::TimeOfDay,
            Form::Zoned => TimeForm::Zoned,
            Form::Local => TimeForm::Local,
        };
        typed::Time { form, nanos: i128::from(units) * i128::from(self.unit_nanos) }
    }

    pub(super) fn parse(&self, text: &str) -> Result<i64> {
        let nanos = self.nanos(text).ok_or_else(|| fault!("expected {self}, found {:?}", excerpt(text)))?;
        let unit = i128::from(self.unit_nanos);
        if nanos % unit != 0 {
            return Err(fault!("{:?} is more precise than {}: round it", excerpt(text), self.name));
        }
        i64::try_from(nanos / unit).map_err(|_| fault!("{:?} is out of range for {}", excerpt(text), self.name))
    }

    /// `jiff` alone would ignore a time after a date and an offset after a time, and read bare digits as either.
    fn nanos(&self, text: &str) -> Option<i128> {
        let date = |text: &str| {
            let date = civil::Date::strptime("%F", text).ok().filter(|it| it.to_string() == text)?;
            Some(date.duration_since(civil::date(1970, 1, 1)).as_nanos())
        };
        let time = |text: &str| {
            let is_plain = text.contains(':') && text.bytes().all(|it| matches!(it, b'0'..=b'9' | b':' | b'.'));
            let time = text.parse::<civil::Time>().ok().filter(|_| is_plain)?;
            Some(time.duration_since(civil::Time::midnight()).as_nanos())
        };
        match self.form {
            Form::Date => date(text),
            Form::TimeOfDay => time(text),
            Form::Zoned => text.parse().ok().map(Timestamp::as_nanosecond),
            Form::Local => text.split_once(['T', ' ']).and_then(|(day, rest)| Some(date(day)? + time(rest)?)),
        }
    }
}

/// The values that it accepts, for a message.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let example = match self.form {
            Form::Date => "2024-12-31",
            Form::TimeOfDay => "23:59:00",
            Form::Zoned => "2024-12-31T23:59:00Z",
            Form::Local => "2024-12-31T23:59:00",
        };
        write!(f, "{} as an integer or a string such as {example:?}", self.name)
    }
}
