//! The names, validity and role of a certificate, as Java reads them.

use rustls::pki_types::{CertificateDer, DnsName};
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode, Encode, Tag, TagNumber, Tagged};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{KeyUsage, SubjectAltName};
use x509_cert::name::Name;
use x509_cert::time::Validity;

pub use super::rules::{NoRule, Rules};
use super::x509::{self, ALTERNATIVE_NAMES, BASIC_CONSTRAINTS, Certificate, KEY_USAGE};

/// The tag of `dNSName` among the alternative names.
pub(super) const DNS_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };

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

pub(super) fn decode(name: AnyRef<'_>) -> Option<Name> {
    Name::from_der(&name.to_der().ok()?).ok()
}

/// The subject of a certificate as Java's `X500Principal.getName` gives it: `CN=alice,OU=shop,O=Example,C=DE`.
pub fn subject(certificate: &CertificateDer<'_>) -> Option<String> {
    format(Certificate::parse(certificate)?.subject)
}

/// Any distinguished name in that format.
pub(super) fn format(name: AnyRef<'_>) -> Option<String> {
    let name = decode(name)?;
    let parts: Vec<_> = name.iter_rdn().collect();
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
    Some(Certificate::parse(certificate)?.key.bytes.to_vec())
}

/// Whether a certificate may issue others. As in Java, it may if it is marked as a CA, or if it is trusted and its version has
/// no extensions. An extension that cannot be parsed grants nothing.
pub(super) fn is_authority(certificate: &Certificate<'_>) -> bool {
    let is_ca = |constraints| {
        x509::sequence(constraints).is_some_and(|fields| fields.first().is_some_and(|ca| ca.decode_as() == Ok(true)))
    };
    let is_ca = matches!(certificate.extension(BASIC_CONSTRAINTS).collect::<Vec<_>>()[..], [only] if is_ca(only));
    let mut usages = certificate.extension(KEY_USAGE);
    !certificate.is_version_3
        || is_ca && usages.all(|usage| KeyUsage::from_der(usage).is_ok_and(|it| it.key_cert_sign()))
}

/// The start and the end of a certificate's validity, in seconds since 1970.
pub fn validity(certificate: &CertificateDer<'_>) -> Option<(u64, u64)> {
    let validity: Validity = Certificate::parse(certificate)?.validity.decode_as().ok()?;
    Some((validity.not_before.to_unix_duration().as_secs(), validity.not_after.to_unix_duration().as_secs()))
}

/// The subject alternative names.
pub(super) fn alternative_names(certificate: &CertificateDer<'_>) -> Vec<GeneralName> {
    let extension = Certificate::parse(certificate).and_then(|parsed| parsed.extension(ALTERNATIVE_NAMES).next());
    extension.and_then(|names| SubjectAltName::from_der(names).ok()).map(|names| names.0).unwrap_or_default()
}

/// The most specific common name, if it is a host name or a wildcard, and the alternative names include no DNS name.
pub(super) fn common_name_as_host(certificate: &Certificate<'_>) -> Option<String> {
    let lacks_host = |names| x509::sequence(names).is_some_and(|all| all.iter().all(|name| name.tag() != DNS_NAME));
    if !certificate.extension(ALTERNATIVE_NAMES).all(lacks_host) {
        return None;
    }
    let subject = decode(certificate.subject)?;
    let name = subject.iter().filter(|attribute| attribute.oid.to_string() == "2.5.4.3").last()?;
    let name = str::from_utf8(name.value.value()).ok()?;
    DnsName::try_from(name.strip_prefix("*.").unwrap_or(name)).is_ok().then(|| name.to_owned())
}

#[cfg(test)]
mod tests;
