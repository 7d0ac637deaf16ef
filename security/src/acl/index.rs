//! The index that authorizes requests. A check, and the addition or removal of an ACL, cost a few lookups however many ACLs
//! exist. A check needs one more lookup for each prefix length among the subnets of a principal and pattern.
//!
//! ACLs are stored by principal, then by resource pattern, then by host. All levels are persistent, so a published index
//! shares its memory with the next one. The operations that an ALLOW implies are computed when the ACL is added.

use std::net::IpAddr;
use std::sync::Arc;

use foldhash::fast::RandomState;
use imbl::shared_ptr::DefaultSharedPtr;
use imbl::{GenericHashMap, OrdMap};

use super::trie::Trie;
use super::{Acl, Host, Operation, PatternType, Permission, ResourceType, Subnet, WILDCARD};
use crate::principal::{Principal, USER};

// The estimated memory of the levels of the index, without their names. A trie may need an inner node for each entry.
const PRINCIPAL_BYTES: usize = 576;
const RULED_PATTERN_BYTES: usize = 336;
const GRANTED_PATTERN_BYTES: usize = 448;
/// The first node of a map of hosts.
const HOSTS_BYTES: usize = 576;
const HOST_BYTES: usize = 192;

/// Operations that rules allow and that they forbid, as sets of [`Operation::bit`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rights {
    pub allowed: u32,
    pub denied: u32,
}

impl Rights {
    fn of(acl: &Acl) -> Rights {
        let all = |operation: Operation| if operation == Operation::All { u32::MAX } else { operation.bit() };
        match acl.permission {
            Permission::Deny => Rights { allowed: 0, denied: all(acl.operation) },
            Permission::Allow => Rights { allowed: all(acl.operation) | implied(acl.operation), denied: 0 },
        }
    }

    fn add(&mut self, other: Rights) {
        self.allowed |= other.allowed;
        self.denied |= other.denied;
    }

    /// Whether a rule forbids it.
    pub fn denies(self, operation: Operation) -> bool {
        self.denied & operation.bit() != 0
    }

    /// Whether a rule allows it, and none forbids it.
    pub fn allows(self, operation: Operation) -> bool {
        self.allowed & !self.denied & operation.bit() != 0
    }
}

impl Acl {
    /// Whether this rule, by itself, allows or forbids somebody to do that to a resource.
    pub fn decides(
        &self,
        principal: &Principal,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        let Rights { allowed, denied } = Rights::of(self);
        self.resource_type == resource_type
            && (allowed | denied) & operation.bit() != 0
            && (self.principal == *principal || self.principal.name == WILDCARD && self.principal.kind == USER)
            && match self.pattern {
                PatternType::Literal => self.resource == name || self.resource == WILDCARD,
                PatternType::Prefixed => name.starts_with(&self.resource),
            }
            && self.host.parse::<Host>().is_ok_and(|own| own.contains(host))
    }
}

/// The other operations that the right to this one allows.
fn implied(operation: Operation) -> u32 {
    match operation {
        Operation::Read | Operation::Write | Operation::Delete | Operation::Alter => Operation::Describe.bit(),
        Operation::AlterConfigs => Operation::DescribeConfigs.bit(),
        _ => 0,
    }
}

/// The ACLs of one principal, pattern and host. They differ in operation and permission, so they are few.
#[derive(Clone, Debug, Default)]
struct HostAcls {
    /// What they allow and deny together.
    rights: Rights,
    acls: Vec<Arc<Acl>>,
}

/// The ACLs of one principal and pattern.
#[derive(Clone, Debug, Default)]
struct ByHost {
    everywhere: HostAcls,
    at: OrdMap<Subnet, Arc<HostAcls>>,
    /// Bit N is set if a key of `at` has the prefix length N. A whole address is always looked up, so 128 needs no bit.
    prefix_lengths: u128,
}

impl ByHost {
    fn update(&mut self, host: &str, change: impl FnOnce(&mut Vec<Arc<Acl>>)) {
        let apply = |of_host: &mut HostAcls| {
            change(&mut of_host.acls);
            of_host.rights = Rights::default();
            of_host.acls.iter().for_each(|acl| of_host.rights.add(Rights::of(acl)));
        };
        match host.parse() {
            Ok(Host::Any) => apply(&mut self.everywhere),
            Ok(Host::Subnet(subnet)) => {
                let mut of_host = self.at.remove(&subnet).unwrap_or_default();
                apply(Arc::make_mut(&mut of_host));
                if !of_host.acls.is_empty() {
                    self.at.insert(subnet, of_host);
                }
                self.update_prefix_length(subnet.prefix_length());
            }
            // Any other text matches no client.
            Err(_) => {}
        }
    }

