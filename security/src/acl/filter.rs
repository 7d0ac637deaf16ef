//! Which rules somebody means: Kafka's filters, by which rules are listed and removed.

use super::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// What a filter says of a rule's pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatternFilter {
    /// A pattern of any type with exactly the name given.
    Any,
    /// Every pattern that the name given falls under.
    Match,
    /// A pattern of that type with exactly the name given.
    Is(PatternType),
}

/// What a rule must be like. None means that it does not matter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    pub resource_type: Option<ResourceType>,
    pub resource: Option<String>,
    pub pattern: PatternFilter,
    /// `User:alice`, letter by letter.
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

/// Kafka's number for what does not matter.
pub(super) const ANY: i8 = 1;
const MATCH: i8 = 2;

impl PatternFilter {
    /// Its number on the wire.
    pub fn code(self) -> i8 {
        match self {
            PatternFilter::Any => ANY,
            PatternFilter::Match => MATCH,
            PatternFilter::Is(pattern) => pattern.code(),
        }
    }

    /// The one of that number; none for an unknown one.
    pub fn from_code(code: i8) -> Option<PatternFilter> {
        match code {
            ANY => Some(PatternFilter::Any),
            MATCH => Some(PatternFilter::Match),
            code => PatternType::from_code(code).map(PatternFilter::Is),
        }
    }
}

impl Filter {
    /// What every rule is like.
    pub fn any() -> Filter {
        Filter {
            resource_type: None,
            resource: None,
            pattern: PatternFilter::Any,
            principal: None,
            host: None,
            operation: None,
            permission: None,
        }
    }

    /// Reads Kafka's numbers of resource type, pattern type, operation and permission.
    ///
    /// # Errors
    /// Names the number that stands for nothing.
    pub fn from_codes(resource_type: i8, pattern: i8, operation: i8, permission: i8) -> Result<Filter, String> {
        fn known<T>(what: &str, code: i8, of: impl Fn(i8) -> Option<T>) -> Result<Option<T>, String> {
            match code {
                ANY => Ok(None),
                code => of(code).map(Some).ok_or_else(|| format!("Unknown {what} {code}.")),
            }
        }
        Ok(Filter {
            resource_type: known("resource type", resource_type, ResourceType::from_code)?,
            pattern: PatternFilter::from_code(pattern).ok_or_else(|| format!("Unknown pattern type {pattern}."))?,
            operation: known("operation", operation, Operation::from_code)?,
            permission: known("permission type", permission, Permission::from_code)?,
            ..Filter::any()
        })
    }

    /// Whether that rule is meant.
    pub fn matches(&self, acl: &Acl) -> bool {
        self.resource_type.is_none_or(|wanted| wanted == acl.resource_type)
            && self.operation.is_none_or(|wanted| wanted == acl.operation)
            && self.permission.is_none_or(|wanted| wanted == acl.permission)
            && self.host.as_ref().is_none_or(|wanted| *wanted == acl.host)
            && self.matches_pattern(acl)
            && self.principal.as_ref().is_none_or(|wanted| {
                wanted.split_once(':') == Some((acl.principal.kind.as_str(), acl.principal.name.as_str()))
            })
    }

    fn matches_pattern(&self, acl: &Acl) -> bool {
        if matches!(self.pattern, PatternFilter::Is(wanted) if wanted != acl.pattern) {
            return false;
        }
        let Some(name) = &self.resource else { return true };
        match (self.pattern, acl.pattern) {
            (PatternFilter::Match, PatternType::Literal) => *name == acl.resource || acl.resource == WILDCARD,
            (PatternFilter::Match, PatternType::Prefixed) => name.starts_with(&acl.resource),
            _ => *name == acl.resource,
        }
    }
}

#[cfg(test)]
mod tests;
