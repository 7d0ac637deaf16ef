use serde_json::json;

use super::*;

#[test]
fn passwords_and_credentials_are_taken_out_wherever_they_stand_and_names_stay() {
    let mut value = json!([
        {"configs": {"listener.name.a.ssl.key.password": "geheim", "retention.ms": "5"}},
        {"name": "ssl.keystore.password", "value": "geheim"},
        {"mirror": {"properties": {"sasl.oauthbearer.token.endpoint.url": "https://a:geheim@host"}}},
        {"name": "password-resets", "partitions": 3},
        {"scram": {"salty": {"SCRAM-SHA-256": {"stored_key": "geheim", "iterations": 4096}}}},
    ]);
    hide(&mut value);
    let text = value.to_string();
    assert!(!text.contains("geheim"), "{text}");
    assert!(
        ["\"retention.ms\":\"5\"", "password-resets", "salty", "4096"].iter().all(|part| text.contains(part)),
        "{text}"
    );
}