    fn update_prefix_length(&mut self, length: u8) {
        let bit = 1_u128.unbounded_shl(length.into());
        let first = self.at.get_next(&Subnet::lower_bound(length));
        if first.is_some_and(|(subnet, _)| subnet.prefix_length() == length) {
            self.prefix_lengths |= bit;
        } else {
            self.prefix_lengths &= !bit;
        }
    }

    /// The ACLs for all hosts, for the address `host`, and for each subnet that contains it.
    fn matching(&self, host: IpAddr) -> impl Iterator<Item = &HostAcls> {
        let address = Subnet::of_address(host);
        let mut remaining = self.prefix_lengths;
        let subnets = std::iter::from_fn(move || {
            let length = u8::try_from(remaining.trailing_zeros()).ok().filter(|it| *it < address.prefix_length())?;
            remaining &= remaining - 1;
            Subnet::around(host, length)
        });
        let found = std::iter::once(address).chain(subnets).filter_map(|subnet| self.at.get(&subnet));
        std::iter::once(&self.everywhere).chain(found.map(|of_host| &**of_host))
    }

    fn is_empty(&self) -> bool {
        self.everywhere.acls.is_empty() && self.at.is_empty()
    }

    /// The estimated memory of the entry for the pattern `name`.
    fn bytes(&self, name: &str) -> usize {
        let hosts = if self.at.is_empty() { 0 } else { HOSTS_BYTES + HOST_BYTES * self.at.len() };
        if self.is_empty() { 0 } else { GRANTED_PATTERN_BYTES + name.len() + hosts }
    }

    fn rights(&self, host: IpAddr) -> Rights {
        let mut rights = self.everywhere.rights;
        if !self.at.is_empty() {
            self.matching(host).for_each(|of_host| rights.add(of_host.rights));
        }
        rights
    }

    /// The first ACL that gives a client at `host` this permission for the operation.
    fn deciding(&self, host: IpAddr, permission: Permission, operation: Operation) -> Option<&Acl> {
        self.matching(host).flat_map(|of_host| &of_host.acls).map(|acl| &**acl).find(|acl| {
            let Rights { allowed, denied } = Rights::of(acl);
            acl.permission == permission && (allowed | denied) & operation.bit() != 0
        })
    }
}

/// A value for each resource pattern of one resource type.
#[derive(Clone, Debug)]
struct Patterns<T> {
    wildcard: Option<T>,
    names: Trie<T>,
}

impl<T> Default for Patterns<T> {
    fn default() -> Patterns<T> {
        Patterns { wildcard: None, names: Trie::default() }
    }
}

impl<T: Clone> Patterns<T> {
    /// Lets `change` set, change or clear the value for the pattern of `acl`.
    fn update(&mut self, acl: &Acl, change: impl FnOnce(&mut Option<T>)) {
        match acl.pattern {
            PatternType::Literal if acl.resource == WILDCARD => change(&mut self.wildcard),
            pattern => self.names.update(pattern, &acl.resource, change),
        }
    }

    fn is_empty(&self) -> bool {
        self.wildcard.is_none() && self.names.is_empty()
    }

    /// Visits the values of all patterns that match `name`, the most specific last.
    #[inline]
    fn for_each_match<'a>(&'a self, name: &str, mut visit: impl FnMut(&'a T)) {
        self.wildcard.iter().for_each(&mut visit);
        self.names.for_each_match(name, visit);
    }
}

const TYPES: usize = ResourceType::ALL.len();

/// The ACLs of one principal, by resource type.
type Granted = [Patterns<Arc<ByHost>>; TYPES];

/// The ACLs of a cluster, arranged for authorization. Clones share their memory.
#[derive(Clone, Debug, Default)]
pub struct Index {
    principals: GenericHashMap<Arc<Principal>, Arc<Granted>, RandomState, DefaultSharedPtr>,
    /// The ACLs for `User:*`.
    everybody: Granted,
    /// The number of ACLs of each pattern.
    ruled: [Patterns<usize>; TYPES],
    bytes: usize,
}

fn place(resource_type: ResourceType) -> usize {
    // Kafka's numbers begin with that of topics.
    (resource_type.code() - ResourceType::Topic.code()) as usize
}

impl Index {
    /// An index of these ACLs.
    pub fn new<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Index {
        let mut index = Index::default();
        acls.into_iter().for_each(|acl| index.insert(&Arc::new(acl.clone())));
        index
    }

    /// Adds an ACL. One that is added twice applies until it is removed twice.
    pub fn insert(&mut self, acl: &Arc<Acl>) {
        self.count(acl, |count| count + 1);
        self.update(acl, |acls| acls.push(acl.clone()));
    }

    /// Removes an ACL, which must have been added.
    pub fn remove(&mut self, acl: &Acl) {
        self.count(acl, |count| count.saturating_sub(1));
        self.update(acl, |acls| {
            if let Some(at) = acls.iter().position(|known| **known == *acl) {
                acls.remove(at);
            }
        });
    }

