//! What metadata and rule sets add to a GUID. Confluent's registry and clients hash their bare strings in this order.

use md5::{Digest, Md5};
use serde_json::Value;

/// Marks metadata or a rule set that exists, and a rule that is disabled.
const MARK: [u8; 1] = [1];
/// Each with its default.
const RULE_MEMBERS: [(&str, &str); 10] = [
    ("name", ""),
    ("doc", ""),
    ("kind", "TRANSFORM"),
    ("mode", "WRITEREAD"),
    ("type", ""),
    ("tags", ""),
    ("params", ""),
    ("expr", ""),
    ("onSuccess", ""),
    ("onFailure", ""),
];

pub(super) fn rules(rule_set: &Value) -> impl Iterator<Item = &Value> {
    ["migrationRules", "domainRules", "encodingRules"].into_iter().filter_map(|it| rule_set[it].as_array()).flatten()
}

pub(super) fn add_metadata(digest: &mut Md5, metadata: &Value) {
    digest.update(MARK);
    ["tags", "properties", "sensitive"].into_iter().for_each(|member| add(digest, &metadata[member]));
}

pub(super) fn add_rule_set(digest: &mut Md5, rule_set: &Value) {
    digest.update(MARK);
    for rule in rules(rule_set) {
        for (member, default) in RULE_MEMBERS {
            add(digest, rule.get(member).unwrap_or(&default.into()));
        }
        if rule["disabled"] == true {
            digest.update(MARK);
        }
    }
    add(digest, &rule_set["enableAt"]);
}

/// The keys of objects are sorted already. An array is a set.
fn add(digest: &mut Md5, value: &Value) {
    match value {
        Value::Null => {}
        Value::String(text) => digest.update(text),
        Value::Bool(_) | Value::Number(_) => digest.update(value.to_string()),
        Value::Array(items) => {
            let mut items = Vec::from_iter(items);
            items.sort_by_key(|it| it.as_str());
            items.dedup();
            items.into_iter().for_each(|item| add(digest, item));
        }
        Value::Object(members) => {
            for (key, member) in members {
                digest.update(key);
                add(digest, member);
            }
        }
    }
}
