//! Parsers for options in which a bare number has a unit of its own, so that both `--timeout 30` and `--timeout 30s` work.

use std::ops::RangeInclusive;
use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// What a bare number counts.
#[derive(Debug, Clone, Copy)]
pub enum Unit {
    Seconds,
    Milliseconds,
    Microseconds,
}

impl Unit {
    /// Parses a number of this unit, or a duration such as `1m30s`.
    pub fn parse(self, text: &str) -> Result<Duration, String> {
        let with_unit = || {
            let signed = text.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
            Duration::try_from(signed).ok()
        };
        let parsed = text.parse().ok().map(|count| self.times(count)).or_else(with_unit);
        parsed.ok_or_else(|| format!("give a number of {}, or a duration such as 500ms, 30s or 1h30m", self.name()))
    }

    /// A parser for an option that holds a whole number of this unit.
    pub fn whole<T: TryFrom<u64>>(self, range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<T, String> + Clone {
        move |text| {
            let (nanos, unit, name) = (self.parse(text)?.as_nanos(), self.times(1).as_nanos(), self.name());
            if !nanos.is_multiple_of(unit) {
                return Err(format!("it must be a whole number of {name}"));
            }
            let count = u64::try_from(nanos / unit).ok().filter(|count| range.contains(count));
            let count = count.and_then(|count| T::try_from(count).ok());
            count.ok_or_else(|| format!("it must be from {} to {} {name}", range.start(), range.end()))
        }
    }

    fn times(self, count: u64) -> Duration {
        match self {
            Unit::Seconds => Duration::from_secs(count),
            Unit::Milliseconds => Duration::from_millis(count),
            Unit::Microseconds => Duration::from_micros(count),
        }
    }

    fn name(self) -> &'static str {
        match self {
            Unit::Seconds => "seconds",
            Unit::Milliseconds => "milliseconds",
            Unit::Microseconds => "microseconds",
        }
    }
}

#[cfg(test)]
mod tests;
