//! The probable causes of errors that are not visible in the failing setting: quotes around its value, and a misspelled name.

use jackdaw_security::properties::is_quoted;

use super::error::ConfigError;
use super::table;
use super::values::Values;

/// Warns about known settings whose values are in quotes. A path or a password is valid with them, but is another one.
pub(super) fn warn_of_quotes(values: &Values, warnings: &mut Vec<String>) {
    for (key, given) in values.fixed.iter().filter(|(_, given)| is_quoted(&given.value)) {
        if let Some(def) = table::broker().get(table::base_name(key)) {
            // A URL may contain a password.
            let value = if def.is_sensitive() || key.ends_with(".url") || key.ends_with(".urls") {
                "(hidden)"
            } else {
                given.value.trim()
            };
            warnings.push(format!("{key}={value} is in quotes, which are part of the value ({})", given.origin));
        }
    }
}

/// Adds the hints to the errors, because the warnings are not shown when startup fails.
pub(super) fn explain(values: &Values, errors: &mut [ConfigError]) {
    let unknown = values.fixed.iter().filter(|(key, _)| !table::broker().contains_key(table::base_name(key)));
    let misspelled: Vec<_> = unknown
        .filter_map(|(key, given)| Some((table::nearest(table::base_name(key), table::broker())?, key, &given.origin)))
        .collect();
    for error in errors {
        let base = table::base_name(&error.key).to_owned();
        match values.fixed.get(&error.key) {
            Some(given) if is_quoted(&given.value) => error.add_hint("The quotes are part of the value: remove them."),
            Some(_) => {}
            None => {
                if let Some((_, key, origin)) = misspelled.iter().find(|(nearest, ..)| *nearest == base) {
                    error.add_hint(&format!("The unknown setting {key} ({origin}) may be a misspelling of {base}."));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
