use fancy_regex::Regex;

use super::*;

fn compile(java: &str) -> Result<Regex, String> {
    Regex::new(&format!("^(?:{})$", translate(java)?.pattern)).map_err(|error| error.to_string())
}

#[test]
fn patterns_have_javas_meaning() {
    // A pattern, a text that it matches, and one that it does not.
    for (java, matching, other) in [
        (r"CN=(?!admin)\w+", "CN=alice", "CN=admin"),
        (r".*(?<=OU=|O=)x", "O=x", "C=x"),
        (r"(a++)b|(?>c*)c", "aab", "cc"),
        (r"(?<n>.)(.)\2\k<n>\10", "abbaa0", "abbaa"),
        (r"\Qa.b\d\E\d[\Q]-\E]", r"a.b\d1-", r"axb\d1-"),
        (r"\p{Alpha}+\P{Digit}", "abc", "äbc"),
        (r"[\p{Alnum}\p{Punct}]\p{Space}", "! ", "§ "),
        (r"\p{IsAlphabetic}\p{IsLatin}\pL\p{Lu}\p{javaLowerCase}", "ääßÄä", "ääßää"),
        (r"\w\d\s", "a1 ", "ä1 "),
        (r"(?U)\w\d", "ä٣", "-3"),
        (r"[^\W\d]", "a", "1"),
        (r"a\b.\B-", "aä-", "ab-"),
        (r"\h\v\R\Z", "\t\n\r\n", "a\n\n"),
        (r"(?i)cn=k[a-c][^d]", "CN=KBe", "CN=\u{212a}Be"),
        (r"(?i)[^d]", "e", "D"),
        (r"(?iu)ä", "Ä", "a"),
        (r"(a(?i)b)c(?i:d)e", "aBcDe", "aBCDe"),
        (r"(?i)a(?-i)b", "Ab", "AB"),
        ("(?x) a [b c] # a comment\n \\ d", "ac d", "a  d"),
        (r".(?s).", "a\r", "\ra"),
        (r"[a-z&&[^b]]", "a", "b"),
        (r"[]a~~][+--][--/][a-][\^&]", "~,.-^", "~,.b^"),
        (r"\<\>\=\/]}", "<>=/]}", "=/]}"),
        (r"\x41\x{e4}\u00e4\0101\cI\ud83d\ude00", "AääA\t😀", "A"),
        (r"a{2,3}?b{2}+", "aabb", "abb"),
    ] {
        let regex = compile(java).unwrap_or_else(|error| panic!("{java}: {error}"));
        assert!(regex.is_match(matching).unwrap() && !regex.is_match(other).unwrap(), "{java}: {regex}");
    }
}

#[test]
fn invalid_and_unsupported_patterns_are_rejected() {
    for java in [
        "(",
        "a)|(b",
        "[a",
        "[b-a]",
        "a{",
        r"\b{start}",
        "\\",
        r"\y",
        r"\k<n>",
        "(?<n>a)(?<n>b)",
        "(?c)",
        r"\p{InGreek}",
        r"\p{X}",
    ] {
        assert!(compile(java).is_err(), "{java}");
    }
}

#[test]
fn rusts_syntax_is_kept_where_javas_reading_is_invalid_or_pointless() {
    // A pattern, and what its group captures.
    for (pattern, captured) in [
        (r"CN=([[:alpha:]]+).*", "Bob"),
        (r"(?i)cn=([[:lower:][:digit:]]+).*", "Bob1"),
        (r"CN=([[:^punct:]]+).*", "Bob1"),
        (r"CN=([[:B:]]+).*", "B"),
        (r"CN=(?P<name>\u{42}\U0000006f).*", "Bo"),
        (r"(?U)CN=(.*),.*", "Bob1"),
        (r"(?U)CN=(.{1,}?),.*", "Bob1,OU=a"),
        (r"(?U:CN=)(.*),.*", "Bob1,OU=a"),
        (r"(?U)CN=(\w+).*", "Bob1"),
    ] {
        let found = compile(pattern).unwrap().captures("CN=Bob1,OU=a,O=b").unwrap();
        assert_eq!(found.and_then(|groups| groups.get(1)).map(|group| group.as_str()), Some(captured), "{pattern}");
    }
}
