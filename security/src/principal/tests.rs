use super::*;

#[test]
fn a_principal_is_read_as_it_is_written_whatever_its_name_holds() {
    for name in ["alice", "", "a:b", "CN=jackdaw,OU=x y", "ü"] {
        let principal = Principal::user(name);
        assert_eq!(principal.to_string().parse(), Ok(principal));
    }
    for text in ["", "alice", ":alice"] {
        assert_eq!(text.parse::<Principal>(), Err(NoPrincipal(text.to_owned())));
    }
}

#[test]
fn what_is_stored_can_be_read_again_even_if_nobody_could_type_it() {
    for (kind, name) in [("User", "a:b"), ("", "bob"), ("", "")] {
        let principal = Principal { kind: kind.to_owned(), name: name.to_owned() };
        let stored = serde_json::to_string(&principal).expect("text");
        assert_eq!(serde_json::from_str::<Principal>(&stored).ok(), Some(principal), "{stored}");
    }
}
