//! What a certificate says of its owner: the name as Java writes it, and the principal that `ssl.principal.mapping.rules` makes of it.

use regex_lite::{Captures, Regex};
use rustls::pki_types::CertificateDer;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::{Decode, Encode, Tag, Tagged};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage, SubjectAltName};
use x509_cert::{Certificate, Version};

use crate::Principal;

/// The attributes that have a word in RFC 2253. Java writes all others by their numbers.
const WORDS: &[(&str, &str)] = &[
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

fn parse(certificate: &CertificateDer<'_>) -> Option<Certificate> {
    Certificate::from_der(certificate).ok()
}

/// The subject of a certificate as Java's `X500Principal.getName` gives it: `CN=alice,OU=shop,O=Example,C=DE`.
pub fn subject(certificate: &CertificateDer<'_>) -> Option<String> {
    let certificate = parse(certificate)?;
    let parts: Vec<_> = certificate.tbs_certificate().subject().iter_rdn().collect();
    let part =
        |part: &&x509_cert::name::RelativeDistinguishedName| part.iter().map(attribute).collect::<Vec<_>>().join("+");
    Some(parts.iter().rev().map(part).collect::<Vec<_>>().join(","))
}

fn attribute(attribute: &AttributeTypeAndValue) -> String {
    let number = attribute.oid.to_string();
    let word = WORDS.iter().find(|(known, _)| *known == number).map(|(_, word)| *word);
    let is_text =
        matches!(attribute.value.tag(), Tag::PrintableString | Tag::Utf8String | Tag::Ia5String | Tag::TeletexString);
    match word {
        Some(word) if is_text => format!("{word}={}", escaped(&String::from_utf8_lossy(attribute.value.value()))),
        _ => {
            let bytes = attribute.value.to_der().unwrap_or_default();
            let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("{}=#{digits}", word.unwrap_or(&number))
        }
    }
}

fn escaped(value: &str) -> String {
    let inner = value.trim_matches(' ');
    let (before, after) = match inner.is_empty() {
        true => (value.len(), 0),
        false => (value.len() - value.trim_start_matches(' ').len(), value.len() - value.trim_end_matches(' ').len()),
    };
    let mut text = "\\ ".repeat(before);
    for c in inner.chars() {
        if matches!(c, ',' | '=' | '+' | '<' | '>' | '#' | ';' | '"' | '\\') {
            text.push('\\');
        }
        text.push(c);
    }
    text + &"\\ ".repeat(after)
}

/// The public key of a certificate, without its algorithm.
pub(super) fn public_key(certificate: &CertificateDer<'_>) -> Option<Vec<u8>> {
    let certificate = parse(certificate)?;
    Some(certificate.tbs_certificate().subject_public_key_info().subject_public_key.raw_bytes().to_vec())
}

/// Whether the owner of a trusted certificate may sign others. As for Java, he may if it says so, or is too old to say it.
/// A certificate or an extension that cannot be parsed grants nothing.
pub(super) fn is_authority(certificate: &CertificateDer<'_>) -> bool {
    let Some(certificate) = parse(certificate) else { return false };
    let own = certificate.tbs_certificate();
    let is_ca = own.get_extension::<BasicConstraints>().is_ok_and(|found| found.is_some_and(|(_, it)| it.ca));
    let may_sign = own.get_extension::<KeyUsage>().is_ok_and(|found| found.is_none_or(|(_, it)| it.key_cert_sign()));
    own.version() != Version::V3 || is_ca && may_sign
}

/// From when and until when a certificate holds, in seconds since 1970.
pub fn validity(certificate: &CertificateDer<'_>) -> Option<(u64, u64)> {
    let certificate = parse(certificate)?;
    let validity = certificate.tbs_certificate().validity();
    Some((validity.not_before.to_unix_duration().as_secs(), validity.not_after.to_unix_duration().as_secs()))
}

/// The names of hosts and others in the extension that is made for them.
pub(super) fn alternative_names(certificate: &CertificateDer<'_>) -> Vec<GeneralName> {
    let certificate = parse(certificate);
    let names =
        certificate.and_then(|certificate| certificate.tbs_certificate().get_extension::<SubjectAltName>().ok()?);
    names.map(|(_, names)| names.0).unwrap_or_default()
}

/// The common name, where the certificate names no host elsewhere.
pub(super) fn common_name_as_host(certificate: &CertificateDer<'_>) -> Option<String> {
    if alternative_names(certificate).iter().any(|name| matches!(name, GeneralName::DnsName(_))) {
        return None;
    }
    let certificate = parse(certificate)?;
    let mut attributes = certificate.tbs_certificate().subject().iter();
    let name = attributes.find(|attribute| attribute.oid.to_string() == "2.5.4.3")?;
    String::from_utf8(name.value.value().to_vec()).ok()
}

/// `ssl.principal.mapping.rules`: the first rule that fits a name makes the principal of it.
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
        whole: Regex,
        pattern: Regex,
        replacement: String,
        case: Case,
    },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Kept,
    Lower,
    Upper,
}

