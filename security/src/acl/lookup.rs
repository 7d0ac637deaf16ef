//! Finds ACLs by their fields, for the requests that create, describe and delete them.

use std::cmp::Ordering;
use std::sync::Arc;

use imbl::OrdSet;
use uuid::Uuid;

use super::{Acl, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType};
use crate::principal::Principal;

/// ACLs with their ids, sorted by resource and by principal. Clones share their memory.
#[derive(Clone, Default)]
pub struct Lookup {
    /// In the order of the fields of [`Acl`].
    by_resource: OrdSet<(Arc<Acl>, Uuid)>,
    by_principal: OrdSet<(ByPrincipal, Uuid)>,
}

#[derive(Clone, PartialEq, Eq)]
struct ByPrincipal(Arc<Acl>);

impl Ord for ByPrincipal {
    fn cmp(&self, other: &ByPrincipal) -> Ordering {
        (&self.0.principal, &self.0).cmp(&(&other.0.principal, &other.0))
    }
}

impl PartialOrd for ByPrincipal {
    fn partial_cmp(&self, other: &ByPrincipal) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

type Candidates<'a> = Box<dyn Iterator<Item = (Uuid, &'a Acl)> + 'a>;

impl Lookup {
    /// Adds an ACL.
    pub fn insert(&mut self, id: Uuid, acl: &Arc<Acl>) {
        self.by_resource.insert((acl.clone(), id));
        self.by_principal.insert((ByPrincipal(acl.clone()), id));
    }

    /// Removes an ACL.
    pub fn remove(&mut self, id: Uuid, acl: &Arc<Acl>) {
        self.by_resource.remove(&(acl.clone(), id));
        self.by_principal.remove(&(ByPrincipal(acl.clone()), id));
    }

    /// Whether an equal ACL exists.
    pub fn contains(&self, acl: &Acl) -> bool {
        self.starting_at(acl.clone()).next().is_some_and(|(_, first)| first == acl)
    }

    /// The ACLs that match `filter`. Only a filter with neither an exact resource name nor a principal scans all ACLs.
    pub fn find<'a>(&'a self, filter: &'a Filter) -> impl Iterator<Item = (Uuid, &'a Acl)> {
        self.candidates(filter).filter(|(_, acl)| filter.matches(acl))
    }

    /// A superset of the ACLs that match `filter`.
    fn candidates<'a>(&'a self, filter: &'a Filter) -> Candidates<'a> {
        let principal = match filter.principal.as_deref().map(|text| text.split_once(':')) {
            Some(None) => return Box::new(std::iter::empty()),
            named => named.flatten().map(|(kind, name)| Principal { kind: kind.to_owned(), name: name.to_owned() }),
        };
        match (&filter.resource, principal) {
            (Some(resource), principal) if filter.pattern != PatternFilter::Match => {
                let types = ResourceType::ALL.iter().filter(|one| filter.resource_type.is_none_or(|own| own == **one));
                let patterns = types.flat_map(|one| PatternType::ALL.iter().map(move |pattern| (*one, *pattern)));
                let wanted = patterns.filter(|(_, pattern)| {
                    filter.pattern == PatternFilter::Any || filter.pattern == PatternFilter::Is(*pattern)
                });
                let host = filter.host.as_deref();
                Box::new(wanted.flat_map(move |(resource_type, pattern)| {
                    self.of_pattern((resource_type, resource, pattern), principal.clone(), host)
                }))
            }
            (_, Some(principal)) => {
                let first = (ByPrincipal(Arc::new(Acl { principal: principal.clone(), ..least() })), Uuid::nil());
                let from_first = self.by_principal.range(first..).map(|(acl, id)| (*id, &*acl.0));
                Box::new(from_first.take_while(move |(_, acl)| acl.principal == principal))
            }
            (_, None) => Box::new(self.starting_at(least())),
        }
    }

    /// The ACLs of one resource pattern. A principal narrows them, and a host narrows those of a principal.
    fn of_pattern<'a>(
        &'a self,
        (resource_type, resource, pattern): (ResourceType, &'a str, PatternType),
        principal: Option<Principal>,
        host: Option<&'a str>,
    ) -> impl Iterator<Item = (Uuid, &'a Acl)> {
        let mut first = Acl { resource_type, resource: resource.to_owned(), pattern, ..least() };
        if let Some(principal) = &principal {
            (first.principal, first.host) = (principal.clone(), host.unwrap_or_default().to_owned());
        }
        self.starting_at(first).take_while(move |(_, acl)| {
            (acl.resource_type, acl.resource.as_str(), acl.pattern) == (resource_type, resource, pattern)
                && principal.as_ref().is_none_or(|own| acl.principal == *own && host.is_none_or(|own| acl.host == own))
        })
    }

    fn starting_at(&self, first: Acl) -> impl Iterator<Item = (Uuid, &Acl)> {
        self.by_resource.range((Arc::new(first), Uuid::nil())..).map(|(acl, id)| (*id, &**acl))
    }
}

/// The ACL that sorts before all others.
fn least() -> Acl {
    Acl {
        resource_type: ResourceType::ALL[0],
        resource: String::new(),
        pattern: PatternType::ALL[0],
        principal: Principal { kind: String::new(), name: String::new() },
        host: String::new(),
        operation: Operation::ALL[0],
        permission: Permission::ALL[0],
    }
}

#[cfg(test)]
mod tests;
