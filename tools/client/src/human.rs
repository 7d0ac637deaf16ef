//! Times, durations and sizes as people type and read them.

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp};

const SECOND: i64 = 1000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Endings of the names of settings that are durations, and the milliseconds that their numbers count.
const DURATIONS: &[(&str, i64)] = &[(".ms", 1), (".seconds", SECOND), (".minutes", MINUTE), (".hours", HOUR)];
const SIZES: &str = ".bytes";

/// Reads ms since 1970, a time such as `2026-01-31T12:00:00Z`, a day, or how long ago it was: `-5m`. UTC, where no zone is named.
pub fn time(text: &str) -> Result<i64, String> {
    time_at(text.trim(), Timestamp::now())
}

fn time_at(text: &str, now: Timestamp) -> Result<i64, String> {
    if let Ok(ms) = text.parse::<i64>() {
        let hint = format!("a time before 1970; for a time relative to now, add a unit: {text}m, {text}h or {text}d");
        return if ms >= 0 { Ok(ms) } else { Err(hint) };
    }
    if text == "now" {
        return Ok(now.as_millisecond());
    }
    let civil = || text.parse::<DateTime>().ok()?.to_zoned_datetime(TimeZone::UTC).ok().map(|zoned| zoned.timestamp());
    if let Some(time) = text.parse::<Timestamp>().ok().or_else(civil) {
        return Ok(time.as_millisecond());
    }
    match duration_ms(text) {
        Some(ago) if ago < 0 => Ok(now.as_millisecond().saturating_add(ago).max(0)),
        Some(_) => Err(format!("{text} is a duration; write -{text} for that long ago")),
        None => {
            Err("neither a time such as 2026-01-31T12:00:00Z, 2026-01-31 or -5m (five minutes ago), nor milliseconds \
                     since 1970"
                .to_owned())
        }
    }
}

/// Reads how long something is, such as `5m`, in milliseconds.
pub fn length(text: &str) -> Result<i64, String> {
    let ms = duration_ms(text.trim()).filter(|ms| *ms >= 0);
    ms.ok_or_else(|| format!("{text:?} is not a duration such as 30s, 15m, 1h30m or 7d"))
}

/// Ms since 1970.
pub fn now_ms() -> i64 {
    Timestamp::now().as_millisecond()
}

/// `500ms`, `5m`, `1h30m`, `7d`, `-5m`: milliseconds.
fn duration_ms(text: &str) -> Option<i64> {
    let span: Span = text.parse().ok()?;
    i64::try_from(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_millis()).ok()
}

/// `4096`, `64KiB`, `800KB`, `1.5GiB`; K, M, G and T alone are binary.
pub fn bytes(text: &str) -> Result<u64, String> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    // Three digits after a point may be a group of thousands.
    let (whole, fraction) =
        number.split_once('.').filter(|(_, it)| it.len() < 3 && unit.len() > 1).unwrap_or((number, ""));
    let number = [whole, fraction].concat().parse::<u64>();
    let number = number.map_err(|_| format!("'{text}' is not a size, e.g. 100, 16KiB, 800KB, 1.5GiB"))?;
    let factor: u64 = match unit.trim() {
        "" | "B" => 1,
        "KB" | "kB" => 1_000,
        "MB" => 1_000_000,
        "GB" => 1_000_000_000,
        "TB" => 1_000_000_000_000,
        "K" | "k" | "KiB" => 1 << 10,
        "M" | "m" | "MiB" => 1 << 20,
        "G" | "g" | "GiB" => 1 << 30,
        "T" | "t" | "TiB" => 1 << 40,
        other => {
            return Err(format!("unknown unit '{other}' in '{text}'; known: B, KB, MB, GB, TB, KiB, MiB, GiB, TiB"));
        }
    };
    let bytes = u128::from(number) * u128::from(factor) / 10_u128.pow(fraction.len() as u32);
    bytes.try_into().map_err(|_| format!("'{text}' is too large"))
}

/// Reads `KEY=VALUE`; a duration or size with a unit becomes the number that Kafka has there: `retention.ms=7d`.
pub fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not KEY=VALUE"))?;
    let (key, value) = (key.trim(), value.trim());
    Ok((key.to_owned(), number(key, value).unwrap_or_else(|| value.to_owned())))
}

