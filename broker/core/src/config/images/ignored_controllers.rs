//! Rejects a node without controllers whose configuration was meant to name some.
//!
//! A node that ignores the variable with its voters forms its own cluster, and accepts records that the others never see.

use super::variables::BOOTSTRAP;
use super::{Env, VOTERS};
use crate::config::error::ConfigError;
use crate::config::sources::mounts::is_in_image;
use crate::config::sources::{INITIAL_CONTROLLERS, host_name, key_of_variable};
use crate::config::values::Values;
use crate::config::{quorum, table};

/// The suffixes of variables whose value is stored elsewhere, as they appear in a setting's name.
const INDIRECT: [&str; 2] = [".file", ".command"];

pub(in crate::config) fn check(values: &Values, env: &Env, has_cluster_id: bool, errors: &mut Vec<ConfigError>) {
    if [VOTERS, BOOTSTRAP].iter().any(|key| !values.list(key).is_empty()) {
        return;
    }
    for (key, given) in values.fixed.iter().filter(|(key, _)| !table::broker().contains_key(key.as_str())) {
        if let Some(meant) = meant_setting(key, &given.value).filter(|_| may_name_others(key, &given.value, values)) {
            errors.push(misspelled(key, meant).at(&given.origin));
        }
    }
    // Outside the image, the environment also has the variables of other programs.
    for (name, value) in env.iter().filter(|(name, _)| is_in_image(env) && !name.starts_with("KAFKA_")) {
        let key = name.to_ascii_lowercase().replace('_', ".");
        if let Some(meant) = meant_variable(&key).filter(|_| may_name_others(&key, value, values)) {
            errors.push(misspelled(name, &meant));
        }
    }
    // A compose file leaves a variable empty if the one that it refers to is not set.
    let names_controllers =
        |name: &str| name == INITIAL_CONTROLLERS || key_of_variable(name).is_some_and(|key| is_quorum_setting(&key));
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

fn misspelled(name: &str, meant: &str) -> ConfigError {
    let message = format!(
        "{name} is not a setting, and without it this node would form its own cluster. Did you mean {meant}? If this is the only \
         node, remove it."
    );
    ConfigError::new(name, None, message)
}

fn is_quorum_setting(key: &str) -> bool {
    key == VOTERS || key == BOOTSTRAP
}

/// The entries of a list, also if it has the wrong separator.
fn entries(value: &str) -> Vec<&str> {
    value.split(|it: char| it.is_whitespace() || it == ',' || it == ';').filter(|entry| !entry.is_empty()).collect()
}

/// The quorum setting that the unknown setting `key` resembles, by its value or its name.
fn meant_setting(key: &str, value: &str) -> Option<&'static str> {
    let is_voter = |entry: &&str| {
        let without_directory = entry.rsplit_once(':').map_or(*entry, |(voter, _)| voter);
        quorum::voter(entry).or_else(|| quorum::voter(without_directory)).is_some()
    };
    if entries(value).iter().all(is_voter) {
        return Some(VOTERS);
    }
    table::nearest(key, table::broker()).filter(|meant| key.contains("quorum") && is_quorum_setting(meant))
}

/// The variable for the controllers that `key` equals, apart from its prefix.
fn meant_variable(key: &str) -> Option<String> {
    let key = INDIRECT.iter().find_map(|suffix| key.strip_suffix(suffix)).unwrap_or(key);
    let meant = [VOTERS, BOOTSTRAP, "initial.controllers"].into_iter().find(|meant| key.ends_with(meant))?;
    Some(format!("KAFKA_{}", meant.to_ascii_uppercase().replace('.', "_")))
}

/// False if `value` is empty or names only this node, so that ignoring it changes nothing.
fn may_name_others(key: &str, value: &str, values: &Values) -> bool {
    let is_own_host = |host: &str| {
        let listeners = [values.list("listeners"), values.list("advertised.listeners")].concat();
        ["localhost", "127.0.0.1", "::1"].contains(&host)
            || host_name().is_some_and(|own| own == host)
            || listeners.iter().any(|listener| listener.contains(&format!("://{host}:")))
    };
    match entries(value)[..] {
        [] => false,
        _ if INDIRECT.iter().any(|suffix| key.ends_with(suffix)) => true,
        [entry] => match entry.split_once('@') {
            Some((id, _)) => id.trim().parse::<i32>().is_ok_and(|id| id != values.int("node.id")),
            None => quorum::host_and_port(entry).is_some_and(|(host, _)| !is_own_host(host)),
        },
        _ => true,
    }
}
