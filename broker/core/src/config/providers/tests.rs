#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use super::*;
use crate::config::{Config, ConfigErrors, Loaded};

const DECLARED: &str = "config.providers=env,dir\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n";

fn load(text: &str) -> Result<Loaded, ConfigErrors> {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("server.properties");
    std::fs::write(&file, text).unwrap();
    let env = BTreeMap::from([("ORDINAL".to_owned(), "7".to_owned())]);
    Config::load(&ConfigSources { file: Some(file), env, ..ConfigSources::default() })
}

#[test]
fn references_are_resolved_before_values_are_checked() {
    let loaded = load(&format!("{DECLARED}node.id=${{env:ORDINAL}}\nbroker.rack=zone-${{env:ORDINAL}}\n")).unwrap();
    assert_eq!((loaded.config.node_id, loaded.config.values.effective("broker.rack")), (7, Some("zone-7")));
    assert_eq!(loaded.warnings, Vec::<String>::new());
}

#[test]
fn an_unresolved_reference_is_one_error_with_its_line() {
    let errors = load(&format!("{DECLARED}node.id=${{env:UNSET}}\nof.a.plugin=${{env:UNSET}}\n")).unwrap_err();
    let text = errors.to_string();
    assert_eq!(errors.0.len(), 1, "{text}");
    assert!(text.contains("node.id: cannot resolve ${env:UNSET}") && text.contains("server.properties:4"), "{text}");
}

#[test]
fn a_reference_to_an_undeclared_provider_is_literal_as_in_kafka() {
    let loaded = load("broker.rack=${env:ORDINAL}\n").unwrap();
    assert_eq!(loaded.config.values.effective("broker.rack"), Some("${env:ORDINAL}"));
    assert!(loaded.warnings[0].contains("add env to config.providers"), "{:?}", loaded.warnings);
}

#[test]
fn dynamic_settings_resolve_only_secrets_and_only_with_static_providers() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("secret"), "geheim").unwrap();
    let resolved = |file: &str, key: &str| {
        let mut values = load(file).unwrap().config.values;
        let declarations = DECLARED.lines().filter_map(|line| line.split_once('='));
        values.dynamic.extend(declarations.map(|(key, value)| (key.to_owned(), value.to_owned())));
        values.dynamic.insert(key.to_owned(), format!("${{dir:{}:secret}}", dir.path().display()));
        resolve_dynamic_secret(&values, key)
    };
    let password = "listener.name.a.ssl.keystore.password";
    assert_eq!(resolved(DECLARED, password).as_deref(), Some("geheim"));
    assert_ne!(resolved("", password).as_deref(), Some("geheim"));
    assert_eq!(resolved(DECLARED, "listener.name.a.ssl.keystore.location"), None);
}

#[test]
fn a_dynamic_secret_is_resolved_only_if_it_is_one_reference() {
    for value in ["${env:A}", " ${dir:/run:a}\n"] {
        assert!(is_one_reference(value), "{value}");
    }
    for value in ["a${env:A}", "${env:A}a", "${env:A}${env:A}", "${a ${env:A}", "${", ""] {
        assert!(!is_one_reference(value), "{value}");
    }
}
