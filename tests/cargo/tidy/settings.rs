//! The broker reads a setting from its typed field, so that a misspelled name does not compile. Only `config` knows the names.

use crate::tree::{Source, sources};

/// The crates that can read the broker's `Config`.
const READERS: &[&str] = &["broker/core/src/", "broker/src/", "tools/src/"];
const CONFIG: &str = "broker/core/src/config";
/// The expressions for a `Config`, and the ways to the text of its settings.
const RECEIVERS: &[&str] = &["config", "config()", "config.load()", "broker()"];
const BY_NAME: &[&str] = &[".get(", ".given(", ".values."];

fn finding(source: &Source) -> Option<String> {
    let path = &source.path;
    if path.starts_with(CONFIG) || !READERS.iter().any(|reader| path.starts_with(reader)) {
        return None;
    }
    let code: String = source.product_code().split_whitespace().collect();
    let mut lookups = RECEIVERS.iter().flat_map(|receiver| BY_NAME.iter().map(move |way| format!("{receiver}{way}")));
    let lookup = lookups.find(|lookup| code.contains(lookup))?;
    Some(format!("{path}: `{lookup}` reads a setting by name; give the setting a typed field in {CONFIG}/broker.rs"))
}

#[test]
fn no_setting_is_read_by_name() {
    crate::assert_tidy(sources().iter().filter_map(finding).collect());
}

#[test]
fn a_setting_that_is_read_by_name_is_found() {
    let is_found = |path: &str, code: &str| finding(&Source::new(path, code)).is_some();
    let by_name = "let ms = broker\n    .config()\n    .get(\"replica.socket.timeout.ms\");";
    assert!(is_found("broker/src/a.rs", by_name));
    assert!(is_found("broker/core/src/a.rs", "config.values.given(NAME)"));
    assert!(!is_found("broker/src/a.rs", "broker.config().replica_socket_timeout_ms"));
    assert!(!is_found("broker/core/src/config/a.rs", by_name));
}
