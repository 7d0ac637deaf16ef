//! What Java requires of a client's certificate beyond a valid path. As in Java, an extension that is malformed and not critical
//! is ignored.

use std::collections::BTreeSet;
use std::net::IpAddr;

use x509_cert::der::asn1::{AnyRef, BitStringRef, ObjectIdentifier};
use x509_cert::der::{Decode, Tag, TagNumber, Tagged};

use super::names::{self, DNS_NAME};
use super::x509::{self, ALTERNATIVE_NAMES, Certificate, KEY_USAGE, NAME_CONSTRAINTS, explicit};

const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");
const COMMON_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.3");
const EMAIL_ADDRESS: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.1");

/// The tags of `rfc822Name` and `iPAddress`.
const EMAIL_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(1) };
const IP_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(7) };

/// Checks a path, which starts with the client's certificate and excludes the trusted CA. The error is the cause and the fix.
pub(super) fn check(path: &[&Certificate<'_>]) -> Result<(), String> {
    for (index, certificate) in path.iter().enumerate() {
        let fail = |reason: &str| -> Result<(), String> {
            Err(format!("the certificate {:?} {reason}", names::format(certificate.subject).unwrap_or_default()))
        };
        let (is_client, extensions) = (index == 0, &certificate.extensions);
        if is_client && lacks_first_bit(certificate, KEY_USAGE) {
            return fail("has a key usage without digitalSignature: issue it again with that usage");
        }
        if is_client && lacks_first_bit(certificate, NETSCAPE_TYPE) {
            return fail("has a Netscape certificate type that excludes clients: issue it again without nsCertType");
        }
        if extensions.iter().map(|extension| extension.id).collect::<BTreeSet<_>>().len() < extensions.len() {
            return fail("has an extension twice: issue it again with each extension once");
        }
        let has_critical_name = extensions.iter().any(|it| it.is(ALTERNATIVE_NAMES) && it.is_critical)
            && !certificate.entries(ALTERNATIVE_NAMES).is_empty();
        // Java skips this rule for a certificate without any extension.
        if certificate.subject.value().is_empty() && !extensions.is_empty() && !has_critical_name {
            return fail("has an empty subject and no critical subjectAltName: issue it again with a subject");
        }
        let is_allowed = |name: &Name| path[index + 1..].iter().all(|issuer| allows(issuer, name));
        if (is_client || !certificate.is_self_issued()) && !names_in_subject(certificate).iter().all(is_allowed) {
            return fail(
                "has a common name or email address that violates the name constraints of its CA: issue it again with a \
                 permitted name",
            );
        }
    }
    Ok(())
}

/// Bit 0 is `digitalSignature` in a key usage, and "SSL client" in a Netscape certificate type.
fn lacks_first_bit(certificate: &Certificate<'_>, id: ObjectIdentifier) -> bool {
    certificate.extensions.iter().filter(|extension| extension.is(id)).any(|extension| {
        match BitStringRef::from_der(extension.value) {
            Ok(bits) => bits.raw_bytes().first().is_none_or(|byte| byte & 0x80 == 0),
            Err(_) => extension.is_critical,
        }
    })
}

/// A `GeneralName`: its tag and its content, with text in lower case.
type Name = (Tag, Vec<u8>);

/// The parts of a subject that take the place of missing alternative names. Webpki checks the alternative names themselves.
fn names_in_subject(certificate: &Certificate<'_>) -> Vec<Name> {
    let alternatives = certificate.entries(ALTERNATIVE_NAMES);
    let common = attributes(certificate, COMMON_NAME).pop().and_then(|name| match name.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => Some((IP_NAME, address.octets().to_vec())),
        Ok(IpAddr::V6(address)) => Some((IP_NAME, address.octets().to_vec())),
        Err(_) => is_host_name(&name).then(|| (DNS_NAME, name.into_bytes())),
    });
    let common = common.filter(|(tag, _)| alternatives.iter().all(|name| name.tag() != *tag));
    let emails = attributes(certificate, EMAIL_ADDRESS).into_iter().filter(|_| alternatives.is_empty());
    emails.map(|address| (EMAIL_NAME, address.into_bytes())).chain(common).collect()
}

/// The values of one attribute of the subject in lower case, with the most specific one last.
fn attributes(certificate: &Certificate<'_>, id: ObjectIdentifier) -> Vec<String> {
    let Some(subject) = names::decode(certificate.subject) else { return Vec::new() };
    let found = subject.iter().filter(|attribute| attribute.oid == id);
    found.map(|attribute| String::from_utf8_lossy(attribute.value.value()).to_ascii_lowercase()).collect()
}

/// By Java's rules, which exclude underscores and wildcards.
fn is_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        label.starts_with(|first: char| first.is_ascii_alphanumeric())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    })
}

/// Whether the name constraints of a CA allow a name (RFC 5280, 4.2.1.10).
fn allows(issuer: &Certificate<'_>, (tag, name): &Name) -> bool {
    issuer.entries(NAME_CONSTRAINTS).into_iter().all(|list| {
        let subtrees = x509::elements(list.value()).unwrap_or_default();
        let bases = subtrees.into_iter().filter_map(|subtree| x509::elements(subtree.value())?.first().copied());
        let bases: Vec<_> = bases.filter(|base| base.tag() == *tag).collect();
        let is_listed = bases.iter().any(|base| is_within(name, *base));
        let is_permitted_list = list.tag() == explicit(0);
        if is_permitted_list { is_listed || bases.is_empty() } else { !is_listed }
    })
}

fn is_within(name: &[u8], base: AnyRef<'_>) -> bool {
    if base.tag() == IP_NAME {
        let (network, mask) = base.value().split_at(base.value().len() / 2);
        return network.len() == name.len()
            && name.iter().zip(network).zip(mask).all(|((own, network), mask)| (own ^ network) & mask == 0);
    }
    let suffix = base.value().to_ascii_lowercase();
    let separator = if base.tag() == EMAIL_NAME { b'@' } else { b'.' };
    name.strip_suffix(suffix.as_slice()).is_some_and(|prefix| {
        prefix.last().is_none_or(|last| *last == separator) || suffix.first().is_none_or(|first| *first == b'.')
    })
}
