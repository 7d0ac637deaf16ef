//! Warnings for ACLs and quotas that are valid, but look as if they can never match. Pure.

use jackdaw_security::acl::{Acl, PatternType, ResourceType, WILDCARD};

use crate::quota::USER;

const USER_TYPE: &str = "User";

/// The warnings for a new ACL, in lower case.
pub fn acl_warnings(acl: &Acl) -> Vec<String> {
    let principal = acl.principal.to_string();
    let (kind, name) = principal.split_once(':').unwrap_or_default();
    let mut warnings = Vec::from_iter(resource_warning(acl));
    if kind != USER_TYPE && kind.trim().eq_ignore_ascii_case(USER_TYPE) {
        let meant = format!("{USER_TYPE}:{}", name.trim());
        warnings.push(format!("the principal {principal:?} matches no user, because its type differs; use {meant:?}"));
    }
    warnings.extend(spaces_warning("user name", name).or_else(|| type_warning(name)));
    if name != WILDCARD && name.contains(WILDCARD) {
        warnings.push(format!("the * in the principal {principal:?} is not a wildcard; only {USER_TYPE}:* is one"));
    }
    warnings
}

/// The warnings for the entity of a new quota, in lower case. A name of `None` is the default.
pub fn quota_warnings(names: &[(&str, Option<&str>)]) -> Vec<String> {
    let warning = |(kind, name): &(&str, Option<&str>)| {
        let name = (*name)?;
        if name.contains(WILDCARD) {
            return Some(format!("the * in the {kind} {name:?} is not a wildcard; the default {kind} applies to all"));
        }
        spaces_warning(kind, name).or_else(|| type_warning(name).filter(|_| *kind == USER))
    };
    names.iter().filter_map(warning).collect()
}

fn resource_warning(acl: &Acl) -> Option<String> {
    let name = acl.resource.as_str();
    let is_legal = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
    match name.split_once(WILDCARD) {
        Some(("", "")) if acl.pattern == PatternType::Literal => None,
        Some((prefix, "")) if !prefix.is_empty() => Some(format!(
            "the * in the name {name:?} is not a wildcard; use the name {prefix:?} with the pattern PREFIXED"
        )),
        Some(_) => Some(format!("the * in the name {name:?} is not a wildcard; only the LITERAL name * is one")),
        None if acl.resource_type == ResourceType::Topic && !name.chars().all(is_legal) => Some(format!(
            "the name {name:?} matches no topic, because those have only ASCII letters, digits, '.', '_' and '-'"
        )),
        None => spaces_warning("name", name),
    }
}

fn spaces_warning(what: &str, name: &str) -> Option<String> {
    let meant = name.trim();
    (meant != name).then(|| format!("the {what} {name:?} includes its spaces, so it does not match {meant:?}"))
}

/// For a user's name that repeats the type of its principal.
fn type_warning(name: &str) -> Option<String> {
    let (kind, meant) = name.split_once(':').filter(|(kind, _)| kind.eq_ignore_ascii_case(USER_TYPE))?;
    Some(format!("the user name {name:?} does not match the user {meant:?}; remove \"{kind}:\""))
}

#[cfg(test)]
mod tests;
