//! The common messages for dates and decimals, which are ordinary objects in the JSON mapping.

use jiff::civil;
use num_bigint::BigInt;

use super::wire::Raw;
use crate::typed::{Meaning, Time, decimal_text};

/// Printing the digits of a decimal takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 512;
const MAX_SCALE: usize = 1_000;

/// `field` returns the last value of a field, by its number. `None` for any other message, and for a date that is partial or invalid.
pub(super) fn of_message<'a>(name: &str, field: impl Fn(u32) -> Raw<'a>) -> Option<Meaning> {
    let int = |number| field(number).bits as i32;
    let small = |number| i8::try_from(int(number)).ok();
    match name {
        "google.type.Date" => {
            let year = i16::try_from(int(1)).ok().filter(|year| *year > 0)?;
            Some(Meaning::Time(Time::of_date(civil::Date::new(year, small(2)?, small(3)?).ok()?)))
        }
        "google.type.TimeOfDay" => {
            Some(Meaning::Time(Time::of_day(civil::Time::new(small(1)?, small(2)?, small(3)?, int(4)).ok()?)))
        }
        "google.type.Decimal" => {
            let digits = field(1).text().ok()?;
            Some(Meaning::Decimal(if digits.is_empty() { "0" } else { digits }.to_owned()))
        }
        "confluent.type.Decimal" => {
            let unscaled = Some(field(1).bytes).filter(|bytes| bytes.len() <= MAX_DECIMAL_BYTES)?;
            let (unscaled, scale) = (BigInt::from_signed_bytes_be(unscaled), int(3));
            Some(Meaning::Decimal(match usize::try_from(scale) {
                Ok(scale @ ..=MAX_SCALE) => decimal_text(&unscaled, scale),
                _ => format!("{unscaled}e{}", -i64::from(scale)),
            }))
        }
        _ => None,
    }
}
