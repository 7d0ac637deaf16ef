//! Values that contain no others, between the binary encoding and JSON.

use super::binary::{Input, write_bytes, write_integer};
use super::decimal::significant_digits;
use super::fault::{Fault, Result, fault};
use super::syntax::{Json, is_integer};
use super::{Kind, Type};

/// Where a JSON value comes from.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Source {
    User,
    /// A field's default: unions are never wrapped, a string is the bytes of a decimal, and a float may overflow.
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
        (Kind::Int | Kind::Long, _) => write_integer(out, integer(ty, json)?),
        (Kind::Float | Kind::Double, Json::Number(text) | Json::String(text))
            if matches!(json, Json::Number(_)) || matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity") =>
        {
            let stored = write_float(&ty.kind, text, out);
            if source == Source::User && matches!(json, Json::Number(_)) && !stored.is_finite() {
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
        _ => return Err(mismatch(ty, json)),
    }
    Ok(())
}

fn mismatch(ty: &Type, json: &Json) -> Box<Fault> {
    let expected = ty.time.map_or_else(|| ty.to_string(), |it| it.to_string());
    fault!("expected {expected}, found {}", json.summary())
}

/// Whether [`write()`] would round the value, or convert it from the spelling of another type.
pub(super) fn is_converted(ty: &Type, json: &Json, source: Source) -> bool {
    match (&ty.kind, json) {
        (Kind::Int | Kind::Long, _) => !matches!(json, Json::Number(digits) if is_integer(digits)),
        (Kind::Float | Kind::Double, Json::Number(text)) => {
            source == Source::User && !is_preserved(text, write_float(&ty.kind, text, &mut Vec::new()))
        }
        _ => false,
    }
}

fn integer(ty: &Type, json: &Json) -> Result<i64> {
    let value = match (json, ty.time) {
        (Json::Number(text), _) if is_integer(text) => text.parse::<i64>().ok(),
        (Json::Number(text), _) => {
            let (digits, zeros) = significant_digits(text).filter(|it| it.1 >= 0).ok_or_else(|| mismatch(ty, json))?;
            let sign = if text.starts_with('-') { "-" } else { "" };
            // Twenty zeros already overflow.
            format!("{sign}0{digits}{}", "0".repeat(zeros.min(20) as usize)).parse().ok()
        }
        (Json::String(text), Some(time)) => Some(time.parse(text)?),
        _ => return Err(mismatch(ty, json)),
    };
    let value = value.filter(|it| matches!(ty.kind, Kind::Long) || i32::try_from(*it).is_ok());
    value.ok_or_else(|| fault!("{} is out of range for {ty}", json.summary()))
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
        (Json::String(text), Some(decimal)) if source == Source::User => decimal.parse_string(text),
        (Json::String(text), _) => {
            let byte = |c| u8::try_from(c).map_err(|_| fault!("{c:?} is not a byte: use \\u0000 to \\u00ff"));
            text.chars().map(byte).collect()
        }
        (_, Some(_)) => Err(fault!("expected a decimal as a number or a string, found {}", json.summary())),
        _ => Err(fault!("expected {ty} as a string, found {}", json.summary())),
    }
}
