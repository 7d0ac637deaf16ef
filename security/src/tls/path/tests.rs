use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, KeyPair, KeyUsagePurpose, NameConstraints, SanType, date_time_ymd,
};

use super::*;
use crate::tls::testing::{assert_rejected, ca, generated, in_both_roles, issue, named, named_ca, with_subject};
use crate::tls::{pem, trust};

const CAS: &[u8] = generated!("cas.pem");

fn critical(oid: &[u64], content: &[u8]) -> CustomExtension {
    let mut extension = CustomExtension::from_oid_content(oid, content.to_vec());
    extension.set_criticality(true);
    extension
}

/// Uses a certificate that is issued through two intermediate CAs, after a change to it and to the upper one.
fn through_intermediates(change: impl Fn(&mut CertificateParams, &mut CertificateParams)) -> [Result<(), String>; 2] {
    let (root, mut own, mut upper) = (ca("root"), named("own"), named_ca("upper"));
    change(&mut own, &mut upper);
    let mut lower = named_ca("lower");
    lower.subject_alt_names.clear();
    let upper = CertifiedIssuer::signed_by(upper, KeyPair::generate().unwrap(), &root).unwrap();
    let lower = CertifiedIssuer::signed_by(lower, KeyPair::generate().unwrap(), &upper).unwrap();
    in_both_roles((issue(&lower, &own) + &upper.pem() + &lower.pem()).as_bytes(), root.pem().as_bytes(), &[])
}

#[test]
fn version_1_certificate_may_be_issued_by_an_intermediate_ca_but_is_none_itself() {
    assert_eq!(in_both_roles(generated!("version-1.pem"), CAS, &[]), [Ok(()), Ok(())]);
    for result in in_both_roles(generated!("version-1-by-version-1.pem"), CAS, &[]) {
        assert_rejected(result, "EndEntityUsedAsCa");
    }
}

#[test]
fn common_name_of_a_version_1_certificate_is_subject_to_name_constraints() {
    for result in in_both_roles(generated!("version-1-constrained.pem"), CAS, &[]) {
        assert_rejected(result, "NameConstraintViolation");
    }
}

#[test]
fn common_name_of_a_server_with_only_ip_addresses_is_subject_to_name_constraints() {
    let server_below = |permitted: &str| {
        let [_, server] = through_intermediates(|own, upper| {
            *own = named("localhost");
            own.subject_alt_names = vec![SanType::IpAddress([127, 0, 0, 1].into())];
            let permitted_subtrees = vec![GeneralSubtree::DnsName(permitted.to_owned())];
            upper.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
        });
        server
    };
    server_below("localhost").unwrap();
    assert_rejected(server_below("example.com"), "NameConstraintViolation");
}

#[test]
fn most_specific_common_name_is_the_host_and_may_be_a_wildcard() {
    let second = DnType::CustomDnType(vec![2, 5, 4, 3]);
    let certificate = with_subject(&[(DnType::CommonName, "computers"), (second, "*.example.com")]);
    for (host, matches) in [("a.example.com", true), ("a.b.example.com", false), ("computers", false)] {
        assert_eq!(trust::check_host(&certificate, &host.try_into().unwrap()).is_ok(), matches, "{host}");
    }
}

#[test]
fn unusual_but_valid_extensions_are_accepted() {
    let keystore = generated!("unusual.pem");
    assert_eq!(in_both_roles(keystore, CAS, &[]), [Ok(()), Ok(())]);
    assert_eq!(names::subject(&pem::certificates(keystore).unwrap()[0]).unwrap(), "CN=localhost");
    let with_policies = through_intermediates(|_, upper| {
        upper.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any];
        upper.custom_extensions =
            vec![critical(&[2, 5, 29, 54], &[2, 1, 0]), critical(&[2, 5, 29, 36], &[0x30, 3, 0x81, 1, 0])];
    });
    assert_eq!(with_policies, [Ok(()), Ok(())]);
}

