//! The error for a value that fails the check of its definition.
//!
//! Scripts and tests match Kafka's text, so each message begins with it. The allowed values follow if that text omits them.

use super::definition::{Check, Def, Type, list};
use super::error::ConfigError;

impl Def {
    /// Checks type and bounds. `key` is the name as it was given, which may have a listener prefix.
    pub(super) fn validate(&self, key: &str, value: &str) -> Result<(), ConfigError> {
        let Err(allowed) = self.check(value) else { return Ok(()) };
        if self.is_sensitive() {
            return Err(ConfigError::invalid_secret(key, allowed));
        }
        let mut error = ConfigError::new(key, Some(value), self.message(key, value.trim(), &allowed));
        error.allowed = allowed;
        Err(error)
    }

    fn message(&self, key: &str, value: &str, allowed: &str) -> String {
        if let Some(kind) = unparsed_number_type(self.kind, value) {
            return invalid(key, value, &format!("Not a number of type {kind}. It must be {allowed}."));
        }
        let reason = match self.check {
            _ if self.kind == Type::Boolean => "Expected value to be either true or false".to_owned(),
            Check::Range(min, _) if value.parse().is_ok_and(|number: i64| number < min) => {
                format!("Value must be at least {min}")
            }
            Check::Range(_, max) => format!("Value must be no more than {max}"),
            Check::Fraction(min, _) if value.parse().is_ok_and(|number: f64| number < min) => {
                format!("Value must be at least {min}")
            }
            Check::Fraction(_, max) => format!("Value must be no more than {max}"),
            Check::GzipLevel => "Value must be between 1 and 9 or equal to -1".to_owned(),
            Check::OneOf(words) => one_of(words),
            Check::OneOfIgnoringCase(words) => {
                format!("String must be one of (case insensitive): {}", words.join(", "))
            }
            Check::ListOf { words, .. } => return invalid_list(key, value, words, allowed),
            Check::NotEmpty if self.kind == Type::List => return empty_list(key, "any non-empty value"),
            Check::NotEmpty => "String must be non-empty".to_owned(),
            Check::ThrottledReplicas => {
                let reason = format!(
                    "{key} must be the literal '*' or a list of replicas in the following format: \
                     [partitionId]:[brokerId],[partitionId]:[brokerId],... For example: 0:1,1:2"
                );
                return invalid(key, &format!("[{}]", list(value).join(", ")), &reason);
            }
            Check::ShareOffsetReset => format!(
                "Invalid value `{value}` for configuration {key}. The value must be either 'earliest', 'latest' or of \
                 the format 'by_duration:<PnDTnHnMn.nS>'. For example: by_duration:PT1H"
            ),
            Check::Any => format!("Value must be {allowed}"),
        };
        match self.kind {
            Type::Double => invalid(key, &self.display(value), &reason),
            _ => invalid(key, value, &reason),
        }
    }
}

/// Kafka's name of a numeric type, if the value is not a number of that type.
fn unparsed_number_type(kind: Type, value: &str) -> Option<&'static str> {
    match kind {
        Type::Short if value.parse::<i16>().is_err() => Some("SHORT"),
        Type::Int if value.parse::<i32>().is_err() => Some("INT"),
        Type::Long if value.parse::<i64>().is_err() => Some("LONG"),
        Type::Double if value.parse().ok().is_none_or(f64::is_nan) => Some("DOUBLE"),
        _ => None,
    }
}

/// The message of Kafka's `ConfigException`.
pub(super) fn invalid(key: &str, value: &str, reason: &str) -> String {
    format!("Invalid value {value} for configuration {key}: {reason}")
}

fn one_of(words: &[&str]) -> String {
    format!("String must be one of: {}", words.join(", "))
}

fn empty_list(key: &str, valid: &str) -> String {
    format!("Configuration '{key}' must not be empty. Valid values include: {valid}")
}

fn invalid_list(key: &str, value: &str, words: &[&str], allowed: &str) -> String {
    match list(value).into_iter().find(|item| !words.contains(item)) {
        Some("") => format!("Configuration '{key}' values must not be empty. It must be {allowed}."),
        Some(unknown) => invalid(key, unknown, &one_of(words)),
        None if value.is_empty() => empty_list(key, &format!("[{}]", words.join(", "))),
        None => format!("Configuration '{key}' values must not be duplicated. It must be {allowed}."),
    }
}
