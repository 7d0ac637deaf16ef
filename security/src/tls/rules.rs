//! `ssl.principal.mapping.rules`, which map the subject of a certificate to a principal.

use fancy_regex::{Captures, Regex};
use rustls::pki_types::CertificateDer;

use super::java_regex::{self, Translated};
use super::names::subject;
use crate::Principal;

/// The first rule that matches a subject determines the principal.
#[derive(Clone, Debug)]
pub struct Rules {
    rules: Vec<Rule>,
    text: String,
}

#[derive(Clone, Debug)]
enum Rule {
    /// The name as it is.
    Default,
    Rewrite {
        pattern: Pattern,
        replacement: String,
        case: Case,
    },
}

/// A regular expression in Java's syntax. The rules for Kerberos principals use it too.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    whole: Box<Regex>,
    anywhere: Box<Regex>,
    /// The name of each group, by its number.
    groups: Vec<Option<String>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Kept,
    Lower,
    Upper,
}

/// A certificate that no rule matches.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no rule of ssl.principal.mapping.rules={rules} matches {name}: add one, or DEFAULT at the end")]
pub struct NoRule {
    /// The certificate's subject.
    pub name: String,
    /// The rules.
    pub rules: String,
}

impl Rules {
    /// Reads `DEFAULT` and `RULE:pattern/replacement/`, with an `L` or `U` after it for lower or upper case.
    ///
    /// # Errors
    /// What cannot be read, and why.
    pub fn parse(text: &str) -> Result<Rules, String> {
        let (mut rules, mut rest) = (Vec::new(), text.trim());
        while !rest.is_empty() {
            let (rule, behind) = rule(rest)?;
            rules.extend(rule);
            let behind = behind.trim_start();
            rest = match behind.strip_prefix(',') {
                Some(next) => next.trim_start(),
                None if behind.is_empty() => behind,
                None => return Err(format!("unexpected {behind:?} after a rule: rules are separated by commas")),
            };
        }
        Ok(Rules { rules, text: text.to_owned() })
    }

    /// The principal of a certificate.
    ///
    /// # Errors
    /// No rule matches its subject.
    pub fn principal(&self, certificate: &CertificateDer<'_>) -> Result<Principal, NoRule> {
        let Some(name) = subject(certificate) else {
            return Err(NoRule { name: "a certificate that cannot be read".to_owned(), rules: self.text.clone() });
        };
        match self.rules.iter().find_map(|rule| rule.apply(&name)) {
            Some(Ok(name)) => Ok(Principal::user(name)),
            // A later rule could give the client the principal of another, so none is tried.
            Some(Err(Failed(why))) => Err(NoRule { name: format!("{name} ({why})"), rules: self.text.clone() }),
            None => Err(NoRule { name, rules: self.text.clone() }),
        }
    }
}

/// The first rule, none for an empty one, and the text after it.
fn rule(text: &str) -> Result<(Option<Rule>, &str), String> {
    if text.starts_with(',') {
        return Ok((None, text));
    }
    if let Some(behind) = text.strip_prefix("DEFAULT") {
        return Ok((Some(Rule::Default), behind));
    }
    let unread = || {
        format!(
            "{text:?} is not a valid rule: a rule is DEFAULT, or RULE:pattern/replacement/ optionally followed by L \
             or U"
        )
    };
    let body = text.strip_prefix("RULE:").ok_or_else(unread)?;
    let (pattern, body) = to_slash(body).ok_or_else(unread)?;
    let (replacement, behind) = to_slash(body).ok_or_else(unread)?;
    let (case, behind) = match behind.as_bytes().first() {
        Some(b'L') => (Case::Lower, &behind[1..]),
        Some(b'U') => (Case::Upper, &behind[1..]),
        _ => (Case::Kept, behind),
    };
    Ok((Some(Rule::Rewrite { pattern: Pattern::new(pattern)?, replacement: replacement.to_owned(), case }), behind))
}

/// Splits at the first slash that has no backslash before it.
fn to_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let at = text.bytes().position(|byte| {
        let is_end = byte == b'/' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })?;
    Some((&text[..at], &text[at + 1..]))
}

