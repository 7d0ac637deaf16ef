use super::*;

#[test]
fn names_of_legal_characters_up_to_249_are_allowed() {
    for name in ["a", "A-Z_0.9", "...", "-", &"x".repeat(249)] {
        assert_eq!(check(name), Ok(()), "{name}");
    }
}

#[test]
fn other_names_are_refused_with_the_reason() {
    let reason = |name: &str| check(name).expect_err(name).to_string();
    assert_eq!(reason(""), "Topic name is invalid: the empty string is not allowed");
    assert_eq!(reason("."), "Topic name is invalid: '.' is not allowed");
    assert_eq!(reason(".."), "Topic name is invalid: '..' is not allowed");
    assert!(reason(&"x".repeat(250)).ends_with("is longer than the max allowed length 249"));
    for name in ["a b", "a/b", "ä", "a\0", "a,b"] {
        assert!(reason(name).contains(&format!("'{name}' contains one or more characters other than")), "{name}");
    }
}

#[test]
fn a_giant_name_does_not_make_a_giant_message() {
    assert!(check(&"ü".repeat(1_000_000)).expect_err("too long").to_string().len() < 2_000);
}

#[test]
fn names_that_differ_in_dots_and_underscores_collide() {
    assert_eq!(collision_key("a.b_c"), collision_key("a_b.c"));
    assert_ne!(collision_key("a.b"), collision_key("a.c"));
    assert_eq!(collision_key("ab"), None);
}
