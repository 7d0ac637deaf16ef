//! Settings that change while the broker runs (KIP-226): for one broker, or as the default of all.
//!
//! They are metadata, so they outlive a restart. A change is checked together with all that stands, before it is
//! written; a later change of the file may make a stored value invalid, which must not keep the broker from starting.

use std::collections::BTreeMap;
use std::fmt;

use super::alter::Settings;
use super::broker::Config;
use super::checks;
use super::definition::{Def, Update};
use super::error::{ConfigError, ConfigErrors};
use super::load;
use super::table;
use super::tls;
use super::values::Values;

/// Of the settings for one broker, this alone has nothing to do with listeners.
const CORDONED_LOG_DIRS: &str = "cordoned.log.dirs";

/// Whether the setting can change without a restart. Kafka would also change listeners, setting by setting and per broker; Jackdaw
/// reads those at start only, but their keys and certificates whenever they change.
pub(crate) fn is_dynamic(def: &Def) -> bool {
    matches!(def.update, Update::ClusterWide) || def.name == CORDONED_LOG_DIRS || tls::is_dynamic(def)
}

/// Checks names and update modes of the settings kept for one broker (`per_broker`) or for all.
///
/// # Errors
/// An unknown name, or a setting that needs a restart.
pub(crate) fn check_names<'a>(names: impl IntoIterator<Item = &'a String>) -> Result<(), NameError> {
    for name in names {
        let Some(def) = table::broker().get(table::base_name(name)) else {
            let nearest = table::nearest(name, table::broker());
            return Err(NameError::Unknown(ConfigError::unknown("broker", name, nearest)));
        };
        if !is_dynamic(def) {
            return Err(NameError::ReadOnly(ConfigError::new(name, None, needs_restart(name))));
        }
        if tls::is_dynamic(def) && def.name == name {
            return Err(NameError::ReadOnly(ConfigError::new(
                name,
                None,
                format!(
                    "These security configs can be dynamically updated only per-listener using the listener prefix: \
                     [{name}]. Set listener.name.NAME.{name}."
                ),
            )));
        }
    }
    Ok(())
}

fn needs_restart(name: &str) -> String {
    format!(
        "Cannot update these configs dynamically: [{name}]. Change it in the broker's configuration and restart the broker."
    )
}

/// TLS settings that decide whether peers are verified at all. As in Kafka, a running listener keeps them.
const FIXED_TLS: [&str; 2] = ["ssl.client.auth", "ssl.endpoint.identification.algorithm"];

/// Checks the TLS settings that a request adds or changes, for one broker or, without `broker`, as the default of all. Values that
/// earlier releases stored stay in effect, since dropping them could open a listener, and they can be deleted.
///
/// # Errors
/// A setting that needs a restart or a broker id, or that names a Java class.
pub fn check_tls_change(broker: Option<i32>, before: &Settings, after: &Settings) -> Result<(), NameError> {
    for (name, value) in after.iter().filter(|(name, value)| before.get(*name) != Some(*value)) {
        let Some(def) = table::broker().get(table::base_name(name)).filter(|def| tls::is_dynamic(def)) else {
            continue;
        };
        checks::classes::check_one(name, value).map_err(NameError::ReadOnly)?;
        let message = if FIXED_TLS.contains(&def.name) {
            needs_restart(name)
        } else if broker.is_none() {
            format!(
                "Cannot update these configs at default cluster level, broker id must be specified: [{name}]. Set it \
                 for each broker, which validates it."
            )
        } else {
            continue;
        };
        return Err(NameError::ReadOnly(ConfigError::new(name, None, message)));
    }
    Ok(())
}

/// Checks settings of another broker made at run time, for `all` brokers and for its `own`: each value for itself, and all of
/// them against each other and against what is known of its `file` by [`Config::tied_to_dynamic`].
///
/// # Errors
/// All that is wrong.
pub fn check_other(file: &Settings, all: &Settings, own: &Settings) -> Result<(), ConfigErrors> {
    let check = |(name, value): (&String, &String)| load::check_type(name, value).err();
    let mut errors: Vec<_> = all.iter().chain(own).filter_map(check).collect();
    let mut below = file.clone();
    below.extend(all.clone());
    let values = Values { fixed: BTreeMap::new(), dynamic_default: below, dynamic: own.clone() };
    checks::check_given(&values, &mut errors);
    if errors.is_empty() { Ok(()) } else { Err(ConfigErrors(errors)) }
}

/// The same for a broker of whose file nothing is known.
///
/// # Errors
/// All that is wrong.
pub fn check_for_any(all: &Settings, own: &Settings) -> Result<(), ConfigErrors> {
    check_other(&Settings::new(), all, own)
}

/// Why a name was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error(transparent)]
    Unknown(ConfigError),
    #[error(transparent)]
    ReadOnly(ConfigError),
}

