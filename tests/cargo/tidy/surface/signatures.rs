//! The types of released items, as text without parameter names and module paths.
//!
//! `compat/signatures.txt` has a line for each: its path, a tab, and its signature. An item with several paths has one line.

use std::collections::BTreeSet;

use quote::ToTokens;
use syn::{FnArg, Generics, Item, Signature};

use super::list::List;
use super::{SIGNATURES, Surface};

pub(super) fn text(syntax: &dyn ToTokens) -> String {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut text = String::new();
    for token in syntax.to_token_stream().to_string().split_whitespace() {
        if token == "::" {
            text.truncate(text.trim_end_matches(is_word).len());
            continue;
        }
        text.extend((text.ends_with(is_word) && token.starts_with(is_word)).then_some(' '));
        text += token;
    }
    text.replace(",)", ")").replace(",>", ">").trim_end_matches(',').to_owned()
}

fn of_generics(generics: &Generics) -> String {
    text(generics) + &text(&generics.where_clause)
}

pub(super) fn of_function(function: &Signature) -> String {
    let of_input = |input: &FnArg| match input {
        FnArg::Receiver(receiver) => text(&receiver.ty),
        FnArg::Typed(typed) => text(&typed.ty),
    };
    let qualifiers = [text(&function.constness), text(&function.asyncness), text(&function.unsafety)].join(" ");
    let inputs = Vec::from_iter(function.inputs.iter().map(of_input)).join(",");
    let signature =
        format!("{} fn{}({inputs}){}", qualifiers.trim(), of_generics(&function.generics), text(&function.output));
    signature.trim().to_owned()
}

/// Empty for an item that has only a name and members.
pub(super) fn of_item(item: &Item) -> String {
    match item {
        Item::Const(it) => text(&it.ty),
        Item::Static(it) => text(&it.ty),
        Item::Fn(it) => of_function(&it.sig),
        Item::Enum(it) => of_generics(&it.generics),
        Item::Struct(it) => of_generics(&it.generics),
        Item::Trait(it) => of_generics(&it.generics) + &text(&it.supertraits),
        Item::Type(it) => format!("{}={}", of_generics(&it.generics), text(&it.ty)),
        _ => String::new(),
    }
}

impl Surface {
    /// The lines for the names of `list`.
    pub(super) fn signatures(&self, list: &List) -> BTreeSet<String> {
        let (mut lines, mut seen) = (BTreeSet::new(), BTreeSet::new());
        for (path, members) in list {
            for id in self.paths.get(path).into_iter().flatten().filter_map(|export| export.target) {
                let signature = &self.definitions.all[id].signature;
                lines
                    .extend((!signature.is_empty() && seen.insert((id, None))).then(|| format!("{path}\t{signature}")));
            }
            for (id, name) in self.targets(path).flat_map(|id| members.iter().map(move |name| (id, name))) {
                let member = self.definitions.all[id].members.get(name).filter(|it| !it.signature.is_empty());
                let member = member.filter(|_| seen.insert((id, Some(name))));
                lines.extend(member.map(|member| format!("{path}({name})\t{}", member.signature)));
            }
        }
        lines
    }

    /// The `recorded` lines that no longer hold. A missing name has a finding of its own.
    pub(super) fn changed_signatures(&self, recorded: &str) -> Vec<String> {
        let mut findings = Vec::new();
        for (name, released) in recorded.lines().filter_map(|line| line.split_once('\t')) {
            let current: Vec<&str> = match name.trim_end_matches(')').split_once('(') {
                Some((path, member)) => {
                    let members = self.targets(path).filter_map(|id| self.definitions.all[id].members.get(member));
                    members.map(|member| member.signature.as_str()).collect()
                }
                None => {
                    let targets = self.paths.get(name).into_iter().flatten().filter_map(|export| export.target);
                    targets.map(|id| self.definitions.all[id].signature.as_str()).collect()
                }
            };
            if !current.is_empty() && !current.contains(&released) {
                let fix = format!("restore it; if a type was only renamed, correct its line in {SIGNATURES}");
                findings.push(format!("{name}: was `{released}`, and is `{}`: {fix}", current[0]));
            }
        }
        findings
    }
}
