//! The levels that were set at run time, and their inheritance. Pure.

use std::collections::BTreeMap;
use std::iter::successors;

use jackdaw_broker_core::config::ConfigError;
use jackdaw_broker_core::config::alter::{AlterError, Change, Operation};
use jackdaw_broker_core::config::describe::{Entry, Source};
use tracing::level_filters::LevelFilter;

use super::table::{LOGGERS, Logger, ROOT};
use crate::authorizer::shown;

/// Kafka's levels, in the order of its error message. Fatal errors are printed without a logger, so FATAL logs nothing.
const LEVELS: [(&str, LevelFilter); 6] = [
    ("DEBUG", LevelFilter::DEBUG),
    ("ERROR", LevelFilter::ERROR),
    ("FATAL", LevelFilter::OFF),
    ("INFO", LevelFilter::INFO),
    ("TRACE", LevelFilter::TRACE),
    ("WARN", LevelFilter::WARN),
];

/// Levels by the first name of their logger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Levels(BTreeMap<&'static str, LevelFilter>);

impl Levels {
    /// The levels after these changes, or the error of the first invalid one.
    pub(super) fn with(&self, changes: &[Change]) -> Result<Levels, AlterError> {
        let mut levels = self.0.clone();
        let reject = |message: &str| Err(AlterError::Request(message.to_owned()));
        for Change { name, operation, value } in changes {
            match Operation::of(*operation) {
                Some(Operation::Set) => levels.insert(key(name)?, level(name, value.as_deref().unwrap_or_default())?),
                Some(Operation::Delete) if name == ROOT => {
                    return reject("Removing the log level of the root logger is not allowed");
                }
                Some(Operation::Delete) => levels.remove(key(name)?),
                Some(Operation::Append) => {
                    return reject("APPEND operation is not allowed for the BROKER_LOGGER resource");
                }
                Some(Operation::Subtract) => {
                    return reject("SUBTRACT operation is not allowed for the BROKER_LOGGER resource");
                }
                None => return reject(&format!("Unknown operation type {operation}")),
            };
        }
        Ok(Levels(levels))
    }

    /// The level of the logger, or of its closest ancestor that has one.
    fn of(&self, logger: &Logger) -> Option<LevelFilter> {
        let own = logger.names[0];
        if !logger.inherits {
            return self.0.get(own).copied();
        }
        let lineage = successors(Some(own), |&name| name.rsplit_once('.').map(|(parent, _)| parent));
        lineage.chain([ROOT]).find_map(|name| self.0.get(name).copied())
    }

    /// The level of every target. Unchanged ones are included, because a shorter prefix would otherwise apply to them.
    pub(super) fn of_targets(&self, startup: impl Fn(&str) -> LevelFilter) -> Vec<(&'static str, LevelFilter)> {
        let targets = LOGGERS.iter().flat_map(|logger| logger.targets.iter().map(move |target| (logger, *target)));
        targets.map(|(logger, target)| (target, self.of(logger).unwrap_or_else(|| startup(target)))).collect()
    }

    /// An entry for each name of each logger.
    pub(super) fn describe(&self, startup: impl Fn(&str) -> LevelFilter) -> Vec<Entry> {
        let mut entries = Vec::new();
        for logger in LOGGERS {
            let level = self.of(logger).unwrap_or_else(|| startup(logger.targets[0]));
            let value = LEVELS.iter().find(|(_, known)| *known == level).map(|(name, _)| *name);
            entries.extend(logger.names.iter().map(|name| Entry {
                name: (*name).to_owned(),
                value: value.map(str::to_owned),
                read_only: false,
                sensitive: false,
                source: Source::DynamicBrokerLogger,
                synonyms: Vec::new(),
                def: None,
            }));
        }
        entries
    }
}

/// The first name of the logger that has this name.
fn key(name: &str) -> Result<&'static str, ConfigError> {
    LOGGERS.iter().find(|logger| logger.names.contains(&name)).map(|logger| logger.names[0]).ok_or_else(|| {
        let hint = "`jackdaw config get --broker-logger NODE` lists the loggers.";
        ConfigError::new(name, None, format!("Logger {} does not exist! {hint}", shown(name)))
    })
}

fn level(logger: &str, value: &str) -> Result<LevelFilter, ConfigError> {
    LEVELS.iter().find(|(name, _)| *name == value).map(|(_, level)| *level).ok_or_else(|| {
        let message = format!(
            "Cannot set the log level of {logger} to {} as it is not a supported log level. Valid log levels are {}",
            shown(value),
            LEVELS.map(|(name, _)| name).join(", ")
        );
        ConfigError::new(logger, Some(value), message)
    })
}
