//! Values that contain no others, between the binary encoding and JSON.

use super::binary::{Input, write_bytes, write_integer};
use super::fault::{Result, fault};
use super::syntax::{Json, is_integer};
use super::{Kind, Type};

/// Where a JSON value comes from.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Source {
    User,
    /// A field's default: unions are never wrapped, a string is the bytes of a decimal, and floats are rounded.
    Default,
}

pub(super) fn read(ty: &Type, input: &mut Input<'_>) -> Result<Json> {
    let float = |value: f64, shortest| if value.is_finite() { Json::Number(shortest) } else { Json::double(value) };
    let binary = |bytes: &[u8]| match ty.decimal {
        Some(decimal) => decimal.text(bytes),
        None => Ok(bytes.iter().copied().map(char::from).collect()),
    };
    Ok(match &ty.kind {
        Kind::Boolean => Json::Bool(input.boolean()?),
        Kind::Int => Json::Number(input.integer(i32::BITS)?.to_string()),
        Kind::Long => Json::Number(input.integer(i64::BITS)?.to_string()),
        Kind::Float => input.array().map(f32::from_le_bytes).map(|it| float(it.into(), format!("{it:?}")))?,
        Kind::Double => input.array().map(f64::from_le_bytes).map(|it| float(it, format!("{it:?}")))?,
        Kind::String => input.string()?.into(),
        Kind::Bytes => Json::String(binary(input.bytes()?)?),
        Kind::Fixed(size) => Json::String(binary(input.take(*size)?)?),
        Kind::Enum { symbols, .. } => Json::String(symbols[input.index(symbols.len(), "enum symbols")?].clone()),
        _ => Json::Null,
    })
}

pub(super) fn write(ty: &Type, json: &Json, source: Source, out: &mut Vec<u8>) -> Result<()> {
    match (&ty.kind, json) {
        (Kind::Null, Json::Null) => {}
        (Kind::Boolean, Json::Bool(value)) => out.push(u8::from(*value)),
        (Kind::Int | Kind::Long, Json::Number(digits)) if is_integer(digits) => {
            let value =
                digits.parse::<i64>().ok().filter(|it| matches!(ty.kind, Kind::Long) || i32::try_from(*it).is_ok());
            write_integer(out, value.ok_or_else(|| fault!("{} is out of range for {ty}", json.summary()))?);
        }
        (Kind::Float | Kind::Double, Json::Number(text) | Json::String(text))
            if matches!(json, Json::Number(_)) || matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity") =>
        {
            let stored = write_float(&ty.kind, text, out);
            if source == Source::User && matches!(json, Json::Number(_)) && !is_preserved(text, stored) {
                return Err(fault!("{} does not fit in a {ty}: it would become {stored:?}", json.summary()));
            }
        }
        (Kind::String, Json::String(text)) => write_bytes(out, text.as_bytes()),
        (Kind::Bytes, _) => write_bytes(out, &bytes(ty, json, source)?),
        (Kind::Fixed(size), _) => match bytes(ty, json, source)? {
            bytes if bytes.len() == *size => out.extend(bytes),
            bytes => return Err(fault!("the {ty} has {size} bytes, and {} has {}", json.summary(), bytes.len())),
        },
        (Kind::Enum { .. }, Json::String(symbol)) => {
            let index =
                ty.positions.get(symbol).ok_or_else(|| fault!("{} is not a symbol of the {ty}", json.summary()))?;
            write_integer(out, *index as i64);
        }
        _ => return Err(fault!("expected {ty}, found {}", json.summary())),
    }
    Ok(())
}

/// Returns the value that it wrote.
fn write_float(kind: &Kind, text: &str, out: &mut Vec<u8>) -> f64 {
    if matches!(kind, Kind::Float) {
        let value = text.parse().unwrap_or(f32::NAN);
        out.extend(value.to_le_bytes());
        value.into()
    } else {
        let value = text.parse().unwrap_or(f64::NAN);
        out.extend(value.to_le_bytes());
        value
    }
}

/// Whether `number` is a usual spelling of `stored`. An integer is exact, and a fraction denotes the nearest double.
fn is_preserved(number: &str, stored: f64) -> bool {
    let single = stored as f32;
    if stored == 0.0 {
        !number.bytes().take_while(|it| !matches!(it, b'e' | b'E')).any(|it| matches!(it, b'1'..=b'9'))
    } else if is_integer(number) {
        format!("{stored:.0}") == number || stored.to_string() == number || single.to_string() == number
    } else {
        let given = number.parse::<f64>();
        // A float is printed with the fewest digits that identify it, or with nine.
        stored.is_finite()
            && (given == Ok(stored)
                || given == format!("{single:e}").parse()
                || given == format!("{single:.8e}").parse())
    }
}

fn bytes(ty: &Type, json: &Json, source: Source) -> Result<Vec<u8>> {
    match (json, ty.decimal) {
        (Json::Number(digits), Some(decimal)) => decimal.parse_number(digits),
        // Printable text such as "12,50" is a mistyped number more often than it is the bytes of one.
        (Json::String(text), Some(decimal)) if source == Source::User && is_typed(text) => decimal.parse_string(text),
        (Json::String(text), _) => {
            let byte = |c| u8::try_from(c).map_err(|_| fault!("{c:?} is not a byte: use \\u0000 to \\u00ff"));
            text.chars().map(byte).collect()
        }
        _ => Err(fault!("expected {ty} as a string, found {}", json.summary())),
    }
}

/// Whether the text is printable ASCII, or has digits around a decimal separator, as "£12.50" does.
fn is_typed(text: &str) -> bool {
    text.bytes().all(|it| matches!(it, b' '..=b'~'))
        || text.as_bytes().windows(3).any(|it| matches!(it, [b'0'..=b'9', b'.' | b',', b'0'..=b'9']))
}
