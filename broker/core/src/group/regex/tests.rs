use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::*;

#[test]
fn expressions_match_whole_names_as_in_re2() {
    // The expression, names that match, and names that do not.
    for (pattern, matching, others) in [
        ("orders", "orders", "orders2 my-orders"),
        ("a|b.*", "a b bc", "ab cb"),
        (".*", "a __consumer_offsets", ""),
        ("", "", "a"),
        (r"\Qa.b\E+", "a.b a.bb", "axb a.ba.b"),
        (r"a\Q.*", "", "a ab a."),
        (r"\p{Lu}\pL\PL\p{^Nd}\P{^Pd}", "Ab1x-", "ab1x- Abcx- Ab11- Ab1x_"),
        (r"\p{Latin}\P{Greek}\p{Han}?", "a1", "11 a1a"),
        (r"(?P<env>dev|prod)-(?<1st>\d+)", "dev-1 prod-22", "dev- test-1"),
        ("(?i)a(?-i)b", "Ab ab", "AB"),
        ("(?i:a)b((?i)c|d)e", "AbCe abDe", "aBce abcE"),
        ("(?i)[^k][[:^lower:]]", "a1", "K1 aA"),
        (r"(?i)\x{212a}", "k K", "s"),
        ("(?smU)^a+?$", "aa", "b"),
        ("a{2}b{1,}c{0,1}", "aab aabbc", "ab aabcc"),
        ("a{,2}|b{01}|c{", "", "a aa b c"),
        ("a+(?i)?b", "b aaB", "Ab"),
        ("[]a][a-][+--][a&&b][[x]", "a--bx", "a-.bx"),
        (r"[\d-z][^\W_][[:alpha:].]", "-a. z1b", "ya. 1_."),
        (r"\x61\x{62}\143\_\-\.", "abc_-.", "abc_-x"),
        (r"\Aa\b-\B-b\z", "a--b", "a-b"),
        (r"a\b{2}\<?^*", "a", "aa"),
        ("é|a()(|b)", "a ab", "e"),
        (r"[^\x00-\x{10FFFF}]|[\s\S]b", "ab", "a"),
    ] {
        let regex = TopicRegex::new(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        matching.split_whitespace().for_each(|name| assert!(regex.matches(name), "{pattern} must match {name}"));
        others.split_whitespace().for_each(|name| assert!(!regex.matches(name), "{pattern} must not match {name}"));
    }
}

#[test]
fn what_re2_rejects_is_a_syntax_error() {
    let patterns = r"* a|+ (?:*) a** a*+ a{2}{3} a{1001} a{2,1} a{99999999999} ( a) a)(b [a [] [b-a] [a-\d] [[:nope:]]
        (?=a) (?!a) (?<=a) (?<!a) (?>a) (?x)a (?i-) (?--i) (?P<>a) (?P<a-b>a) (?P<a>a)(?P<a>b) (?P=a) (?#a) (a)\1 \8 \
        \C \Z \E \e \é \u0041 \xg1 \x+1 \x4 \x{} \x{110000} [\b] [\Qa\E] \p \p{Alpha} \p{lu} \p{L \p{}";
    for pattern in patterns.split_whitespace() {
        assert!(matches!(TopicRegex::new(pattern), Err(InvalidRegex::Syntax { .. })), "{pattern}");
    }
}

#[test]
fn an_error_names_the_problem_and_its_position() {
    assert_eq!(
        TopicRegex::new("é(?!\n)").unwrap_err().to_string(),
        r#"the regular expression is not valid RE2 syntax: lookahead and lookbehind are not supported at byte 2: "(?!\n)""#
    );
}

#[test]
fn size_and_nesting_are_limited() {
    assert_eq!(TopicRegex::new(&"a".repeat(10_000_000)).unwrap_err(), InvalidRegex::TooLong(10_000_000));
    let deep = "(".repeat(8000) + &")".repeat(8000);
    for pattern in ["((a{1000}){1000}){1000}", "(((){1000}){1000}){1000}", &deep, &format!("a{}", "*(?i)".repeat(3000))]
    {
        assert_eq!(TopicRegex::new(pattern).unwrap_err(), InvalidRegex::TooComplex);
    }
}

#[test]
fn a_long_list_of_names_and_an_ambiguous_expression_are_within_the_limits() {
    let names: Vec<String> = (0..800).map(|number| format!("orders-region-{number:04}")).collect();
    assert!(TopicRegex::new(&names.join("|")).unwrap().matches("orders-region-0799"));
    assert!(!TopicRegex::new("(a*)*(a|aa){1,1000}b").unwrap().matches(&"a".repeat(249)));
}

#[test]
fn every_translation_of_a_random_expression_compiles() {
    let pieces: Vec<&str> = r"a B é 1 0 - . , : ^ $ | ( ) (? (?i) (?P< > [ ] [: :] { } {2} * + ? \ \Q \E \p \x \b \d L"
        .split(' ')
        .collect();
    for seed in jackdaw_test_seeds::seeds(20) {
        let mut random = StdRng::seed_from_u64(seed);
        for _ in 0..500 {
            let pattern: String =
                (0..random.random_range(1..9)).map(|_| *pieces.choose(&mut random).unwrap()).collect();
            assert_ne!(TopicRegex::new(&pattern).err(), Some(InvalidRegex::TooComplex), "{pattern}");
        }
    }
}
