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
pub fn is_dynamic(def: &Def) -> bool {
    matches!(def.update, Update::ClusterWide) || def.name == CORDONED_LOG_DIRS || tls::is_dynamic(def)
}

/// Checks names and update modes of the settings kept for one broker (`per_broker`) or for all.
///
/// # Errors
/// An unknown name, or a setting that needs a restart.
pub fn check_names<'a>(names: impl IntoIterator<Item = &'a String>) -> Result<(), NameError> {
    for name in names {
        let Some(def) = table::broker().get(table::base_name(name)) else {
            let nearest = table::nearest(name, table::broker());
            return Err(NameError::Unknown(ConfigError::unknown("broker", name, nearest)));
        };
        if !is_dynamic(def) {
            return Err(NameError::ReadOnly(ConfigError::new(
                name,
                None,
                format!(
                    "Cannot update {name} at run time: change it in the broker's configuration and restart the broker."
                ),
            )));
        }
        if tls::is_dynamic(def) && def.name == name {
            return Err(NameError::ReadOnly(ConfigError::new(
                name,
                None,
                format!("Cannot update {name} of all listeners at run time: name one, as listener.name.NAME.{name}."),
            )));
        }
    }
    Ok(())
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
            format!("Cannot update {name} at run time: change it in the broker's configuration and restart the broker.")
        } else if broker.is_none() {
            format!("Cannot update {name} as the default of all brokers: set it for each broker, which validates it.")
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
        checks::tied_to_dynamic().filter_map(value).collect()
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
        config.controller_quorum_bootstrap_servers.clone_from(&self.controller_quorum_bootstrap_servers);
        Ok(config)
    }

    /// The same for settings that are stored: those that do not hold with this broker's file are left out, and returned as
    /// errors to be logged. All others are in effect.
    pub fn with_stored_dynamic(&self, all: Settings, own: Settings) -> (Self, Vec<ConfigError>) {
        if check_names(all.keys().chain(own.keys())).is_ok()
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
                match self.with_stored(name, &next) {
                    Ok(with_it) => {
                        (config, kept) = (with_it, next);
                        false
                    }
                    Err(reason) => {
                        refused.push(ConfigError::new(
                            name,
                            None,
                            format!("{name}, made at run time for {layer}: {reason}"),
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

    fn with_stored(&self, name: &String, layers: &Layers) -> Result<Self, String> {
        check_names([name]).map_err(|error| error.to_string())?;
        let reasons = |errors: ConfigErrors| errors.0.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        self.with_dynamic(layers.all.clone(), layers.own.clone()).map_err(reasons)
    }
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
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::config::ConfigSources;

    fn map(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
        settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    #[test]
    fn a_setting_of_this_broker_wins_over_that_of_all_and_that_over_the_file() {
        let overrides = vec![("message.max.bytes".to_owned(), "1000".to_owned())];
        let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let all = fixed.with_dynamic(map(&[("message.max.bytes", "2000")]), map(&[])).unwrap();
        let own =
            fixed.with_dynamic(map(&[("message.max.bytes", "2000")]), map(&[("message.max.bytes", "3000")])).unwrap();
        assert_eq!((fixed.message_max_bytes, all.message_max_bytes, own.message_max_bytes), (1000, 2000, 3000));
        assert_eq!(own.topic_defaults.max_message_bytes, 3000);
        assert_eq!(own.with_dynamic(map(&[]), map(&[])).unwrap(), fixed);
    }

    #[test]
    fn a_change_that_breaks_the_size_rule_is_refused() {
        let overrides = vec![("replica.fetch.max.bytes".to_owned(), "2000000".to_owned())];
        let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        fixed.with_dynamic(map(&[("message.max.bytes", "2000000")]), map(&[])).unwrap();
        let error = fixed.with_dynamic(map(&[("message.max.bytes", "2000001")]), map(&[])).unwrap_err().to_string();
        assert!(
            error.contains("message.max.bytes=2000001") && error.contains("replica.fetch.max.bytes=2000000"),
            "{error}"
        );
    }

    #[test]
    fn what_a_broker_tells_of_its_file_is_enough_to_know_what_it_would_refuse() {
        type One = (&'static str, &'static str);
        let (least, buffer) = ("log.cleaner.min.compaction.lag.ms", ("log.cleaner.dedupe.buffer.size", "50000000"));
        let (interval, per_ip) = ("group.consumer.assignment.interval.ms", ("max.connections.per.ip", "0"));
        let longest: One = ("group.consumer.max.assignment.interval.ms", "20000");
        let dirs: One = ("log.dirs", "/a,/b");
        let cases: [(&[One], One, bool); 12] = [
            (&[("log.cleaner.max.compaction.lag.ms", "1000")], (least, "1000"), true),
            (&[("log.cleaner.max.compaction.lag.ms", "1000")], (least, "1001"), false),
            (&[("log.cleaner.threads", "10")], buffer, true),
            (&[("log.cleaner.threads", "100")], buffer, false),
            (&[], ("log.cleaner.threads", "500"), false),
            (&[], (interval, "15001"), false),
            (&[longest], (interval, "15001"), true),
            (&[longest], (interval, "20001"), false),
            (&[], per_ip, false),
            (&[("max.connections.per.ip.overrides", "10.0.0.1:7")], per_ip, true),
            (&[dirs], ("cordoned.log.dirs", "/b"), true),
            (&[dirs], ("cordoned.log.dirs", "/c"), false),
        ];
        for (file, setting, fits) in cases {
            let overrides = file.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
            let config = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
            let (all, none) = (map(&[setting]), Settings::new());
            assert_eq!(config.with_dynamic(all.clone(), none.clone()).is_ok(), fits, "{file:?} {setting:?}");
            let told = config.with_dynamic(map(&[("log.cleaner.threads", "2")]), map(&[])).unwrap().tied_to_dynamic();
            assert_eq!(check_other(&told, &all, &none).is_ok(), fits, "{file:?} {setting:?}, of {told:?}");
            assert_eq!(check_other(&none, &all, &none), Ok(()), "an earlier release tells nothing");
        }
    }

    #[test]
    fn a_value_of_the_wrong_type_is_refused() {
        let error = Config::default().with_dynamic(map(&[("log.segment.bytes", "x")]), map(&[])).unwrap_err();
        assert!(error.to_string().contains("log.segment.bytes"), "{error}");
    }

    #[test]
    fn names_that_need_a_restart_or_do_not_exist_are_refused() {
        let check = |name: &str| check_names([&name.to_owned()]);
        assert_eq!(check("log.retention.ms"), Ok(()));
        assert_eq!(check("leader.replication.throttled.rate"), Ok(()));
        assert_eq!(check("num.recovery.threads.per.data.dir"), Ok(()), "as on Kafka, though only a start reads it");
        assert!(matches!(check("num.partitions"), Err(NameError::ReadOnly(_))));
        assert!(matches!(check("listeners"), Err(NameError::ReadOnly(_))));
        assert!(check("log.retention.msx").unwrap_err().to_string().contains("Did you mean log.retention.ms?"));
    }

    #[test]
    fn client_auth_classes_and_cluster_wide_tls_settings_cannot_be_set_at_run_time() {
        let (none, keystore) = (map(&[]), map(&[("listener.name.ssl.ssl.keystore.location", "/k")]));
        assert_eq!(check_tls_change(Some(1), &none, &keystore), Ok(()));
        assert!(check_tls_change(None, &none, &keystore).unwrap_err().to_string().contains("each broker"));
        for setting in [("listener.name.ssl.ssl.client.auth", "none"), ("listener.name.ssl.ssl.provider", "BCFIPS")] {
            let stored = map(&[setting]);
            assert!(check_tls_change(Some(1), &none, &stored).unwrap_err().to_string().contains(setting.0));
            assert_eq!(check_tls_change(None, &stored, &stored), Ok(()), "an earlier release stored it");
            assert_eq!(check_tls_change(Some(1), &stored, &none), Ok(()));
        }
    }

    #[test]
    fn a_stored_setting_that_no_longer_holds_is_dropped_and_the_rest_kept() {
        let stored = map(&[("message.max.bytes", "5000000"), ("min.insync.replicas", "2"), ("log.roll.ms", "0")]);
        let overrides = vec![("replica.fetch.max.bytes".to_owned(), "2000000".to_owned())];
        let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let (config, dropped) = fixed.with_stored_dynamic(stored, map(&[]));
        let dropped: Vec<_> = dropped.iter().map(|error| error.key.as_str()).collect();
        assert_eq!(dropped, ["log.roll.ms", "message.max.bytes"]);
        assert_eq!(config.message_max_bytes, 1_048_588);
        assert_eq!(config.replica_fetch_max_bytes, Some(2_000_000));
        assert_eq!(config.topic_defaults.min_insync_replicas, 2);
    }

    #[test]
    fn a_stored_setting_that_the_file_contradicts_takes_no_other_with_it() {
        let file = [("log.cleaner.max.compaction.lag.ms", "1000"), ("log.retention.ms", "5000")];
        let overrides = file.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let fixed = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap().config;
        let all = map(&[("log.cleaner.min.compaction.lag.ms", "2000"), ("log.retention.ms", "900000000")]);
        let (config, dropped) = fixed.with_stored_dynamic(all, map(&[("log.segment.delete.delay.ms", "7")]));
        assert_eq!(config.topic_defaults.retention_ms, 900_000_000);
        assert_eq!(config.topic_defaults.file_delete_delay_ms, 7);
        assert_eq!(config.topic_defaults.min_compaction_lag_ms, 0);
        let [error] = &dropped[..] else { panic!("{dropped:?}") };
        let text = error.to_string();
        for part in ["log.cleaner.min.compaction.lag.ms=2000", "all brokers", "log.cleaner.max.compaction.lag.ms=1000"]
        {
            assert!(text.contains(part), "{part} is not in {text}");
        }
    }

    #[test]
    fn stored_settings_that_hold_together_only_are_kept_together_beside_one_that_does_not_hold() {
        let all = map(&[
            ("log.cleaner.dedupe.buffer.size", "1000000000"),
            ("log.cleaner.threads", "500"),
            ("num.partitions", "7"),
        ]);
        let (config, dropped) = Config::default().with_stored_dynamic(map(&[]), all);
        assert_eq!((config.log_cleaner_threads, config.log_cleaner_dedupe_buffer_size), (500, 1_000_000_000));
        assert_eq!(dropped.iter().map(|error| error.key.as_str()).collect::<Vec<_>>(), ["num.partitions"]);
        assert_eq!(config.num_partitions, 1);
    }
}
