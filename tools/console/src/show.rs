//! How templates show numbers and names. A number that is not known is a dash, never zero.

mod figure;

use std::fmt::Write;

use jackdaw_admin::figure::Figure;
use jackdaw_client::escape::abbreviate;
use jackdaw_client::human;
use jackdaw_security::text::{escape, needs_escape};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

pub(crate) use self::figure::Element;

const UNKNOWN: &str = "–";

/// A number, an optional one, or a [`Figure`].
pub(crate) trait Number {
    fn to_figure(&self) -> Figure<f64>;

    /// The number that is shown.
    fn number(&self) -> Option<f64> {
        self.to_figure().value()
    }

    /// The number by which rows are sorted. What is unknown may be anything, so it ranks above zero.
    fn rank(&self) -> f64 {
        self.number().unwrap_or(f64::MIN_POSITIVE)
    }

    /// For a template: `{{ lag.figure("lag").grouped() }}`.
    fn figure(&self, name: &'static str) -> figure::Named {
        figure::Named { name, figure: self.to_figure() }
    }

    /// `1,234,567`.
    fn grouped(&self) -> String {
        figure::text(self.to_figure(), |number| with_separators(number.round() as i64))
    }

    /// An offset or an id, as it is typed.
    fn plain(&self) -> String {
        figure::text(self.to_figure(), |number| format!("{number:.0}"))
    }

    /// A rate: `0.4`, `1,234`.
    fn rate(&self) -> String {
        figure::text(self.to_figure(), |rate| match rate {
            0.05..9.95 => format!("{rate:.1}"),
            _ => with_separators(rate.round() as i64),
        })
    }

    /// Bytes: `1.2 GiB`.
    fn size(&self) -> String {
        figure::text(self.to_figure(), size)
    }

    /// Bytes per second.
    fn throughput(&self) -> String {
        figure::text(self.to_figure(), |rate| format!("{}/s", size(rate)))
    }

    /// Milliseconds: `1h 30m`.
    fn duration(&self) -> String {
        figure::text(self.to_figure(), |ms| if ms < 1.0 { "0s".to_owned() } else { human::duration(ms as i64) })
    }

    /// Seconds, shown like [`Number::duration`].
    fn seconds(&self) -> String {
        self.to_figure().map(|seconds| seconds * 1000.0).duration()
    }

    /// Milliseconds since 1970: `2026-01-31 12:00:00.000 UTC`.
    fn time(&self) -> String {
        let time = self.time_without_zone();
        if time.contains(':') { format!("{time} UTC") } else { time }
    }

    /// Like [`Number::time`], for a column whose heading names the zone.
    fn time_without_zone(&self) -> String {
        let time = self.number().filter(|ms| *ms >= 0.0).map(|ms| (ms, jiff::Timestamp::from_millisecond(ms as i64)));
        match time {
            Some((_, Ok(time))) => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
            Some((ms, Err(_))) => format!("{ms:.0}"),
            None => UNKNOWN.to_owned(),
        }
    }

    /// `1 topic`, `2 topics`.
    fn counted(&self, noun: &str) -> String {
        format!("{} {noun}{}", self.grouped(), if self.number() == Some(1.0) { "" } else { "s" })
    }
}

macro_rules! numbers {
    ($($kind:ty),*) => {$(
        impl Number for $kind {
            fn to_figure(&self) -> Figure<f64> {
                Figure::Exact(*self as f64)
            }
        }
    )*};
}
numbers!(i32, i64, u64, usize, f64);

impl<T: Number> Number for Option<T> {
    fn to_figure(&self) -> Figure<f64> {
        self.as_ref().map_or(Figure::Unknown, T::to_figure)
    }
}

impl<T: Number + Copy + Default + PartialOrd> Number for Figure<T> {
    fn to_figure(&self) -> Figure<f64> {
        self.map(|value| value.number().unwrap_or_default())
    }
}

fn with_separators(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

fn size(mut bytes: f64) -> String {
    for unit in ["B", "KiB", "MiB", "GiB", "TiB"] {
        if bytes < 999.5 {
            let decimals = usize::from(unit != "B" && bytes < 99.95);
            return format!("{bytes:.decimals$} {unit}");
        }
        bytes /= 1024.0;
    }
    format!("{bytes:.1} PiB")
}

/// Text that a client chose.
pub(crate) trait Text {
    /// On one line, and visible even if it is empty or blank.
    fn shown(&self) -> String;
    /// Like [`Text::shown`], for an id in a table: a very long one is abbreviated.
    fn brief(&self) -> String;
    /// As one segment or parameter of a URL.
    fn url(&self) -> String;
    /// As the HTML of a form control's value, which must be submitted again unchanged.
    fn editable(&self) -> String;
}

impl Text for str {
    fn shown(&self) -> String {
        if self.trim().is_empty() { format!("\"{}\"", escape(self)) } else { escape(self) }
    }

    fn brief(&self) -> String {
        abbreviate(self).shown()
    }

    fn url(&self) -> String {
        const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
        utf8_percent_encode(self, ENCODED).to_string()
    }

    fn editable(&self) -> String {
        let mut html = String::with_capacity(self.len());
        for character in self.chars() {
            // HTML has no references for these, so they are shown as escapes.
            let has_reference = !matches!(character, '\0' | '\u{80}'..='\u{9f}');
            if "<>&\"'".contains(character) || needs_escape(character) && has_reference {
                let _ = write!(html, "&#{};", u32::from(character));
            } else {
                html.push(character);
            }
        }
        html
    }
}

/// Replaces the characters that could hide or reorder text, other than line breaks and tabs, with their escapes.
pub(crate) fn without_hidden_characters(html: &str) -> String {
    let mut visible = String::with_capacity(html.len());
    for character in html.chars() {
        if needs_escape(character) && !matches!(character, '\n' | '\t') {
            visible.extend(character.escape_default());
        } else {
            visible.push(character);
        }
    }
    visible
}

#[cfg(test)]
mod tests;
