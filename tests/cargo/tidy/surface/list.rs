//! Reads a list of public names. `compat/main.rs` describes the syntax.

use std::collections::{BTreeMap, BTreeSet};

use crate::tree::code_of;

/// Each listed path, with the members that are listed under it.
pub(super) type List = BTreeMap<String, BTreeSet<String>>;

pub(super) fn parse(text: &str) -> List {
    let code = code_of(text);
    let (_, entries) = code.split_once("listed! {").expect("a list is one call of `listed!`");
    let mut list = List::new();
    for (modules, items) in entries.split('}').filter_map(|entry| entry.split_once('{')) {
        for item in items.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let (name, members) = item.trim_end_matches(')').split_once('(').unwrap_or((item, ""));
            for module in modules.split(',') {
                let path = format!("{}::{}", module.trim(), name.trim());
                list.entry(path).or_default().extend(members.split_whitespace().map(str::to_owned));
            }
        }
    }
    list
}