/// A certificate that no rule fits.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no rule of ssl.principal.mapping.rules={rules} matches {name}: add one, or DEFAULT at the end")]
pub struct NoRule {
    /// The certificate's subject.
    pub name: String,
    /// The rules.
    pub rules: String,
}

impl Rules {
    /// Reads `DEFAULT` and `RULE:pattern/replacement/`, with an `L` or `U` behind it for lower or upper case.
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

    /// Who a certificate belongs to.
    ///
    /// # Errors
    /// No rule fits its subject.
    pub fn principal(&self, certificate: &CertificateDer<'_>) -> Result<Principal, NoRule> {
        let Some(name) = subject(certificate) else {
            return Err(NoRule { name: "a certificate that cannot be read".to_owned(), rules: self.text.clone() });
        };
        match self.rules.iter().find_map(|rule| rule.apply(&name)) {
            Some(Ok(name)) => Ok(Principal::user(name)),
            // As in Kafka. Copying the text would give all clients the same principal.
            Some(Err(UnknownGroup)) => {
                let name = format!("{name} (the matching rule uses a ${{NAME}} that its pattern does not define)");
                Err(NoRule { name, rules: self.text.clone() })
            }
            None => Err(NoRule { name, rules: self.text.clone() }),
        }
    }
}

/// The first rule, none for an empty one, and what stands behind it.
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
    let regex = |text: &str| Regex::new(text).map_err(|error| format!("the pattern {pattern:?} is invalid: {error}"));
    let (whole, pattern) = (regex(&format!("^(?:{pattern})$"))?, regex(pattern)?);
    Ok((Some(Rule::Rewrite { whole, pattern, replacement: replacement.to_owned(), case }), behind))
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

/// A replacement refers to a named group that the pattern does not have.
struct UnknownGroup;

impl Rule {
    /// None if the rule does not match.
    fn apply(&self, name: &str) -> Option<Result<String, UnknownGroup>> {
        let Rule::Rewrite { whole, pattern, replacement, case } = self else { return Some(Ok(name.to_owned())) };
        if !whole.is_match(name) {
            return None;
        }
        Some(replace_all(pattern, name, replacement).map(|made| match case {
            Case::Kept => made,
            Case::Lower => made.to_lowercase(),
            Case::Upper => made.to_uppercase(),
        }))
    }
}

/// As Java's `replaceAll`: a pattern that fits nothing, too, fits once more at the end.
fn replace_all(pattern: &Regex, name: &str, replacement: &str) -> Result<String, UnknownGroup> {
    let (mut made, mut at, mut copied) = (String::new(), 0, 0);
    while let Some(found) = pattern.captures_at(name, at) {
        let Some(all) = found.get(0) else { break };
        made.push_str(&name[copied..all.start()]);
        expand(pattern, &found, replacement, &mut made)?;
        copied = all.end();
        at = match name[all.end()..].chars().next() {
            _ if !all.is_empty() => all.end(),
            Some(next) => all.end() + next.len_utf8(),
            None => break,
        };
    }
    Ok(made + &name[copied..])
}

/// `$1` is the first group, as many digits as there are groups for; `${name}` is a named group; `\` takes the next
/// character as it is.
fn expand(pattern: &Regex, found: &Captures<'_>, replacement: &str, into: &mut String) -> Result<(), UnknownGroup> {
    let mut rest = replacement.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => into.extend(rest.next()),
            '$' if rest.as_str().starts_with('{') => {
                let (name, after) = rest.as_str()[1..].split_once('}').ok_or(UnknownGroup)?;
                let number = pattern.capture_names().position(|known| known == Some(name)).ok_or(UnknownGroup)?;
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

fn group<'a>(found: &Captures<'a>, digits: &str) -> Option<(&'a str, usize)> {
    let count = digits.bytes().take_while(u8::is_ascii_digit).count();
    let number = |len: &usize| digits[..*len].parse::<usize>().is_ok_and(|number| number < found.len());
    let len = (1..=count).rev().find(number)?;
    let number = digits[..len].parse::<usize>().ok()?;
    Some((found.get(number).map_or("", |group| group.as_str()), len))
}

#[cfg(test)]
mod tests;