#[test]
fn constraints_of_the_path_are_enforced() {
    type Change = fn(&mut CertificateParams, &mut CertificateParams);
    let cases: [(Change, &str); 9] = [
        // `requireExplicitPolicy` with an explicit tag.
        (
            |_, upper| upper.custom_extensions.push(critical(&[2, 5, 29, 36], &[0x30, 5, 0xa0, 3, 2, 1, 0])),
            "CriticalExtension",
        ),
        (|_, upper| upper.key_usages = vec![KeyUsagePurpose::DigitalSignature], "EndEntityUsedAsCa"),
        (|own, _| own.custom_extensions.push(critical(&[1, 2, 3], &[5, 0])), "CriticalExtension"),
        (|_, upper| upper.custom_extensions.push(critical(&[1, 2, 3], &[5, 0])), "CriticalExtension"),
        (
            |_, upper| upper.custom_extensions.push(critical(&[2, 5, 29, 36], &[0x30, 3, 0x80, 1, 0])),
            "requireExplicitPolicy",
        ),
        (|_, upper| upper.is_ca = IsCa::ExplicitNoCa, "EndEntityUsedAsCa"),
        (|_, upper| upper.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)), "PathLenConstraintViolated"),
        (|own, _| own.not_after = date_time_ymd(2020, 1, 1), "expired"),
        (|_, upper| upper.not_after = date_time_ymd(2020, 1, 1), "expired"),
    ];
    for (change, reason) in cases {
        through_intermediates(change).into_iter().for_each(|result| assert_rejected(result, reason));
    }
}

#[test]
fn unsigned_copy_of_a_ca_does_not_lift_its_policy_constraint() {
    let (root, mut constrained, key) = (ca("root"), named_ca("team"), KeyPair::generate().unwrap());
    // It has the same stand-in, but is signed by another key.
    let copy = constrained.signed_by(&key, &ca("root")).unwrap().pem();
    constrained.custom_extensions.push(critical(&[2, 5, 29, 36], &[0x30, 3, 0x80, 1, 0]));
    let team = CertifiedIssuer::signed_by(constrained, key, &root).unwrap();
    for (issuers, reason) in [(team.pem() + &copy, "requireExplicitPolicy"), (copy + &team.pem(), "not signed")] {
        for result in in_both_roles((issue(&team, &named("own")) + &issuers).as_bytes(), root.pem().as_bytes(), &[]) {
            assert_rejected(result, reason);
        }
    }
}

#[test]
fn extended_key_usage_must_allow_the_role() {
    let [client, server] =
        through_intermediates(|own, _| own.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]);
    assert_rejected(client, "extended key usage");
    server.unwrap();
    let [client, server] =
        through_intermediates(|_, upper| upper.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]);
    client.unwrap();
    assert_rejected(server, "extended key usage");
}

#[test]
fn every_byte_of_the_original_certificates_is_verified() {
    let (cas, revoked) = (pem::certificates(CAS).unwrap(), Revocations::default());
    let authorities = Authorities::new(cas.iter().map(|ca| Certificate::parse(ca).unwrap()), &revoked);
    let is_valid = |chain: &[Vec<u8>; 2]| {
        let intermediates = [CertificateDer::from(&chain[1][..])];
        Certificate::parse(&chain[0]).is_some_and(|own| {
            authorities.validate((own, Role::Client), &intermediates, &revoked, UnixTime::now()).is_ok()
        })
    };
    for keystore in [generated!("version-1.pem"), generated!("unusual.pem")] {
        let certificates = pem::certificates(keystore).unwrap();
        let chain = [0, 1].map(|index| certificates[index].to_vec());
        assert!(is_valid(&chain));
        for (index, at) in (0..2).flat_map(|index| (0..chain[index].len()).map(move |at| (index, at))) {
            let mut changed = chain.clone();
            changed[index][at] ^= 1;
            assert!(!is_valid(&changed), "byte {at} of certificate {index}");
        }
    }
}
