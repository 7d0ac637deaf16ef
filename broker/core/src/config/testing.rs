//! Configurations in a test's hands.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::{Config, ConfigSources};

/// A broker's configuration with these settings.
pub fn config(settings: &[(&str, &str)]) -> Config {
    let overrides = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config
}