/// Why a rule cannot be applied to a subject.
pub(crate) struct Failed(pub(crate) &'static str);

/// As in Kafka. Copying the text would give all clients the same principal.
const UNKNOWN_GROUP: Failed = Failed("the matching rule uses a ${NAME} that its pattern does not define");
const TOO_COMPLEX: Failed = Failed("a pattern exceeded the backtracking limit");

impl Rule {
    /// None if the rule does not match.
    fn apply(&self, name: &str) -> Option<Result<String, Failed>> {
        let Rule::Rewrite { pattern, replacement, case } = self else {
            return Some(Ok(name.to_owned()));
        };
        match pattern.matches(name) {
            Ok(true) => Some(pattern.replace(name, replacement, usize::MAX).map(|name| case.apply(name))),
            Ok(false) => None,
            Err(failed) => Some(Err(failed)),
        }
    }
}

impl Case {
    pub(crate) fn apply(self, name: String) -> String {
        match self {
            Case::Kept => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}

impl Pattern {
    pub(crate) fn new(java: &str) -> Result<Pattern, String> {
        let invalid = |reason: String| format!("the pattern {java:?} is invalid: {reason}");
        let Translated { pattern, groups } = java_regex::translate(java).map_err(invalid)?;
        let regex = |text: &str| Regex::new(text).map(Box::new).map_err(|error| invalid(error.to_string()));
        Ok(Pattern { whole: regex(&format!("^(?:{pattern})$"))?, anywhere: regex(&pattern)?, groups })
    }

    /// Whether it matches all of the name.
    pub(crate) fn matches(&self, name: &str) -> Result<bool, Failed> {
        self.whole.is_match(name).map_err(|_| TOO_COMPLEX)
    }

    /// Whether each `$` of a replacement is escaped, or is followed by a name or by the number of a group.
    pub(crate) fn has_groups_of(&self, replacement: &str) -> bool {
        let is_group = |c: char| c == '{' || c.to_digit(10).is_some_and(|n| self.anywhere.captures_len() > n as usize);
        replacement.replace(r"\\", "_").replace(r"\$", "_").split('$').skip(1).all(|rest| rest.starts_with(is_group))
    }

    /// Replaces up to `limit` matches. As in Java, a pattern that matches the empty string matches once more at the end.
    pub(crate) fn replace(&self, name: &str, replacement: &str, limit: usize) -> Result<String, Failed> {
        let (mut made, mut at, mut copied) = (String::new(), 0, 0);
        for _ in 0..limit {
            let Some(found) = self.anywhere.captures_from_pos(name, at).map_err(|_| TOO_COMPLEX)? else { break };
            let Some(all) = found.get(0) else { break };
            made.push_str(&name[copied..all.start()]);
            expand(&self.groups, &found, replacement, &mut made)?;
            copied = all.end();
            at = match name[all.end()..].chars().next() {
                _ if !all.as_str().is_empty() => all.end(),
                Some(next) => all.end() + next.len_utf8(),
                None => break,
            };
        }
        Ok(made + &name[copied..])
    }
}

/// `$1` is the first group, as many digits as there are groups for; `${name}` is a named group; `\` takes the next
/// character as it is.
fn expand(
    groups: &[Option<String>],
    found: &Captures<'_, str>,
    replacement: &str,
    into: &mut String,
) -> Result<(), Failed> {
    let mut rest = replacement.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => into.extend(rest.next()),
            '$' if rest.as_str().starts_with('{') => {
                let (name, after) = rest.as_str()[1..].split_once('}').ok_or(UNKNOWN_GROUP)?;
                let number = groups.iter().position(|known| known.as_deref() == Some(name)).ok_or(UNKNOWN_GROUP)?;
                into.push_str(found.get(number).map_or("", |group| group.as_str()));
                rest = after.chars();
            }
            '$' => match group(found, rest.as_str()) {
                Some((text, digits)) => {
                    into.push_str(text);
                    rest = rest.as_str()[digits..].chars();
                }
                None => into.push('$'),
            },
            c => into.push(c),
        }
    }
    Ok(())
}

fn group<'a>(found: &Captures<'a, str>, digits: &str) -> Option<(&'a str, usize)> {
    let count = digits.bytes().take_while(u8::is_ascii_digit).count();
    let number = |len: &usize| digits[..*len].parse::<usize>().is_ok_and(|number| number < found.len());
    let len = (1..=count).rev().find(number)?;
    let number = digits[..len].parse::<usize>().ok()?;
    Some((found.get(number).map_or("", |group| group.as_str()), len))
}

#[cfg(test)]
mod tests;
