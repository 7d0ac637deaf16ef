#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

fn options(text: &str) -> Vec<(String, String)> {
    let entries = parse(&format!("{PLAIN} required {text};")).unwrap();
    let options = entries[0].options.iter();
    options.map(|(key, value)| (key.clone(), value.reveal().to_owned())).collect()
}

fn pair(key: &str, value: &str) -> (String, String) {
    (key.to_owned(), value.to_owned())
}

#[test]
fn a_line_of_kafkas_pages_is_read() {
    let text = format!("{PLAIN} required \\\n username=\"admin\"\n password='a \"b\"' user_alice=\"x;y=z\";");
    let entries = parse(&text.replace("\\\n", "\n")).unwrap();
    assert!(entries[0].is_module("PlainLoginModule") && !entries[0].is_module("LoginModule"));
    assert_eq!(entries[0].option("username"), Some("admin"));
    assert_eq!(entries[0].option("password"), Some("a \"b\""));
    assert_eq!(entries[0].option("user_alice"), Some("x;y=z"));
}

#[test]
fn words_quotes_escapes_and_comments_are_javas() {
    assert_eq!(
        options("a=plain-word_1.$ b=\"\\\"\\\\\\101\\tx\""),
        [pair("a", "plain-word_1.$"), pair("b", "\"\\A\tx")]
    );
    assert_eq!(options("/* c=\"d\" */ a=b // e=f\n"), [pair("a", "b")]);
    assert_eq!(options("\"user_a@b\"=\"ü\""), [pair("user_a@b", "ü")]);
    assert_eq!(options("a=\"1\" a=\"2\""), [pair("a", "2")]);
}

#[test]
fn what_java_refuses_is_refused_without_repeating_a_value() {
    for (text, error) in [
        ("", JaasError::Empty),
        (" ; ", JaasError::Empty),
        ("a.B", JaasError::NoFlag),
        ("a.B must;", JaasError::NoFlag),
        ("a.B required password=123;", JaasError::Option(1)),
        ("a.B required a=b password;", JaasError::Option(2)),
        ("a.B required password=\"geheim\"", JaasError::NoEnd),
    ] {
        assert_eq!(parse(text), Err(error), "{text}");
    }
    for value in ["\"geheim\"", "sehr geheim", "sehr;geheim", "\"sehr\"geheim\"", "sehr geheim=", "sehr geheim=x y"] {
        let read = parse(&format!("a.B required username=x password={value};"));
        let error = read.as_ref().err().map(ToString::to_string).unwrap_or_default();
        assert!(!format!("{read:?} {error}").contains("geheim"), "{value}: {error}");
    }
}

#[test]
fn several_entries_may_follow_each_other() {
    let entries = parse("a.B required x=y; a.C optional;").unwrap();
    assert_eq!(entries.iter().map(|entry| &entry.module[..]).collect::<Vec<_>>(), ["a.B", "a.C"]);
}
