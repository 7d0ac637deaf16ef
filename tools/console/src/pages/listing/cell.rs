//! The values by which rows are searched and sorted. Pure.

use std::cmp::Ordering;

use crate::show::Number;

const SIZE_UNITS: [&str; 6] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

/// The value of a row in one column.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Cell {
    /// A search finds any part of it.
    Text(String),
    /// A search finds only the whole number.
    Id(i32),
    /// A search ignores it.
    Amount(f64),
}

/// A part of a cell's sort key.
#[derive(PartialEq, PartialOrd)]
enum Part {
    Number(f64),
    Text(String),
}

/// Orders numbers by their value, also within a text, so that `orders[9]` is before `orders[10]`.
pub(super) struct SortKey(Vec<Part>);

impl SortKey {
    pub(super) fn compare(&self, other: &SortKey) -> Ordering {
        self.0.partial_cmp(&other.0).unwrap_or(Ordering::Equal)
    }
}

impl Cell {
    pub(crate) fn text(text: impl Into<String>) -> Cell {
        Cell::Text(text.into())
    }

    pub(crate) fn amount(number: impl Number) -> Cell {
        Cell::Amount(number.rank())
    }

    /// `term` is in lower case.
    pub(super) fn matches(&self, term: &str) -> bool {
        match self {
            Cell::Text(text) => text.to_lowercase().contains(term),
            Cell::Id(id) => term.parse() == Ok(*id),
            Cell::Amount(_) => false,
        }
    }

    pub(super) fn sort_key(&self) -> SortKey {
        SortKey(match self {
            Cell::Text(text) => formatted_amount(text).map_or_else(|| parts(text), |it| vec![Part::Number(it)]),
            Cell::Id(id) => vec![Part::Number(f64::from(*id))],
            Cell::Amount(amount) => vec![Part::Number(*amount)],
        })
    }
}

/// The value of a count, size or throughput that `show` has formatted, such as `≥ 1,234` or `1.5 KiB/s`.
fn formatted_amount(text: &str) -> Option<f64> {
    let text = text.trim_start_matches(['≥', '≤', '\u{a0}']).trim_end_matches("/s");
    let (digits, unit) = text.split_once(' ').unwrap_or((text, SIZE_UNITS[0]));
    let power = SIZE_UNITS.iter().position(|known| *known == unit)?;
    let number: f64 = digits.replace(',', "").parse().ok().filter(|number: &f64| number.is_finite())?;
    Some(number * 1024_f64.powi(power as i32))
}

fn parts(text: &str) -> Vec<Part> {
    let lower = text.to_lowercase();
    let runs = lower.as_bytes().chunk_by(|one, other| one.is_ascii_digit() == other.is_ascii_digit());
    let part = |run: &[u8]| {
        let text = String::from_utf8_lossy(run).into_owned();
        match text.parse() {
            Ok(number) if run.iter().all(u8::is_ascii_digit) => Part::Number(number),
            _ => Part::Text(text),
        }
    };
    runs.map(part).collect()
}

#[cfg(test)]
mod tests;
