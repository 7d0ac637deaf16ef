//! Patterns with lookaround and backreferences.

use jackdaw_test_seeds::seeds;
use rand::prelude::*;

use super::*;
use crate::json::backtrack::Program;

/// What pydantic writes for a `Decimal`.
const DECIMAL: &str = r"^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$";

fn check_string(pattern: &str, text: &str) -> Result<(), Error> {
    check(&schema(&json!({"pattern": pattern})), json!(text))
}

#[test]
fn strings_and_property_names_are_validated() {
    for (pattern, valid, invalid) in [
        (DECIMAL, "-12.50", "-."),
        (r"^(?=.*\d)(?=.*\p{Lu})\S{4,6}$", "aÉ1b", "aé1b"),
        (r"^((?!\.\.)[\w-./])*$", "a-b/.c", "a/../c"),
        (r"(?<=^€+ ?)\d", "€€ 5", "a€5"),
        (r"(?<!-)\bx\b", "éx", "-x ax"),
        (r#"^(['"]).*?\1$"#, "'a'", "'a\""),
        (r"^(?<first>.)\k<first>", "aa", "ab"),
        (r"^(?:(?=(a))b|a)\1$", "a", "aa"),
        (r"(?i)^(?!no)(a*)*[b-z]+$", "YES", "NOT"),
    ] {
        assert_eq!(check_string(pattern, valid), Ok(()), "{pattern}");
        assert_fails(check_string(pattern, invalid), "does not match");
        let names = schema(&json!({"patternProperties": {pattern: true}, "additionalProperties": false}));
        assert_eq!([valid, invalid].map(|name| check(&names, json!({name: 1})).is_ok()), [true, false], "{pattern}");
    }
}

#[test]
fn time_and_memory_are_bounded() {
    let long = "a".repeat(5_000) + "!";
    for expensive in ["^(?!b)(a+)+$", "^(?:(?=.*!).)*$"] {
        assert_eq!(check_string(expensive, &long), Err(Error::TooExpensive), "{expensive}");
    }
    assert_eq!(check_string("^(?:(?!b).)*$", &long), Ok(()));
    let greedy = Program::new("^.*$", &mut Budget::new(u64::MAX)).unwrap();
    assert_eq!(greedy.is_match(&"a".repeat(1 << 20), &mut Budget::new(u64::MAX)), Err(Error::TooExpensive));
    for huge in ["(?=a)((a{9999}){9999}){9999}", &("(?=".repeat(3_000) + &")".repeat(3_000))] {
        assert_fails(check_string(huge, "a"), "rewrite the pattern");
    }
    assert_eq!(check_string(&("(?=".repeat(60) + "a" + &")".repeat(60)), "a"), Ok(()));
    let record = br#""1234567.50""#;
    schema(&json!({"pattern": DECIMAL})).check(record, &mut Budget::new(20 * record.len() as u64)).unwrap();
}

fn random_pattern(random: &mut StdRng, depth: usize) -> String {
    let leaves = ["a", "b", "é", ".", "[^a]", "^", "$", "(?<=ab)", "(?<!é)"];
    let forms = ["XY", "XY", "(X|Y|b)", "(?=X)Y", "(?!X)Y", "(X.)*", "(aX)+?", "(X.){1,3}", "(.X)?Y"];
    if depth == 0 || random.random_bool(0.2) {
        return leaves.choose(random).unwrap().to_string();
    }
    let form = forms.choose(random).unwrap();
    form.replace('X', &random_pattern(random, depth - 1)).replace('Y', &random_pattern(random, depth - 1))
}

#[test]
fn random_patterns_match_as_in_fancy_regex() {
    for seed in seeds(300) {
        let (random, budget) = (&mut StdRng::seed_from_u64(seed), &mut Budget::for_comparisons());
        let pattern = random_pattern(random, 3) + if seed % 2 == 0 { "$" } else { "" };
        let (ours, oracle) = (Program::new(&pattern, budget).unwrap(), fancy_regex::Regex::new(&pattern).unwrap());
        for length in 0..16 {
            let text: String = (0..length / 2).map(|_| ['a', 'b', 'é'][random.random_range(0..3)]).collect();
            assert_eq!(
                ours.is_match(&text, budget),
                Ok(oracle.is_match(text.as_str()).unwrap()),
                "{pattern} on {text}"
            );
        }
    }
}
