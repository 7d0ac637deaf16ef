//! Variables that stand for other variables: files, old names and shell commands.

use super::{Defaults, Env, is_bitnami};
use crate::config::error::ConfigError;
use crate::config::sources::{BITNAMI_CLUSTER_ID, INITIAL_CONTROLLERS, key_of_variable};
use crate::config::table;
use crate::config::values::Values;

pub(super) const BOOTSTRAP: &str = "controller.quorum.bootstrap.servers";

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
