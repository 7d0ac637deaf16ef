//! The logical type `decimal`: exact conversion between digits and a big-endian two's complement integer.

use num_bigint::{BigInt, Sign};

use super::Kind;
use super::fault::{Result, fault};
use super::syntax::Json;
use crate::error::excerpt;
use crate::typed::decimal_text;

/// Conversion takes quadratic time, so a larger type is treated as plain bytes.
const MAX_PRECISION: usize = 1_000;
const MAX_BYTES: usize = 512;

#[derive(Clone, Copy)]
pub(super) struct Decimal {
    precision: usize,
    scale: usize,
    /// The size of the `fixed` type, if it is one.
    size: Option<usize>,
}

impl Decimal {
    /// The specification requires that an invalid logical type is ignored.
    pub(super) fn of(kind: &Kind, json: &Json) -> Option<Decimal> {
        let size = match (json.string_at("logicalType")?, kind) {
            ("decimal", Kind::Bytes) => None,
            ("decimal", Kind::Fixed(size @ 1..=MAX_BYTES)) => Some(*size),
            _ => return None,
        };
        let capacity = ((8 * size.unwrap_or(MAX_BYTES) - 1) as f64 * std::f64::consts::LOG10_2) as usize;
        let precision = json.size_at("precision").filter(|it| (1..=capacity.min(MAX_PRECISION)).contains(it))?;
        let scale = if json.get("scale").is_some() { json.size_at("scale")? } else { 0 };
        (scale <= precision).then_some(Decimal { precision, scale, size })
    }

    pub(super) fn text(self, bytes: &[u8]) -> Result<String> {
        if bytes.len() > MAX_BYTES {
            return Err(fault!("the decimal has {} bytes, and its precision is {}", bytes.len(), self.precision));
        }
        Ok(decimal_text(&BigInt::from_signed_bytes_be(bytes), self.scale))
    }

    /// In Avro's JSON encoding, "5" is the byte 53. A string needs its decimal point, so that it is not misread.
    pub(super) fn parse_string(self, text: &str) -> Result<Vec<u8>> {
        if text.contains(['e', 'E']) || (self.scale > 0 && !text.contains('.')) {
            let example = self.text(&[123])?;
            return Err(fault!("expected a decimal such as {} or {0:?}, found {:?}", excerpt(&example), excerpt(text)));
        }
        self.parse_number(text)
    }

    pub(super) fn parse_number(self, text: &str) -> Result<Vec<u8>> {
        let Decimal { precision, scale, size } = self;
        let (digits, exponent) =
            significant_digits(text).ok_or_else(|| fault!("{:?} is not a decimal number", excerpt(text)))?;
        let zeros = usize::try_from(exponent + scale as i64)
            .map_err(|_| fault!("{} has more than {scale} decimal places: round it", excerpt(text)))?;
        if digits.len() + zeros > precision {
            return Err(fault!("{} is too large for precision {precision} and scale {scale}", excerpt(text)));
        }
        let magnitude: BigInt = format!("0{digits}{}", "0".repeat(zeros)).parse().expect("these are digits");
        let unscaled = if text.starts_with('-') { -magnitude } else { magnitude };
        let mut bytes = unscaled.to_signed_bytes_le();
        bytes.resize(size.unwrap_or(bytes.len()), if unscaled.sign() == Sign::Minus { 0xff } else { 0 });
        bytes.reverse();
        Ok(bytes)
    }
}

/// The digits of a number without zeros at either end, and the power of ten to multiply them by.
pub(super) fn significant_digits(text: &str) -> Option<(String, i64)> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    let all = [whole, fraction].concat();
    if whole.is_empty() || fraction.is_empty() || !all.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let digits = all.trim_end_matches('0');
    let exponent = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64 - digits.len() as i64;
    Some((digits.trim_start_matches('0').into(), if digits.is_empty() { 0 } else { exponent }))
}
