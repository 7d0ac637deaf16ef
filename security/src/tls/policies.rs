//! Enforces `requireExplicitPolicy` (RFC 5280, 6.1).
//!
//! As in Kafka, every policy is acceptable, so it only matters whether one is valid for the whole path. The RFC's policy tree
//! therefore reduces to the set of policies that its deepest nodes expect.

use std::collections::BTreeSet;

use x509_cert::der::asn1::{AnyRef, ObjectIdentifier};
use x509_cert::der::{Decode, Tag, TagNumber, Tagged};

use super::x509::{self, Certificate};

pub(super) const POLICIES: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.32");
pub(super) const MAPPINGS: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.33");
pub(super) const CONSTRAINTS: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.36");
pub(super) const INHIBIT_ANY: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.54");
/// `anyPolicy`, 2.5.29.32.0.
const ANY: &[u8] = &[0x55, 0x1d, 0x20, 0];

/// The fields of `PolicyConstraints`.
const REQUIRE_EXPLICIT: TagNumber = TagNumber(0);
const INHIBIT_MAPPING: TagNumber = TagNumber(1);

/// The contents of OIDs.
type Policies<'a> = BTreeSet<&'a [u8]>;

/// Whether the value of a `PolicyConstraints` extension has only fields that are enforced here.
pub(super) fn is_understood(constraints: &[u8]) -> bool {
    let known = [REQUIRE_EXPLICIT, INHIBIT_MAPPING].map(|number| Tag::ContextSpecific { constructed: false, number });
    x509::sequence(constraints).is_some_and(|fields| fields.iter().all(|field| known.contains(&field.tag())))
}

/// Whether a path has a valid policy, or needs none. It starts with the peer's certificate, and excludes the trusted CA.
pub(super) fn are_satisfied(path: &[&Certificate<'_>]) -> bool {
    let Some((own, issuers)) = path.split_first() else { return false };
    let mut expected = Policies::from([ANY]);
    // How many further certificates may lack a policy, map policies, and use `anyPolicy`.
    let [mut explicit, mut mapping, mut any] = [usize::MAX; 3];
    for issuer in issuers.iter().rev() {
        let asserted = valid(&expected, issuer, any > 0 || issuer.is_self_issued());
        expected = mapped(&asserted, issuer, mapping > 0);
        let step = usize::from(!issuer.is_self_issued());
        let inhibit_any = issuer.extension(INHIBIT_ANY).find_map(|value| AnyRef::from_der(value).ok());
        explicit = explicit.saturating_sub(step).min(constraint(issuer, REQUIRE_EXPLICIT));
        mapping = mapping.saturating_sub(step).min(constraint(issuer, INHIBIT_MAPPING));
        any = any.saturating_sub(step).min(inhibit_any.map_or(usize::MAX, count));
    }
    let is_required = explicit <= 1 || constraint(own, REQUIRE_EXPLICIT) == 0;
    !is_required || !valid(&expected, own, any > 0).is_empty()
}

/// The policies of a certificate that its issuers allow.
fn valid<'a>(expected: &Policies<'a>, certificate: &Certificate<'a>, allows_any: bool) -> Policies<'a> {
    let first = |entry: AnyRef<'a>| Some(x509::elements(entry.value())?.first()?.value());
    let mut own: Policies<'a> = certificate.entries(POLICIES).into_iter().filter_map(first).collect();
    let has_any = own.remove(ANY);
    own.retain(|policy| expected.contains(policy) || expected.contains(ANY));
    if has_any && allows_any {
        own.extend(expected.iter().copied());
    }
    own
}

/// The policies that a CA expects in the next certificate.
fn mapped<'a>(valid: &Policies<'a>, issuer: &Certificate<'a>, allows_mapping: bool) -> Policies<'a> {
    let (mut unmapped, mut targets) = (valid.clone(), Policies::new());
    for pair in issuer.entries(MAPPINGS) {
        let Some(&[from, to]) = x509::elements(pair.value()).as_deref() else { continue };
        // RFC 5280, 6.1.4 a.
        if from.value() == ANY || to.value() == ANY {
            return Policies::new();
        }
        unmapped.remove(from.value());
        if allows_mapping && valid.contains(from.value()) {
            targets.insert(to.value());
        }
    }
    &unmapped | &targets
}

/// A missing constraint is unlimited.
fn constraint(certificate: &Certificate<'_>, number: TagNumber) -> usize {
    let tag = Tag::ContextSpecific { constructed: false, number };
    let fields = certificate.entries(CONSTRAINTS).into_iter().filter(|field| field.tag() == tag);
    fields.map(count).min().unwrap_or(usize::MAX)
}

fn count(integer: AnyRef<'_>) -> usize {
    integer.value().iter().fold(0, |count: usize, digit| count.saturating_mul(256).saturating_add(usize::from(*digit)))
}
