//! Changes to the settings of a topic, a broker, a group or a subscription to client metrics: old settings and wishes in, new settings out (KIP-339).

use std::collections::{BTreeMap, HashMap, HashSet};

use super::definition::{self, Def, Type};
use super::dynamic::{self, NameError};
use super::error::ConfigError;
use super::{client_metrics, table};

/// Settings by name.
pub type Settings = BTreeMap<String, String>;

/// Whose settings change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Topic,
    Broker,
    Group,
    ClientMetrics,
}

/// What to do with a setting. The code is the protocol's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Set = 0,
    Delete = 1,
    /// Adds elements to a list.
    Append = 2,
    /// Takes elements from a list.
    Subtract = 3,
}

impl Operation {
    /// The operation of a code.
    pub fn of(code: i8) -> Option<Self> {
        [Self::Set, Self::Delete, Self::Append, Self::Subtract].into_iter().find(|operation| *operation as i8 == code)
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Set => "SET",
            Self::Delete => "DELETE",
            Self::Append => "APPEND",
            Self::Subtract => "SUBTRACT",
        }
    }
}

/// One wish. Only `Delete` does without a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub name: String,
    pub operation: i8,
    pub value: Option<String>,
}

/// Why nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AlterError {
    /// The request makes no sense, or the setting cannot change at run time.
    #[error("{0}")]
    Request(String),
    /// A setting does not exist, or its value does not hold.
    #[error(transparent)]
    Config(#[from] ConfigError),
}

impl From<NameError> for AlterError {
    fn from(error: NameError) -> Self {
        match error {
            NameError::Unknown(error) => Self::Config(error),
            NameError::ReadOnly(error) => Self::Request(error.to_string()),
        }
    }
}

/// Checks what holds for any resource: each name once, a value with each operation that needs one.
///
/// # Errors
/// In Kafka's words.
pub fn check_shape(changes: &[Change]) -> Result<(), AlterError> {
    // A request may have millions of them.
    let mut names = HashSet::with_capacity(changes.len());
    if !changes.iter().all(|change| names.insert(change.name.as_str())) {
        return Err(AlterError::Request("Error due to duplicate config keys".to_owned()));
    }
    let delete = Operation::Delete as i8;
    let nulls = changes.iter().filter(|change| change.value.is_none() && change.operation != delete);
    let nulls: Vec<_> = nulls.map(|change| change.name.as_str()).collect();
    if !nulls.is_empty() {
        return Err(AlterError::Request(format!("Null value not supported for : {}", nulls.join(", "))));
    }
    match changes.iter().find(|change| Operation::of(change.operation).is_none()) {
        Some(change) => Err(AlterError::Request(format!("Unknown operations type {}", change.operation))),
        None => Ok(()),
    }
}

/// The settings after `changes`. Names, and list operations, are checked here; values are checked by the caller, who
/// knows what stands beside them.
///
/// # Errors
/// The first change that cannot be made; none is then.
pub fn apply(kind: Kind, current: &Settings, changes: &[Change]) -> Result<Settings, AlterError> {
    check_shape(changes)?;
    let mut settings = current.clone();
    for change in changes {
        let name = &change.name;
        let value = change.value.as_deref().unwrap_or_default();
        match Operation::of(change.operation) {
            // Also of names that do not exist: every stored setting can be taken away.
            Some(Operation::Delete) | None => {
                settings.remove(name);
            }
            Some(Operation::Set) => {
                let def = definition_of(kind, name)?;
                // Settings of topics are compared by who replays the metadata, so they are stored in one form.
                let value = if def.kind == Type::Boolean { def.stored(value) } else { value };
                settings.insert(name.clone(), value.to_owned());
            }
            Some(operation @ (Operation::Append | Operation::Subtract)) => {
                let def = definition_of(kind, name)?;
                if def.kind != Type::List {
                    let message = format!("Can't {} to key {name} because its type is not LIST.", operation.name());
                    return Err(ConfigError::new(name, Some(value), message).into());
                }
                let before = settings.get(name).map_or(def.default.unwrap_or_default(), String::as_str);
                let after = edit_list(before, operation, value);
                settings.insert(name.clone(), after);
            }
        }
    }
    Ok(settings)
}

/// The settings that `AlterConfigs` of old asks for: exactly those given.
///
/// # Errors
/// An unknown name, or one that cannot change at run time.
pub fn replace(kind: Kind, changes: &[Change]) -> Result<Settings, AlterError> {
    apply(kind, &Settings::new(), changes)
}

/// The settings in the form that they are stored in, if they have another one: an earlier release or Apache Kafka may
/// have written them otherwise.
pub fn stored_alike(kind: Kind, settings: &Settings) -> Option<Settings> {
    let table = match kind {
        Kind::Topic => table::topic(),
        Kind::Group => table::group(),
        Kind::ClientMetrics => table::client_metrics(),
        Kind::Broker => table::broker(),
    };
    let alike = |(name, value): (&String, &String)| {
        let def = table.get(name.as_str()).filter(|def| def.kind == Type::Boolean);
        (name.clone(), def.map_or(value.as_str(), |def| def.stored(value)).to_owned())
    };
    let after: Settings = settings.iter().map(alike).collect();
    (after != *settings).then_some(after)
}

fn edit_list(before: &str, operation: Operation, value: &str) -> String {
    let mut items = definition::list(before);
    if operation == Operation::Append {
        let mut known: HashSet<&str> = items.iter().copied().collect();
        items.extend(definition::list(value).into_iter().filter(|item| known.insert(*item)));
    } else {
        // One that stands twice goes as often as it is named.
        let mut named: HashMap<&str, usize> = HashMap::new();
        definition::list(value).into_iter().for_each(|item| *named.entry(item).or_default() += 1);
        items.retain(|item| match named.get_mut(item) {
            Some(times) if *times > 0 => {
                *times -= 1;
                false
            }
            _ => true,
        });
    }
    items.join(",")
}

fn definition_of(kind: Kind, name: &String) -> Result<&'static Def, AlterError> {
    let (table, word) = match kind {
        Kind::Topic => (table::topic(), "topic"),
        Kind::Group => (table::group(), "group"),
        Kind::ClientMetrics => {
            return table::client_metrics().get(name.as_str()).copied().ok_or_else(|| client_metrics::unknown(name));
        }
        Kind::Broker => {
            dynamic::check_names([name])?;
            (table::broker(), "broker")
        }
    };
    let base = if kind == Kind::Broker { table::base_name(name) } else { name };
    let known = table.get(base).copied();
    known.ok_or_else(|| ConfigError::unknown(word, name, table::nearest(name, table)).into())
}

#[cfg(test)]
mod tests;
