#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::process::Command;

use super::*;

#[test]
fn escaped_json_has_the_same_value() {
    let value = serde_json::json!({"name\u{202e}": ["\\\u{9b}\u{7f}\u{1b}\n", "ü🦜"]});
    let document = serde_json::to_string_pretty(&value).unwrap();
    let escaped = json(&document);
    assert!(escaped.lines().all(|line| !line.contains(needs_escape)), "{escaped:?}");
    assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
}

#[test]
fn record_data_keeps_line_breaks_and_tabs() {
    let mut out = Vec::new();
    write_record_data(b"a\tb\n\r\x1b[2J\xc3\xbc\x9b\xe2\x80\xae", &mut out).unwrap();
    assert_eq!(String::from_utf8(out).unwrap(), "a\tb\n\\r\\u{1b}[2Jü\\x9b\\u{202e}");
}

#[test]
fn a_shell_reads_a_quoted_name_unchanged() {
    for name in ["orders.eu-1", "", "a b; echo x $(echo y) `echo z`", "it's", "~", "*", "ü", "a\n1\u{202e}'\\n!$x"] {
        let word = shell_word(name);
        assert!(!word.contains(needs_escape), "{word:?}");
        let printed = Command::new("bash").args(["-c", &format!("printf '<%s>' {word}")]).output().unwrap();
        assert_eq!(String::from_utf8(printed.stdout).unwrap(), format!("<{name}>"), "{word}");
    }
    assert_eq!((last_argument("orders"), last_argument("-y")), ("orders".to_owned(), "-- -y".to_owned()));
}

#[test]
fn only_long_names_are_abbreviated_and_no_character_is_split() {
    assert_eq!(abbreviate(&"n".repeat(512)), "n".repeat(512));
    assert_eq!(abbreviate_above(&format!("ab{}yz", "€".repeat(20)), 32), "ab…yz");
}
