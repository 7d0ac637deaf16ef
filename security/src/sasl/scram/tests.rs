use super::*;

#[test]
fn names_survive_their_way() {
    for name in ["alice", "a,b=c", "=2C", "", "ü"] {
        assert_eq!(unescape(&escape(name)).as_deref(), Some(name));
    }
    for bad in ["a=", "a=2", "a=2c", "a=ü"] {
        assert_eq!(unescape(bad), None, "{bad}");
    }
}

#[test]
fn a_credential_is_not_printed() {
    let credential = Credential::of_password(Hash::Sha256, b"geheim", b"salt".to_vec(), 4096);
    assert_eq!(format!("{credential:?}"), "Credential { iterations: 4096, .. }");
}
