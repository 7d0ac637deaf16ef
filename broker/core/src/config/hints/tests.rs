#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use crate::config::{Config, ConfigSources};

/// The errors, or else the warnings, of a file.
fn messages(text: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("server.properties");
    std::fs::write(&file, text).unwrap();
    let loaded = Config::load(&ConfigSources { file: Some(file), ..ConfigSources::default() });
    loaded.map_or_else(|errors| errors.to_string(), |loaded| loaded.warnings.join("\n"))
}

#[test]
fn quotes_and_misspelled_names_are_reported_with_key_value_and_line() {
    for (text, expected) in [
        ("\nnum.partitions=\"3\"", &["num.partitions", "\"3\"", "properties:2", "remove them"][..]),
        ("listeners='PLAINTEXT://:1'", &["'PLAINTEXT://:1'", "properties:1", "remove them"]),
        ("log.dirs=\"/data\"", &["log.dirs=\"/data\" is in quotes", "properties:1"]),
        ("ssl.key.password=\"geheim\"", &["ssl.key.password=(hidden) is in quotes"]),
        ("sasl.oauthbearer.jwks.endpoint.url='https://a:geheim@issuer.example'", &["url=(hidden) is in quotes"]),
        (
            "listeners=SASL_SSL://:1\nsasl.enabled.mechanism=PLAIN",
            &["sasl.enabled.mechanism (", "properties:2) may be"],
        ),
    ] {
        let messages = messages(text);
        assert!(expected.iter().all(|part| messages.contains(part)) && !messages.contains("geheim"), "{messages}");
    }
}