impl Config {
    /// What this broker's file says, or leaves at its default, of the settings that must go with some made at run time. By it
    /// others know what this broker could not take.
    pub fn tied_to_dynamic(&self) -> Settings {
        let file = Values { fixed: self.values.fixed.clone(), ..Values::default() };
        let value = |name: &str| Some((name.to_owned(), file.effective(name)?.to_owned()));
        // Only if the file names it: the controller must distinguish an operator's 1 from the default.
        let min_isr =
            self.static_min_insync_replicas.map(|it| (super::default_min_isr::MIN_ISR.to_owned(), it.to_string()));
        checks::tied_to_dynamic().filter_map(value).chain(min_isr).collect()
    }

    /// This configuration with other settings made at run time: `all`, the default of all brokers,
    /// below `own`, those of this broker.
    ///
    /// # Errors
    /// All that would be wrong.
    pub fn with_dynamic(
        &self,
        all: BTreeMap<String, String>,
        own: BTreeMap<String, String>,
    ) -> Result<Self, ConfigErrors> {
        let values = Values { fixed: self.values.fixed.clone(), dynamic_default: all, dynamic: own };
        let mut errors: Vec<_> = (values.dynamic_default.iter().chain(&values.dynamic))
            .filter_map(|(name, value)| load::check_type(name, value).err())
            .collect();
        checks::check(&values, &mut errors);
        if !errors.is_empty() {
            return Err(ConfigErrors(errors));
        }
        let mut config = Self::from_values(values, self.listeners.clone(), self.controller_listeners.clone());
        config.inter_broker_listener_name.clone_from(&self.inter_broker_listener_name);
        config.cluster_id.clone_from(&self.cluster_id);
        config.sasl.clone_from(&self.sasl);
        config.memory.unflushed_bytes = self.memory.unflushed_bytes;
        config.controller_quorum_bootstrap_servers.clone_from(&self.controller_quorum_bootstrap_servers);
        Ok(config)
    }

    /// The same for settings that are stored: those that do not hold with this broker's file are left out, and returned as
    /// errors to be logged. All others are in effect.
    pub fn with_stored_dynamic(&self, all: Settings, own: Settings) -> (Self, Vec<ConfigError>) {
        if all.iter().chain(&own).all(|(name, value)| check_stored(name, value).is_ok())
            && let Ok(config) = self.with_dynamic(all.clone(), own.clone())
        {
            return (config, Vec::new());
        }
        let mut kept = Layers::default();
        let mut config = self.with_dynamic(Settings::new(), Settings::new()).unwrap_or_else(|_| self.clone());
        let mut waiting: Vec<_> = all.into_iter().map(|setting| (Layer::All, setting)).collect();
        waiting.extend(own.into_iter().map(|setting| (Layer::Own, setting)));
        // One by one, and again for as long as that helps: a setting may hold only beside another one.
        loop {
            let mut refused = Vec::new();
            let before = waiting.len();
            waiting.retain(|(layer, (name, value))| {
                let next = kept.with(*layer, name, value);
                match self.with_stored(name, value, &next) {
                    Ok(with_it) => {
                        (config, kept) = (with_it, next);
                        false
                    }
                    Err(reason) => {
                        refused.push(ConfigError::new(
                            name,
                            None,
                            format!("{name}, set dynamically for {layer}: {reason}"),
                        ));
                        true
                    }
                }
            });
            if waiting.len() == before || waiting.is_empty() {
                return (config, refused);
            }
        }
    }

    fn with_stored(&self, name: &String, value: &str, layers: &Layers) -> Result<Self, String> {
        check_stored(name, value)?;
        let reasons = |errors: ConfigErrors| errors.0.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        self.with_dynamic(layers.all.clone(), layers.own.clone()).map_err(reasons)
    }
}

/// Checks a stored setting by itself. A Java class is reported and left out instead of failing startup, because only a running
/// cluster can delete it.
fn check_stored(name: &String, value: &str) -> Result<(), String> {
    check_names([name]).map_err(|error| error.to_string())?;
    checks::classes::check_one(name, value).map_err(|error| error.to_string())
}

/// Whom a setting made at run time is for.
#[derive(Clone, Copy)]
enum Layer {
    All,
    Own,
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::All => "all brokers",
            Self::Own => "this broker",
        })
    }
}

#[derive(Clone, Default)]
struct Layers {
    all: Settings,
    own: Settings,
}

impl Layers {
    fn with(&self, layer: Layer, name: &str, value: &str) -> Self {
        let mut layers = self.clone();
        let settings = match layer {
            Layer::All => &mut layers.all,
            Layer::Own => &mut layers.own,
        };
        settings.insert(name.to_owned(), value.to_owned());
        layers
    }
}

#[cfg(test)]
mod tests;
