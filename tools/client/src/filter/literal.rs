//! Compares a value with the literal of a condition: as times if both are times, as numbers if the literal is one, and else as text.

use std::cmp::Ordering;

use jackdaw_schemas::typed::{Meaning, Time, TimeForm};

use super::document::{Content, Node, Spelling};
use crate::{binary, human};

#[derive(Debug, Clone)]
pub(super) struct Literal {
    pub(super) text: String,
    /// A number without quotes is compared as a number, also with a string of digits, which is how Protobuf's JSON has an int64.
    number: Option<Number>,
    /// In quotes, a number equals only the same text. It is still ordered as a number, because decimals are shown in quotes.
    is_quoted: bool,
    /// In ISO 8601, or as `-15m` for that long before the filter was parsed.
    time: Option<Time>,
    /// It applies only to a field that its schema declares as a duration.
    duration: Option<Time>,
}

impl Literal {
    pub(super) fn new(text: String, is_quoted: bool) -> Literal {
        let ago = text.starts_with('-').then(|| human::time(&text).ok()).flatten();
        let ago = ago.map(|ms| Time { form: TimeForm::Zoned, nanos: i128::from(ms) * 1_000_000 });
        let (number, time) = (Number::parse(&text), Time::parse(&text).or(ago));
        Literal { number, is_quoted, time, duration: Time::parse_duration(&text), text }
    }

    /// How `value` compares with this. Only times, numbers and strings have an order.
    pub(super) fn order_of(&self, value: &Node<'_>) -> Option<Ordering> {
        match (&self.number, self.is_quoted) {
            (Some(number), false) => return self.order_of_number(value, number),
            (Some(number), true) if is_number(value) => {
                return Some(self.order_of_number(value, number)?.then((*value.text(Spelling::Shown)).cmp(&self.text)));
            }
            (None, _) if self.text.contains(',') && is_number(value) => return None,
            _ => {}
        }
        if let Some(order) = self.order_of_time(value) {
            return Some(order);
        }
        if value.has_two_spellings() && value.text(Spelling::Json) == self.text {
            return Some(Ordering::Equal);
        }
        let is_text = matches!(value.content, Content::String(_) | Content::Bytes(_)) && !value.has_two_spellings();
        Some((*value.text(Spelling::Shown)).cmp(self.text.as_str())).filter(|order| is_text || order.is_eq())
    }

    /// Why a time or a number has no order with this, as the end of a sentence.
    pub(super) fn mismatch(&self, value: &Node<'_>) -> Option<String> {
        let kind = match value.meaning {
            _ if self.order_of(value).is_some() => return None,
            Some(Meaning::Time(_)) => "a time",
            _ if is_number(value) => "a number",
            _ => return None,
        };
        let (example, quotes) = (value.text(Spelling::Shown), if self.is_quoted { "\"" } else { "" });
        Some(format!("is {kind} such as {example:.40}, and cannot be compared with {quotes}{}{quotes}", self.text))
    }

    fn order_of_time(&self, value: &Node<'_>) -> Option<Ordering> {
        let (own, other) = match (value.meaning, &value.content) {
            (Some(Meaning::Time(own)), _) => {
                (if own.form == TimeForm::Duration { self.duration } else { self.time }?, *own)
            }
            (_, Content::String(_) | Content::Bytes(_)) => (self.time?, Time::parse(&value.text(Spelling::Json))?),
            _ => return None,
        };
        own.is_comparable_with(other).then(|| other.nanos.cmp(&own.nanos))
    }

    /// The literal is rounded only to a floating-point type that the schema declares. A time of Avro is the number that it stores.
    fn order_of_number(&self, value: &Node<'_>, number: &Number) -> Option<Ordering> {
        let text = || value.text(Spelling::Json);
        let own = match (value.meaning, &value.content) {
            (Some(Meaning::Float), _) => return text().parse::<f32>().ok()?.partial_cmp(&self.text.parse().ok()?),
            (Some(Meaning::Double), _) => return text().parse::<f64>().ok()?.partial_cmp(&self.text.parse().ok()?),
            (Some(Meaning::Decimal(digits)), _) => Number::parse(digits),
            (_, Content::Word(_) | Content::String(_)) => Number::parse(&text()),
            (_, Content::Bytes(bytes)) => {
                Number::parse(&text()).or_else(|| Number::parse(&binary::integer(bytes)?.to_string()))
            }
            _ => None,
        };
        Some(own?.compare(number))
    }
}

/// Avro's decimals and Protobuf's int64 are strings in JSON.
fn is_number(value: &Node<'_>) -> bool {
    matches!(value.meaning, Some(Meaning::Decimal(_)))
        || matches!(value.content, Content::Word(_) | Content::String(_))
            && Number::parse(&value.text(Spelling::Shown)).is_some()
}

/// Whether both are numbers, and equal in all their digits.
pub fn is_same_number(one: &str, other: &str) -> bool {
    Number::parse(one).zip(Number::parse(other)).is_some_and(|(one, other)| one.compare(&other).is_eq())
}

/// A decimal number of any precision: `sign` times 0.`digits` times ten to the power of `exponent`.
#[derive(Debug, Clone)]
struct Number {
    /// How it compares with zero.
    sign: Ordering,
    exponent: i64,
    /// Without zeros at either end.
    digits: String,
}

impl Number {
    fn parse(text: &str) -> Option<Number> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        if whole.len() + fraction.len() == 0 || !whole.bytes().chain(fraction.bytes()).all(|it| it.is_ascii_digit()) {
            return None;
        }
        let all = [whole, fraction].concat();
        let digits = all.trim_start_matches('0');
        let exponent = i64::from(exponent.parse::<i32>().ok()?) + digits.len() as i64 - fraction.len() as i64;
        let sign = match digits {
            "" => Ordering::Equal,
            _ if text.starts_with('-') => Ordering::Less,
            _ => Ordering::Greater,
        };
        Some(Number { sign, exponent, digits: digits.trim_end_matches('0').to_owned() })
    }

    fn compare(&self, other: &Number) -> Ordering {
        let magnitude = || (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        self.sign.cmp(&other.sign).then_with(|| match self.sign {
            Ordering::Less => magnitude().reverse(),
            Ordering::Equal => Ordering::Equal,
            Ordering::Greater => magnitude(),
        })
    }
}
