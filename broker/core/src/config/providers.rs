//! Resolves the references to config providers in the broker's settings.

use std::collections::BTreeMap;

use jackdaw_security::providers::{PROVIDERS, Providers};

use super::error::ConfigError;
use super::sources::{ConfigSources, read_named_file};
use super::values::Values;
use super::{authorization, table};

/// Whether the setting declares or configures a provider.
pub(super) fn is_declaration(name: &str) -> bool {
    name.strip_prefix(PROVIDERS).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Only static settings declare providers. Otherwise a principal that may alter configs could read any file of the broker.
fn declared(values: &Values) -> Providers {
    Providers::new(|key| values.fixed.get(key).map(|given| given.value.as_str()))
}

/// Replaces the references in the static settings that the broker knows.
pub(super) fn resolve(
    values: &mut Values,
    env: &BTreeMap<String, String>,
    errors: &mut Vec<ConfigError>,
    warnings: &mut Vec<String>,
) {
    let providers = declared(values);
    for (key, given) in values.fixed.iter_mut().filter(|(key, _)| !is_declaration(key)) {
        let base = table::base_name(key);
        let is_known = table::broker().contains_key(base) || authorization::SETTINGS.contains(&base);
        if let Some(warning) = providers.undeclared(&given.value).filter(|_| is_known) {
            warnings.push(format!("{key}: {warning} ({})", given.origin));
        }
        match providers.resolve(&given.value, env, read_named_file) {
            Ok(value) => given.value = value,
            Err(reason) if is_known => {
                errors.push(ConfigError::new(key, None, format!("{key}: {reason}.")).at(&given.origin));
            }
            Err(_) => {}
        }
    }
}

/// Whether the value is one reference and nothing else.
fn is_one_reference(value: &str) -> bool {
    let inner = value.trim().strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    inner.is_some_and(|inner| !inner.contains(['{', '}']))
}

/// The resolved value of a dynamic password or key that is one reference; none for any other value. Values that responses show
/// are never resolved. Neither are references within other text: the errors about PEM text repeat its labels, and repeated
/// references would multiply the size of a file.
///
/// A reference without a value stays as it is, and the store that it belongs to fails to load.
pub(super) fn resolve_dynamic_secret(values: &Values, key: &str) -> Option<String> {
    let value = values.dynamic.get(key).filter(|value| is_one_reference(value))?;
    table::broker().get(table::base_name(key)).filter(|def| def.is_sensitive())?;
    declared(values).resolve(value, &ConfigSources::process_env(), read_named_file).ok()
}

#[cfg(test)]
mod tests;
