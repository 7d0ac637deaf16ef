//! The settings of a subscription to client metrics (KIP-714): stored for the tools that make them, and checked as Apache Kafka
//! does, in its words and with its codes.

use regex_lite::Regex;

use super::alter::{AlterError, Settings};
use super::definition::{Check, list};
use super::error::ConfigError;
use super::table;

/// What a client can be chosen by.
const MATCHED: &[&str] = &[
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// What Java's regular expressions have and the ones here do not.
const JAVA_ONLY: &[&str] = &["(?=", "(?!", "(?<=", "(?<!", "(?>", "&&", "\\Q", "\\k", "\\1", "++", "*+", "?+", "}+"];

/// Checks all settings of a subscription.
///
/// # Errors
/// The first thing wrong.
pub fn validate_all(settings: &Settings) -> Result<(), AlterError> {
    if let Some(name) = settings.keys().find(|name| !table::client_metrics().contains_key(name.as_str())) {
        return Err(unknown(name));
    }
    for (name, value) in settings {
        match name.as_str() {
            "interval.ms" => check_interval(value)?,
            "match" => list(value).into_iter().try_for_each(check_match)?,
            _ if list(value).contains(&"") => return Err(invalid(name, value, "values must not be empty")),
            _ => {}
        }
    }
    Ok(())
}

/// A setting that no subscription has.
pub(super) fn unknown(name: &str) -> AlterError {
    let nearest = table::nearest(name, table::client_metrics());
    let hint = nearest.map_or_else(String::new, |known| format!(". Did you mean {known}?"));
    AlterError::Request(format!("Unknown client metrics configuration: {name}{hint}"))
}

fn check_interval(value: &str) -> Result<(), AlterError> {
    let Some(Check::Range(least, most)) = table::client_metrics().get("interval.ms").map(|def| def.check) else {
        return Ok(());
    };
    match value.trim().parse::<i32>() {
        Ok(number) if (least..=most).contains(&i64::from(number)) => Ok(()),
        Ok(number) => Err(AlterError::Request(format!(
            "Invalid value {number} for interval.ms, interval must be between {least} and {most} (1 hour)"
        ))),
        Err(_) => Err(invalid("interval.ms", value, "Not a number of type INT")),
    }
}

fn invalid(name: &str, value: &str, why: &str) -> AlterError {
    let message = format!("Invalid value {value} for configuration {name}: {why}");
    ConfigError::new(name, Some(value), message).into()
}

/// `NAME=REGULAR EXPRESSION`
fn check_match(one: &str) -> Result<(), AlterError> {
    let parts = one.trim_end_matches('=').split_once('=');
    let is_right = parts.is_some_and(|(name, pattern)| {
        MATCHED.contains(&name.trim()) && !pattern.contains('=') && is_pattern(pattern.trim())
    });
    match is_right {
        true => Ok(()),
        false => Err(ConfigError::new("match", Some(one), format!("Illegal client matching pattern: {one}")).into()),
    }
}

fn is_pattern(text: &str) -> bool {
    Regex::new(text).is_ok() || JAVA_ONLY.iter().any(|only| text.contains(only))
}

#[cfg(test)]
mod tests;
