//! The names of subjects and contexts.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::Serialize;

/// The context whose settings apply to all others, in records of Confluent's registry.
pub(crate) const GLOBAL_CONTEXT: &str = ":.__GLOBAL:";

/// `NAME` in the default context, or `:.CONTEXT:NAME`. With an empty name, it is the context itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Subject(Arc<str>);

impl Subject {
    pub(crate) fn new(text: &str) -> Subject {
        let text = text.trim_start_matches(":.:");
        match text.strip_prefix(":.") {
            Some("") => Subject::default(),
            Some(context) if !context.contains(':') => Subject(format!("{text}:").into()),
            _ => Subject(text.into()),
        }
    }

    /// The context with this name, with or without its dot.
    pub(crate) fn of_context(name: &str) -> Subject {
        Subject::new(&format!(":.{}:", name.trim_matches(':').trim_start_matches('.'))).context()
    }

    /// The subject `text`, which is in this one's context unless it names another.
    pub(crate) fn sibling(&self, text: &str) -> Subject {
        let context = if text.starts_with(":.") { "" } else { self.context_prefix() };
        Subject::new(&format!("{context}{text}"))
    }

    /// `:.CONTEXT:`, or nothing in the default context.
    pub(crate) fn context_prefix(&self) -> &str {
        let end = self.0.strip_prefix(":.").and_then(|rest| rest.find(':'));
        end.map_or("", |end| &self.0[..end + ":.:".len()])
    }

    pub(crate) fn context(&self) -> Subject {
        Subject(self.context_prefix().into())
    }

    /// `.CONTEXT`, or `.` for the default context.
    pub(crate) fn context_name(&self) -> &str {
        Some(self.context_prefix().trim_matches(':')).filter(|it| !it.is_empty()).unwrap_or(".")
    }

    pub(crate) fn unqualified(&self) -> &str {
        &self.0[self.context_prefix().len()..]
    }

    pub(crate) fn is_context(&self) -> bool {
        self.unqualified().is_empty()
    }

    /// Where its settings come from, the strongest first.
    pub(super) fn scopes(&self) -> [Subject; 4] {
        [self.clone(), self.context(), Subject::default(), Subject::new(GLOBAL_CONTEXT)]
    }
}

impl Deref for Subject {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::error::excerpt(&self.0))
    }
}
