//! What a dump does not show, for people send dumps to each other: credentials, and settings that hold passwords or keys.

use serde_json::Value;

/// What names of such fields and settings contain, in Kafka's metadata and in ours.
const SECRET: [&str; 10] = [
    "salt",
    "storedKey",
    "stored_key",
    "serverKey",
    "server_key",
    "password",
    "secret",
    "jaas.config",
    "keystore.key",
    "certificate.chain",
];

pub const NOT_SHOWN: &str = "(not shown)";

/// Whether a field or config of this name holds a secret.
pub fn is_secret(name: &str) -> bool {
    SECRET.iter().any(|part| name.contains(part))
}

/// Takes them out of all that is in there.
pub fn hide(value: &mut Value) {
    match value {
        Value::Array(all) => all.iter_mut().for_each(hide),
        Value::Object(fields) => {
            // Kafka's records have the name of a setting in one field, and what it is in another.
            let is_setting = fields.get("name").and_then(Value::as_str).is_some_and(is_secret);
            for (name, value) in fields {
                match value {
                    Value::String(text) if is_secret(name) || is_setting && name == "value" => {
                        NOT_SHOWN.clone_into(text);
                    }
                    // The client properties of a mirror. Any of them, such as a URL, may contain a credential.
                    Value::Object(all) if name == "properties" && all.values().all(Value::is_string) => {
                        all.values_mut().for_each(|value| *value = NOT_SHOWN.into());
                    }
                    value => hide(value),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
