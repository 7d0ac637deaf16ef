//! Certificate revocation lists (RFC 5280, section 5), from the file that `ssl.crl.location` names.
//!
//! The lists only ever reject certificates. A CA needs no list, and a list stays in effect after its `nextUpdate`, so a late
//! download never locks out all clients.

use std::collections::{HashMap, HashSet};

use rustls::pki_types::CertificateDer;
use rustls::{CertificateError, Error};
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Tag, Tagged};

use super::store::StoreError;
use super::x509::{self, Certificate, Extension, Signed};
use super::{names, pem, signatures};

const REASON: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.21");
/// The reason with which a delta CRL ends a suspension.
const REMOVE_FROM_CRL: &[u8] = &[10, 1, 8];
/// Marks the entries of an indirect CRL, which revokes the certificates of other CAs.
const CERTIFICATE_ISSUER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.29");

/// The serial numbers of revoked certificates, by issuer.
#[derive(Default)]
pub(super) struct Revocations(HashMap<String, HashSet<Vec<u8>>>);

struct List<'a> {
    signed: Signed<'a>,
    issuer: String,
    /// Serial numbers, with the extensions of their entries.
    entries: Vec<(AnyRef<'a>, Vec<Extension<'a>>)>,
}

impl Revocations {
    /// Parses any number of lists in PEM, or one in DER. The list of a CA in `trusted` must have that CA's signature.
    pub(super) fn parse(file: &[u8], trusted: &[CertificateDer<'_>]) -> Result<Revocations, StoreError> {
        let lists = if file.starts_with(&[0x30]) { vec![file.to_vec()] } else { pem::revocation_lists(file)? };
        if lists.is_empty() {
            return Err(StoreError::Revocation("it has no certificate revocation list in PEM or DER".to_owned()));
        }
        let trusted: Vec<_> = trusted.iter().filter_map(|encoded| Certificate::parse(encoded)).collect();
        let mut revoked = Revocations::default();
        for list in &lists {
            let malformed = || StoreError::Damaged("a certificate revocation list is not valid DER".to_owned());
            let List { signed, issuer, entries } = List::parse(list).ok_or_else(malformed)?;
            let rejected = |fault: &str| Err(StoreError::Revocation(format!("the list of {issuer:?} {fault}")));
            let mut keys = trusted.iter().filter(|ca| key(ca.subject) == issuer).map(|ca| ca.key).peekable();
            if keys.peek().is_some() && !keys.any(|key| signatures::is_signed_by(&signed, key)) {
                signatures::check_algorithm(&signed)?;
                return rejected("is not signed by the CA of that name in the truststore: get that CA's list");
            }
            if entries.iter().flat_map(|(_, extensions)| extensions).any(|it| it.is(CERTIFICATE_ISSUER)) {
                return rejected("is an indirect CRL, which is not supported: use the list of each CA");
            }
            let is_removal = |extension: &Extension<'_>| extension.is(REASON) && extension.value == REMOVE_FROM_CRL;
            let entries = entries.iter().filter(|(_, extensions)| !extensions.iter().any(is_removal));
            revoked.0.entry(issuer).or_default().extend(entries.map(|(serial, _)| serial.value().to_vec()));
        }
        // No path is validated above a certificate in the truststore, so the revocation of its CA is passed down here.
        while let Some(below) =
            trusted.iter().find(|it| revoked.check(it).is_ok() && revoked.has_issuer_of(it, &trusted))
        {
            revoked.0.entry(key(below.issuer)).or_default().insert(below.serial.value().to_vec());
        }
        Ok(revoked)
    }

    /// Whether `trusted` has the intermediate CA that issued a certificate, and only revoked certificates for that CA.
    fn has_issuer_of(&self, certificate: &Certificate<'_>, trusted: &[Certificate<'_>]) -> bool {
        let is_revoked = |ca: &Certificate<'_>| !ca.is_self_issued() && self.check(ca).is_err();
        let has_signed = |ca: &Certificate<'_>| signatures::is_signed_by(&certificate.signed, ca.key);
        let named = || trusted.iter().filter(|ca| ca.subject == certificate.issuer);
        named().any(|ca| is_revoked(ca) && has_signed(ca)) && !named().any(|ca| !is_revoked(ca) && has_signed(ca))
    }

    /// Fails if the certificate is revoked.
    pub(super) fn check(&self, certificate: &Certificate<'_>) -> Result<(), Error> {
        let is_revoked = !self.0.is_empty()
            && self.0.get(&key(certificate.issuer)).is_some_and(|serials| serials.contains(certificate.serial.value()));
        if is_revoked { Err(CertificateError::Revoked.into()) } else { Ok(()) }
    }
}

/// A name in a form that depends neither on case nor on the ASN.1 string type, which may differ between a list and a certificate.
fn key(name: AnyRef<'_>) -> String {
    names::format(name).map_or_else(|| format!("{:02x?}", name.value()), |text| text.to_lowercase())
}

impl<'a> List<'a> {
    fn parse(encoded: &'a [u8]) -> Option<List<'a>> {
        let signed = Signed::parse(encoded)?;
        let fields = x509::sequence(signed.message)?;
        // Version 1, which `openssl ca -gencrl` writes by default, has no version field.
        let start = usize::from(fields.first()?.tag() == Tag::Integer);
        let [_algorithm, issuer, this_update, ref optional @ ..] = fields[start..] else { return None };
        if !matches!(this_update.tag(), Tag::UtcTime | Tag::GeneralizedTime) {
            return None;
        }
        let entry = |entry: AnyRef<'a>| match x509::elements(entry.value())?[..] {
            [serial, _date] => Some((serial, Vec::new())),
            [serial, _date, extensions] => Some((serial, Extension::list(extensions.value())?)),
            _ => None,
        };
        let entries = optional.iter().find(|field| field.tag() == Tag::Sequence).map_or(&[][..], |list| list.value());
        let entries = x509::elements(entries)?.into_iter().map(entry).collect::<Option<_>>()?;
        Some(List { signed, issuer: key(issuer), entries })
    }
}

#[cfg(test)]
mod tests;
