//! The layers a value may come from, and reading typed values through them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use super::definition::{self, Def};
use super::table;

pub(super) const MESSAGE_MAX_BYTES: &str = "message.max.bytes";
pub(super) const REPLICA_FETCH_MAX_BYTES: &str = "replica.fetch.max.bytes";
/// By how much the default of `message.max.bytes` exceeds that of `replica.fetch.max.bytes`.
const LOG_OVERHEAD: i64 = 12;

/// Where a static value was given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// A line of a properties file, counted from 1 where it could be found.
    File { path: Arc<PathBuf>, line: Option<usize> },
    /// An environment variable.
    Environment(String),
    /// An argument of the command line.
    Argument(&'static str),
    /// No source: a default that depends on other settings.
    Default,
    /// Follows from another setting.
    Derived(&'static str),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line: Some(line) } => write!(f, "{}:{line}", path.display()),
            Self::File { path, line: None } => write!(f, "{}", path.display()),
            Self::Environment(name) => write!(f, "environment variable {name}"),
            Self::Argument(name) => write!(f, "{name}"),
            Self::Default => write!(f, "default"),
            Self::Derived(from) => write!(f, "from {from}"),
        }
    }
}

/// A value given at start. It may be a secret, and is not printed.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Given {
    pub(super) value: String,
    pub(super) origin: Origin,
}

impl fmt::Debug for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Given").field("origin", &self.origin).finish_non_exhaustive()
    }
}

/// All values given to a broker, unresolved: the weakest layer is the default of each setting's definition.
///
/// Only `config` can read them by name. All other code reads the typed fields of [`Config`](super::Config).
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Values {
    /// Given at start: file, environment, command line.
    pub(super) fixed: BTreeMap<String, Given>,
    /// Given at run time for all brokers.
    pub(super) dynamic_default: BTreeMap<String, String>,
    /// Given at run time for this broker.
    pub(super) dynamic: BTreeMap<String, String>,
}

impl fmt::Debug for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let dynamic = self.dynamic_default.keys().chain(self.dynamic.keys());
        f.debug_struct("Values").field("fixed", &self.fixed).field("dynamic", &dynamic.collect::<Vec<_>>()).finish()
    }
}

impl Values {
    /// The value given for `name` in the strongest layer that has one, in the form that is compared: see [`Def::stored`].
    /// An empty number or boolean is none.
    pub(super) fn given(&self, name: &str) -> Option<&str> {
        let fixed = || self.fixed.get(name).map(|given| &given.value);
        let layers = self.dynamic.get(name).into_iter().chain(self.dynamic_default.get(name)).chain(fixed());
        match table::broker().get(table::base_name(name)) {
            Some(def) => layers.map(|value| def.stored(value)).find(|value| !value.is_empty() || def.kind.is_text()),
            None => layers.map(|value| value.trim()).next(),
        }
    }

    /// The value of `name`: as given, else its default.
    pub(super) fn effective(&self, name: &str) -> Option<&str> {
        self.given(name).or_else(|| self.fallback(name))
    }

    /// The value of `name` where none is given.
    pub(super) fn fallback(&self, name: &str) -> Option<&str> {
        if name == MESSAGE_MAX_BYTES
            && let Some(lowered) = self.lowered_message_max_bytes()
        {
            return Some(lowered);
        }
        Self::def(name).and_then(|def| def.default)
    }

    /// The default of `message.max.bytes` where `replica.fetch.max.bytes` is set just below it: that value. See
    /// [`size_rule`](super::size_rule).
    pub(super) fn lowered_message_max_bytes(&self) -> Option<&str> {
        let fetch = self.given(REPLICA_FETCH_MAX_BYTES)?;
        let bytes = fetch.parse::<i64>().ok()?;
        let default = default_long(MESSAGE_MAX_BYTES).unwrap_or(0);
        let is_just_below = (default - LOG_OVERHEAD..default).contains(&bytes);
        (self.given(MESSAGE_MAX_BYTES).is_none() && is_just_below).then_some(fetch)
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.effective(name).map(str::to_owned)
    }

    pub(super) fn list(&self, name: &str) -> Vec<String> {
        definition::list(self.effective(name).unwrap_or_default()).into_iter().map(str::to_owned).collect()
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.effective(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// A number; one that is not a number was reported when the value came in, and reads as the default here. Not for
    /// settings without a default, whose absence is no 0.
    pub(super) fn long(&self, name: &str) -> i64 {
        debug_assert!(default_long(name).is_some(), "{name} has no default: read it with optional_long");
        self.optional_long(name).or_else(|| default_long(name)).unwrap_or_default()
    }

    pub(super) fn optional_long(&self, name: &str) -> Option<i64> {
        self.effective(name).and_then(|value| value.parse().ok())
    }

    /// A time or a size that cannot be negative. A negative value, which some of Kafka's settings admit, reads as the default.
    pub(super) fn unsigned(&self, name: &str) -> u64 {
        u64::try_from(self.long(name)).unwrap_or_else(|_| default_long(name).unwrap_or_default().unsigned_abs())
    }

    pub(super) fn int(&self, name: &str) -> i32 {
        i32::try_from(self.long(name)).unwrap_or(i32::MAX)
    }

    /// A number that counts something; negative ones (Kafka's "no limit") read as the largest.
    pub(super) fn size(&self, name: &str) -> usize {
        usize::try_from(self.long(name)).unwrap_or(usize::MAX)
    }

    pub(super) fn fraction(&self, name: &str) -> f64 {
        let default = || Self::def(name).and_then(|def| def.default).and_then(|value| value.parse().ok());
        self.effective(name).and_then(|value| value.parse().ok()).or_else(default).unwrap_or_default()
    }

    pub(super) fn def(name: &str) -> Option<&'static Def> {
        table::broker().get(name).copied()
    }
}

fn default_long(name: &str) -> Option<i64> {
    Values::def(name).and_then(|def| def.default).and_then(|value| value.parse().ok())
}

/// Settings for which an empty text means something else than none: no cleanup, no look at the host's name.
const EMPTY_SAYS_SOMETHING: &[&str] = &["log.cleanup.policy", "ssl.endpoint.identification.algorithm"];

/// Whether `value` says nothing about a setting that may well be unset. From the environment an empty value says
/// nothing: `${X:-}` makes one in a compose file. Elsewhere an empty text unsets what a weaker source says, and an empty
/// number or boolean that has a default is refused by name, as Kafka does.
pub(super) fn is_as_good_as_none(name: &str, value: &str, origin: &Origin) -> bool {
    let base = table::base_name(name);
    let may_be_unset = match origin {
        Origin::Environment(_) => !EMPTY_SAYS_SOMETHING.contains(&base),
        _ => table::broker().get(base).is_some_and(|def| def.default.is_none() && !def.kind.is_text()),
    };
    value.trim().is_empty() && may_be_unset
}
