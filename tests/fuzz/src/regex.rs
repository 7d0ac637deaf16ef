//! The translators of RE2's syntax (subscriptions) and of Java's (principal mapping rules).

use jackdaw_broker_core::group::regex::TopicRegex;
use jackdaw_security::tls::fuzzing::java_matches;
use jackdaw_security::tls::{Rules, store};

use crate::input::{join, split};

/// Followed by a pattern and a text, as is [`JAVA`].
const RE2: u8 = 0;
const JAVA: u8 = 1;
const RULES: u8 = 2;

const CERTIFICATE: &[u8] = include_bytes!("../../../security/tests/fixtures/tls/certificate.pem");
const PATTERNS: [&str; 8] = [
    r"^(ab|c)+-\d{1,3}$",
    r"(?:[a-c]*?)[^x]\w.?",
    r"(?i)A(?-i:b)\Q-\E\x31\062",
    r"\A(?<n>\pL+)\b[[:punct:]]\P{Lu}\x{32}\z",
    r"(?P<n>\p{^Greek})\B\S{2,}",
    r"(?=a)(?<n>.)(?<!b)(?>\p{Alpha}++)\1?\k<n>?.*\Z",
    r"(?xU) [a-z&&[^c]]+ \h* \R? \u002d \cA? \p{IsDigit}+ # comment",
    r"(?smd)^\p{javaLowerCase}\V[\Q-]\E\0101].*$",
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![join(RULES, &[r"RULE:^.*CN=(?<n>[^,]*)(.*)$/${n}\/$2/L, RULE:(.*?)/$1/U,DEFAULT"])];
    seeds.extend(PATTERNS.iter().flat_map(|pattern| [RE2, JAVA].map(|mode| join(mode, &[pattern, "ab-12"]))));
    seeds
}

pub(crate) fn run(input: &[u8]) {
    let (mode, parts) = split(input);
    let Ok(parts) = parts.into_iter().map(str::from_utf8).collect::<Result<Vec<_>, _>>() else { return };
    match (mode, &parts[..]) {
        (RE2, [pattern, topic]) => {
            let Ok(regex) = TopicRegex::new(pattern) else { return };
            let matches = regex.matches(topic);
            if is_common_syntax(pattern) && topic.bytes().all(|byte| byte.is_ascii_graphic()) {
                assert_ne!(java_matches(pattern, topic), Some(!matches), "{pattern:?} on {topic:?}");
            }
        }
        (JAVA, [pattern, text]) => _ = java_matches(pattern, text),
        (RULES, [text]) => {
            let Ok(rules) = Rules::parse(text) else { return };
            _ = rules.principal(&store::trusted(CERTIFICATE, None).expect("the fixture is valid")[0]);
        }
        _ => {}
    }
}

/// Whether a pattern has the same meaning in RE2 and in Java, if both accept it.
fn is_common_syntax(pattern: &str) -> bool {
    let is_followed_by = |start: &str, allowed: &str| {
        pattern.split(start).skip(1).all(|rest| rest.starts_with(|next| allowed.contains(next)))
    };
    pattern.is_ascii()
        && is_followed_by("\\", "dDwWsS.-")
        && is_followed_by("(?", ":")
        && is_followed_by("{", "123456789")
        && pattern.matches('[').count() <= 1
        && !["&&", ",0"].iter().any(|text| pattern.contains(text))
}