    /// The estimated memory of the index, without that of the ACLs. It depends on how many of them share a principal or a pattern.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the number of ACLs with the pattern of `acl`.
    fn count(&mut self, acl: &Acl, change: fn(usize) -> usize) {
        let bytes = |count: &Option<usize>| count.map_or(0, |_| RULED_PATTERN_BYTES + acl.resource.len());
        self.ruled[place(acl.resource_type)].update(acl, |count| {
            self.bytes -= bytes(count);
            *count = Some(change(count.unwrap_or(0))).filter(|count| *count > 0);
            self.bytes += bytes(count);
        });
    }

    /// Changes the list of ACLs with the principal, pattern and host of `acl`, and drops the levels that become empty.
    fn update(&mut self, acl: &Acl, change: impl FnOnce(&mut Vec<Arc<Acl>>)) {
        let apply = |granted: &mut Granted| {
            granted[place(acl.resource_type)].update(acl, |slot| {
                let by_host = Arc::make_mut(slot.get_or_insert_default());
                self.bytes -= by_host.bytes(&acl.resource);
                by_host.update(&acl.host, change);
                self.bytes += by_host.bytes(&acl.resource);
                slot.take_if(|by_host| by_host.is_empty());
            });
        };
        if acl.principal.name == WILDCARD && acl.principal.kind == USER {
            return apply(&mut self.everybody);
        }
        let known = self.principals.remove_with_key(&acl.principal);
        let (was_known, principal_bytes) =
            (known.is_some(), PRINCIPAL_BYTES + acl.principal.kind.len() + acl.principal.name.len());
        let (principal, mut granted) = known.unwrap_or_else(|| (Arc::new(acl.principal.clone()), Arc::default()));
        apply(Arc::make_mut(&mut granted));
        self.bytes -= if was_known { principal_bytes } else { 0 };
        if !granted.iter().all(Patterns::is_empty) {
            self.bytes += principal_bytes;
            self.principals.insert(principal, granted);
        }
    }

    /// The ACLs that apply to a principal: those for `User:*`, and its own.
    fn granted(&self, principal: &Principal, at: usize) -> impl Iterator<Item = &Patterns<Arc<ByHost>>> {
        std::iter::once(&self.everybody[at]).chain(self.principals.get(principal).map(|own| &own[at]))
    }

    /// What a principal that comes from `host` may do to a resource.
    pub fn rights(&self, principal: &Principal, host: IpAddr, resource_type: ResourceType, name: &str) -> Rights {
        let (mut rights, host) = (Rights::default(), host.to_canonical());
        for granted in self.granted(principal, place(resource_type)) {
            granted.for_each_match(name, |by_host| rights.add(by_host.rights(host)));
        }
        rights
    }

    /// An ACL with this permission for the operation. Only the ACLs for this principal and resource are examined.
    pub fn deciding(
        &self,
        permission: Permission,
        principal: &Principal,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Option<&Acl> {
        let (mut found, host) = (None, host.to_canonical());
        for granted in self.granted(principal, place(resource_type)) {
            granted.for_each_match(name, |by_host| found = by_host.deciding(host, permission, operation).or(found));
        }
        found
    }

    /// Whether any ACL, of any principal, matches a resource.
    pub fn is_ruled(&self, resource_type: ResourceType, name: &str) -> bool {
        let mut is_ruled = false;
        self.ruled[place(resource_type)].for_each_match(name, |_| is_ruled = true);
        is_ruled
    }

    /// Whether a principal may perform the operation on some resource of a type: an ACL allows it for a pattern, and none
    /// denies it for all of that pattern.
    pub fn allows_somewhere(
        &self,
        principal: &Principal,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let (at, host) = (place(resource_type), host.to_canonical());
        let mut everywhere = Rights::default();
        for granted in self.granted(principal, at) {
            granted.wildcard.iter().for_each(|by_host| everywhere.add(by_host.rights(host)));
        }
        if everywhere.denies(operation) || everywhere.allows(operation) {
            return everywhere.allows(operation);
        }
        let is_denied = |acl: &Acl| match acl.pattern {
            PatternType::Literal => self.rights(principal, host, resource_type, &acl.resource).denies(operation),
            PatternType::Prefixed => {
                let mut shorter = self.granted(principal, at).flat_map(|granted| granted.names.prefixes(&acl.resource));
                shorter.any(|by_host| by_host.rights(host).denies(operation))
            }
        };
        let patterns = self.granted(principal, at).flat_map(|granted| granted.names.values());
        patterns.filter_map(|by_host| by_host.deciding(host, Permission::Allow, operation)).any(|acl| !is_denied(acl))
    }
}

#[cfg(test)]
pub(super) mod tests;
