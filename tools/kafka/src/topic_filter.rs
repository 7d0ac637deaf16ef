//! The regular expressions with which Kafka's tools select topics.

use fancy_regex::Regex;
use jackdaw_terminal::output::CliError;

use crate::options::usage;

/// Matches whole topic names.
pub(crate) struct TopicFilter(Regex);

impl TopicFilter {
    /// As in Kafka, a comma separates alternatives, and spaces and enclosing quotes are ignored.
    pub(crate) fn new(text: &str) -> Result<TopicFilter, CliError> {
        let pattern = text.replace(',', "|").replace(' ', "");
        let regex = Regex::new(&format!("^(?:{})$", pattern.trim_matches(['"', '\''])));
        regex.map(TopicFilter).map_err(|error| usage(format!("{text} is an invalid regex: {error}")))
    }

    /// Whether the text matches only the topic with that name. A period matches any character.
    pub(crate) fn is_literal(text: &str) -> bool {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.is_match(name).unwrap_or(false)
    }
}
