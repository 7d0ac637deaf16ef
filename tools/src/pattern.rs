//! Names with `*` and `?` in them, which no topic has: several topics at a time.

use std::collections::BTreeMap;

use crate::client::Topic;

/// Whether several names may be meant.
pub(crate) fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?'])
}

/// Whether `name` is as the pattern says: `*` stands for any text, `?` for one letter.
pub(crate) fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name) = (pattern.as_bytes(), name.as_bytes());
    let (mut at, mut in_name) = (0, 0);
    // Behind the last star, and where it ends in the name so far.
    let mut star: Option<(usize, usize)> = None;
    while in_name < name.len() {
        match pattern.get(at) {
            Some(b'*') => {
                at += 1;
                star = Some((at, in_name));
            }
            Some(letter) if *letter == b'?' || *letter == name[in_name] => (at, in_name) = (at + 1, in_name + 1),
            _ => {
                let Some((behind, end)) = star else { return false };
                (at, in_name) = (behind, end + 1);
                star = Some((behind, end + 1));
            }
        }
    }
    pattern[at..].iter().all(|letter| *letter == b'*')
}

/// The topics that are meant, each once, and what means none. A pattern leaves out Kafka's internal topics, which have to be named.
pub(crate) fn choose<'a>(asked: &'a [String], known: &'a BTreeMap<String, Topic>) -> (Vec<&'a str>, Vec<&'a str>) {
    let (mut chosen, mut missing): (Vec<&str>, Vec<&str>) = Default::default();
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
        let new: Vec<&str> = found.into_iter().filter(|name| !chosen.contains(name)).collect();
        chosen.extend(new);
    }
    (chosen, missing)
}

/// The names, the first few of many.
pub(crate) fn some(names: &[&str]) -> String {
    const NAMED: usize = 10;
    let named = names.iter().take(NAMED).copied().collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

#[cfg(test)]
mod tests;