/// What a value with a unit is in numbers; the broker judges everything else.
fn number(key: &str, value: &str) -> Option<String> {
    if value.parse::<i64>().is_ok() {
        return None;
    }
    if key.ends_with(SIZES) {
        return bytes(value).ok().map(|bytes| bytes.to_string());
    }
    let (_, unit) = DURATIONS.iter().find(|(ending, _)| key.ends_with(ending))?;
    duration_ms(value).filter(|ms| ms % unit == 0).map(|ms| (ms / unit).to_string())
}

/// A setting's number in words, where it has a unit and words say more: `7d`, `1GiB`.
pub fn in_words(key: &str, value: &str) -> Option<String> {
    let number: i64 = value.parse().ok().filter(|number| *number > 0 && *number < i64::MAX)?;
    if key.ends_with(SIZES) {
        let units = [(1_i64 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
        let (size, unit) = units.into_iter().find(|(size, _)| number >= *size)?;
        let about = if number % size == 0 { "" } else { "about " };
        return Some(format!("{about}{}{unit}", number.saturating_add(size / 2) / size));
    }
    let (_, unit) = DURATIONS.iter().find(|(ending, _)| key.ends_with(ending))?;
    let words = duration(number.checked_mul(*unit)?);
    (*unit == 1 && number >= SECOND || words.ends_with('d')).then_some(words)
}

/// A setting's value with its unit, if it has one: `30 ms`, `604800000 (7d)`.
pub fn with_unit(key: &str, value: &str) -> String {
    match (in_words(key, value), key.rsplit('.').next()) {
        (Some(words), _) => format!("{value} ({words})"),
        (None, Some(unit @ ("ms" | "bytes"))) if value.parse::<u64>().is_ok() => format!("{value} {unit}"),
        (None, _) if value == "-1" && key.contains("retention.") => "-1 (no limit)".to_owned(),
        (None, _) if value.is_empty() => "(empty)".to_owned(),
        (None, _) => value.to_owned(),
    }
}

/// A duration in its two largest units: `7d`, `1h 30m`, `2.5s`, `30ms`.
pub fn duration(ms: i64) -> String {
    match ms {
        ..SECOND => format!("{ms}ms"),
        SECOND..MINUTE if ms % SECOND >= 100 => format!("{}.{}s", ms / SECOND, ms % SECOND / 100),
        _ => {
            let units = [(DAY, "d"), (HOUR, "h"), (MINUTE, "m"), (SECOND, "s")];
            let first = units.iter().position(|(size, _)| ms >= *size).unwrap_or(units.len() - 1);
            let (size, unit) = units[first];
            let rest = units.get(first + 1).map(|(size, unit)| (ms % units[first].0 / size, unit));
            match rest {
                Some((count, small)) if count > 0 => format!("{}{unit} {count}{small}", ms / size),
                _ => format!("{}{unit}", ms / size),
            }
        }
    }
}

/// A time as [`time`] reads it.
pub fn time_text(ms: i64) -> String {
    Timestamp::from_millisecond(ms).map_or_else(|_| ms.to_string(), |time| time.to_string())
}

/// Deeper JSON is not indented further, which bounds the size of the result.
const MAX_INDENT: usize = 16;

/// Indents valid JSON. Parsing and printing it instead would round large numbers and drop duplicate keys.
pub fn indent_json(json: &str) -> String {
    let (mut indented, mut depth) = (String::new(), 0_usize);
    let (mut in_string, mut is_escaped, mut previous) = (false, false, ' ');
    for character in json.chars() {
        if in_string {
            in_string = is_escaped || character != '"';
            is_escaped = !is_escaped && character == '\\';
        } else if character.is_ascii_whitespace() {
            continue;
        } else {
            let (after_open, closes) = (matches!(previous, '{' | '['), matches!(character, '}' | ']'));
            depth = (depth + usize::from(after_open)).saturating_sub(usize::from(closes));
            if after_open != closes || previous == ',' {
                indented.push('\n');
                indented.push_str(&"  ".repeat(depth.min(MAX_INDENT)));
            } else if previous == ':' {
                indented.push(' ');
            }
            (in_string, previous) = (character == '"', character);
        }
        indented.push(character);
    }
    indented
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
