//! Variables that stand for other variables, and those that must stop the startup.
//!
//! A node that ignores the variable with its voters forms its own cluster, and accepts records that the others never see.

use super::{Defaults, Env, VOTERS, is_bitnami};
use crate::config::error::ConfigError;
use crate::config::sources::mounts::is_in_image;
use crate::config::sources::{BITNAMI_CLUSTER_ID, key_of_variable};
use crate::config::values::Values;
use crate::config::{definition, quorum, table};

pub(super) const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";
pub(super) const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";

/// The variables that `NAME_FILE` overrides, except for those that [`Defaults::variable`] reads.
const FROM_FILES: [&str; 5] = [
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CLUSTER_ID",
    BITNAMI_CLUSTER_ID,
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_OPTS",
];

/// Old names in Bitnami's image, each with its current name.
const BITNAMI_ALIASES: [(&str, &str); 4] = [
    ("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"),
    ("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS"),
    ("KAFKA_MAX_MESSAGE_BYTES", "KAFKA_CFG_MESSAGE_MAX_BYTES"),
    ("KAFKA_SEGMENT_BYTES", "KAFKA_CFG_LOG_SEGMENT_BYTES"),
];

/// The environment with files read and old names replaced.
pub(in crate::config) fn resolve(env: &Env, errors: &mut Vec<ConfigError>) -> Env {
    let mut resolved = env.clone();
    let mut defaults = Defaults { values: &mut Values::default(), env, errors };
    for name in FROM_FILES {
        if resolved.remove(&format!("{name}_FILE")).is_some()
            && let Some(value) = defaults.variable(name)
        {
            resolved.insert(name.to_owned(), value);
        }
    }
    for (old, current) in BITNAMI_ALIASES.into_iter().filter(|_| is_bitnami(env)) {
        if let Some(value) = resolved.remove(old) {
            resolved.entry(current.to_owned()).or_insert(value);
        }
    }
    for (name, _) in env.iter().filter(|(_, command)| !command.trim().is_empty()) {
        if let Some(plain) = computed_by(name) {
            let message = format!(
                "{name} is a shell command, which only the start script of Jackdaw's default image runs. Remove it, and set {plain} \
                 to its result."
            );
            defaults.fail(name, message);
        }
    }
    resolved
}

/// The variable whose value the command in `name` computes.
fn computed_by(name: &str) -> Option<&str> {
    match name.strip_suffix("_COMMAND")? {
        "BROKER_ID" => Some("KAFKA_NODE_ID"),
        "RACK" => Some("KAFKA_BROKER_RACK"),
        INITIAL_CONTROLLERS => Some(INITIAL_CONTROLLERS),
        plain => key_of_variable(plain).is_some_and(|key| table::broker().contains_key(key.as_str())).then_some(plain),
    }
}

/// Rejects a node without controllers whose configuration was meant to name some.
pub(in crate::config) fn check_controllers(
    values: &Values,
    env: &Env,
    has_cluster_id: bool,
    errors: &mut Vec<ConfigError>,
) {
    if [VOTERS, BOOTSTRAP].iter().any(|key| !values.list(key).is_empty()) {
        return;
    }
    let is_quorum = |key: &str| key == VOTERS || key == BOOTSTRAP;
    for (key, given) in values.fixed.iter().filter(|(key, _)| !table::broker().contains_key(key.as_str())) {
        let entries = definition::list(&given.value);
        let is_voter = |entry: &&str| {
            let without_directory = entry.rsplit_once(':').map_or(*entry, |(voter, _)| voter);
            quorum::voter(entry).or_else(|| quorum::voter(without_directory)).is_some()
        };
        let nearest =
            || table::nearest(key, table::broker()).filter(|meant| key.contains("quorum") && is_quorum(meant));
        let meant = if entries.iter().all(is_voter) { Some(VOTERS) } else { nearest() };
        if let Some(meant) = meant.filter(|_| entries.len() > 1) {
            let message = format!(
                "{key} is not a setting, and without it this node would form its own cluster. Did you mean {meant}?"
            );
            errors.push(ConfigError::new(key, None, message).at(&given.origin));
        }
    }
    // Outside the image, the environment also has the variables of other programs.
    for (name, value) in env.iter().filter(|(name, _)| is_in_image(env) && key_of_variable(name).is_none()) {
        let dotted = name.to_ascii_lowercase().replace('_', ".");
        let meant = [VOTERS, BOOTSTRAP].into_iter().find(|key| dotted.ends_with(key));
        if let Some(meant) = meant.filter(|_| definition::list(value).len() > 1) {
            let variable = meant.to_ascii_uppercase().replace('.', "_");
            let message = format!(
                "{name} is not a setting, and without it this node would form its own cluster. Did you mean \
                 KAFKA_{variable}?"
            );
            errors.push(ConfigError::new(name, None, message));
        }
    }
    // A compose file leaves a variable empty if the one that it refers to is not set.
    let names_controllers =
        |name: &str| name == INITIAL_CONTROLLERS || key_of_variable(name).is_some_and(|key| is_quorum(&key));
    for (name, _) in
        env.iter().filter(|(name, value)| has_cluster_id && value.trim().is_empty() && names_controllers(name))
    {
        let message = format!(
            "{name} is empty, so this node would form its own cluster under the shared cluster id. List the controllers in it, or \
             remove it if this is the only node."
        );
        errors.push(ConfigError::new(name, None, message));
    }
}
