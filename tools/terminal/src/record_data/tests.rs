use super::is_same_key;

#[test]
fn keys_are_compared_in_any_layout_but_with_all_their_digits() {
    let key = r#"{"id":123456789012345678901234567890,"tags":["a",1.50,null]}"#;
    assert!(is_same_key(key, r#" { "tags": ["a", 1.5, null], "id": 123456789012345678901234567890 }"#));
    assert!(!is_same_key(key, &key.replace("890,", "891,")));
    assert!(!is_same_key("123456789012345678901234567890", "123456789012345678901234567891"));
}
