//! Names with `*` and `?` in them, which no topic has: several topics at a time.

use std::collections::{BTreeMap, HashSet};

pub use jackdaw_protocol::pattern::matches;

use crate::Topic;

/// Whether several names may be meant.
pub fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?'])
}

/// The topics that are meant, each once, and what means none. A pattern leaves out Kafka's internal topics, which have to be named.
pub fn choose<'a>(asked: &'a [String], known: &'a BTreeMap<String, Topic>) -> (Vec<&'a str>, Vec<&'a str>) {
    let (mut chosen, mut missing): (Vec<&str>, Vec<&str>) = Default::default();
    let mut seen = HashSet::new();
    for text in asked {
        let found: Vec<&str> = match known.get_key_value(text) {
            Some((name, _)) => vec![name],
            None if !is_pattern(text) => Vec::new(),
            None => {
                let meant = known.values().filter(|topic| !topic.internal && matches(text, &topic.name));
                meant.map(|topic| topic.name.as_str()).collect()
            }
        };
        if found.is_empty() {
            missing.push(text);
        }
        chosen.extend(found.into_iter().filter(|name| seen.insert(*name)));
    }
    (chosen, missing)
}

/// The names, the first few of many.
pub fn some(names: &[&str]) -> String {
    const NAMED: usize = 10;
    let named = names.iter().take(NAMED).copied().collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

#[cfg(test)]
mod tests;
