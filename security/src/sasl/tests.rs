use super::*;

#[test]
fn mechanisms_are_known_by_their_exact_names() {
    for mechanism in Mechanism::ALL {
        assert_eq!(Mechanism::from_name(mechanism.name()), Some(*mechanism));
    }
    for name in ["", "plain", "KERBEROS", "SCRAM-SHA-1", "PLAIN "] {
        assert_eq!(Mechanism::from_name(name), None);
    }
}

#[test]
fn a_secret_is_not_printed() {
    assert_eq!(format!("{:?}", Secret::from("geheim")), "(hidden)");
    assert!(is_same(b"geheim", b"geheim") && !is_same(b"geheim", b"gehein") && !is_same(b"", b"x"));
}
