//! Subscriptions by regular expression, in the RE2 syntax that Kafka accepts through re2j.
//!
//! `regex-lite` does the matching. Its syntax differs from RE2's in many details, so `translate` parses the expression
//! and writes an equivalent one for ASCII text, which all topic names are.

mod ascii;
mod translate;

use regex_lite::{Regex, RegexBuilder};

/// The length limit of an expression.
pub(crate) const MAX_PATTERN_BYTES: usize = 16 * 1024;
/// The size limit of a compiled expression. It also bounds the time to compile, and to match each character.
const MAX_COMPILED_BYTES: usize = 1024 * 1024;
/// How deeply repetitions, alternations and sequences may nest. The compiler is recursive.
const MAX_NESTING: u32 = 100;

/// A compiled subscription.
#[derive(Clone, Debug)]
pub struct TopicRegex(Regex);

/// Why an expression is rejected with `INVALID_REGULAR_EXPRESSION`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRegex {
    /// The expression is longer than [`MAX_PATTERN_BYTES`].
    #[error("the regular expression has {0} bytes, and the limit is {MAX_PATTERN_BYTES}; subscribe by name instead")]
    TooLong(usize),
    /// The expression is not in RE2's syntax.
    #[error("the regular expression is not valid RE2 syntax: {problem} at byte {position}: {excerpt:?}")]
    Syntax {
        /// What is wrong.
        problem: &'static str,
        /// Where the invalid construct begins.
        position: usize,
        /// The first characters from that position.
        excerpt: String,
    },
    /// The compiled expression would be too large or too deeply nested.
    #[error("the regular expression is too complex; use smaller repetition counts or fewer nested groups")]
    TooComplex,
}

impl TopicRegex {
    /// Compiles `pattern`, in time and memory that the limits bound.
    pub fn new(pattern: &str) -> Result<TopicRegex, InvalidRegex> {
        if pattern.len() > MAX_PATTERN_BYTES {
            return Err(InvalidRegex::TooLong(pattern.len()));
        }
        let translated = translate::translate(pattern).map_err(|(problem, position)| InvalidRegex::Syntax {
            problem,
            position,
            excerpt: pattern[position..].chars().take(20).collect(),
        })?;
        let mut builder = RegexBuilder::new(&format!("^(?:{translated})$"));
        let compiled = builder.size_limit(MAX_COMPILED_BYTES).nest_limit(MAX_NESTING).build();
        compiled.map(TopicRegex).map_err(|_| InvalidRegex::TooComplex)
    }

    /// Whether the expression matches the whole of `topic`. The time is at most proportional to the length of the name
    /// times the size of the expression, so many topics should not be matched under a lock.
    pub fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic)
    }
}

#[cfg(test)]
mod tests;
