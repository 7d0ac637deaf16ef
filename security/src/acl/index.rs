//! What the rules allow, so arranged that an answer costs a few look-ups however many rules there are.
//!
//! Rules are kept by principal, then by resource. The rights that a rule with ALLOW implies are worked out when the
//! index is built.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use foldhash::fast::RandomState;

use super::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use crate::principal::{Principal, USER};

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
            && (self.host == WILDCARD
                || self.host.parse::<IpAddr>().is_ok_and(|own| own.to_canonical() == host.to_canonical()))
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

/// Rights on the resources of one pattern, by host.
#[derive(Clone, Debug, Default)]
struct ByHost {
    everywhere: Rights,
    at: BTreeMap<IpAddr, Rights>,
    /// The DENY ACLs of this pattern, which the audit log names.
    denials: Vec<Acl>,
}

impl ByHost {
    fn add(&mut self, host: &str, rights: Rights) {
        if host == WILDCARD {
            self.everywhere.add(rights);
        } else if let Ok(address) = host.parse::<IpAddr>() {
            // Another text is no address, and nobody comes from there.
            self.at.entry(address.to_canonical()).or_default().add(rights);
        }
    }

    fn from(&self, host: IpAddr) -> Rights {
        let mut rights = self.everywhere;
        rights.add(self.at.get(&host).copied().unwrap_or_default());
        rights
    }
}

/// Something for each pattern of names.
#[derive(Clone, Debug)]
struct Patterns<T> {
    literal: HashMap<Box<str>, T, RandomState>,
    wildcard: Option<T>,
    /// In order, so that the prefixes of a name are found from the last one that is not behind it.
    prefixed: Vec<Prefixed<T>>,
    /// So many bytes are the same at the beginning of all prefixes.
    common: usize,
    /// The bytes behind these, as numbers: they tell most prefixes apart.
    heads: Vec<u64>,
}

#[derive(Clone, Debug)]
struct Prefixed<T> {
    prefix: Box<str>,
    /// The longest other prefix that this one begins with.
    parent: Option<usize>,
    value: T,
}

/// Patterns that are still added to.
type Growing<T> = BTreeMap<(PatternType, Box<str>), T>;

impl<T> Default for Patterns<T> {
    fn default() -> Patterns<T> {
        Patterns { literal: HashMap::default(), wildcard: None, prefixed: Vec::new(), common: 0, heads: Vec::new() }
    }
}

impl<T> Patterns<T> {
    fn of(grown: Growing<T>) -> Patterns<T> {
        let mut patterns = Patterns::default();
        // Those that the last one begins with, the longest last.
        let mut open: Vec<usize> = Vec::new();
        for ((pattern, name), value) in grown {
            match pattern {
                PatternType::Literal if *name == *WILDCARD => patterns.wildcard = Some(value),
                PatternType::Literal => {
                    patterns.literal.insert(name, value);
                }
                PatternType::Prefixed => {
                    while open.last().is_some_and(|last| !name.starts_with(&*patterns.prefixed[*last].prefix)) {
                        open.pop();
                    }
                    let parent = open.last().copied();
                    open.push(patterns.prefixed.len());
                    patterns.prefixed.push(Prefixed { prefix: name, parent, value });
                }
            }
        }
        if let [first, .., last] = &patterns.prefixed[..] {
            // All between the first and the last one share what these two share.
            patterns.common =
                first.prefix.bytes().zip(last.prefix.bytes()).take_while(|(one, other)| one == other).count();
        }
        let rest = |known: &Prefixed<T>| head(&known.prefix.as_bytes()[patterns.common..]);
        patterns.heads = patterns.prefixed.iter().map(rest).collect();
        patterns
    }

    /// Where the first prefix is that comes after a name; 0 where none can be one of it.
    fn behind(&self, name: &str) -> usize {
        let Some(first) = self.prefixed.first() else { return 0 };
        let Some(rest) = name.as_bytes().strip_prefix(&first.prefix.as_bytes()[..self.common]) else { return 0 };
        let head = head(rest);
        let behind = self.heads.partition_point(|known| *known <= head);
        if behind > 0 && self.heads[behind - 1] == head && *self.prefixed[behind - 1].prefix > *name {
            // Those with the head of the name differ from it only behind that.
            return self.prefixed[..behind].partition_point(|known| *known.prefix <= *name);
        }
        behind
    }

    /// What stands for the prefixes of a name, the longest first.
    fn prefixes(&self, name: &str) -> impl Iterator<Item = &T> {
        // Between a prefix of the name and the name itself, everything begins with that prefix.
        let behind = self.behind(name);
        let up = |at: &usize| self.prefixed[*at].parent;
        let candidates = std::iter::successors(behind.checked_sub(1), up).map(|at| &self.prefixed[at]);
        candidates.skip_while(|known| !name.starts_with(&*known.prefix)).map(|known| &known.value)
    }

    /// What stands for all patterns that a name falls under.
    fn matching(&self, name: &str) -> impl Iterator<Item = &T> {
        self.literal.get(name).into_iter().chain(&self.wildcard).chain(self.prefixes(name))
    }
}

/// The first eight bytes as a number, in the order of the bytes.
fn head(bytes: &[u8]) -> u64 {
    let filled_up = || {
        let mut word = [0; 8];
        word[..bytes.len()].copy_from_slice(bytes);
        word
    };
    u64::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(filled_up))
}

const TYPES: usize = ResourceType::ALL.len();

/// What one principal may, by resource type.
type Granted = [Patterns<ByHost>; TYPES];

/// The rules of a cluster, ready to be asked.
#[derive(Clone, Debug, Default)]
pub struct Index {
    principals: HashMap<Principal, Granted, RandomState>,
    /// What rules for `User:*` say.
    everybody: Granted,
    /// The patterns that have any rule.
    ruled: [Patterns<()>; TYPES],
}

fn place(resource_type: ResourceType) -> usize {
    // Kafka's numbers begin with that of topics.
    (resource_type.code() - ResourceType::Topic.code()) as usize
}

impl Index {
    /// Arranges the rules.
    pub fn new<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Index {
        let mut principals: HashMap<&Principal, [Growing<ByHost>; TYPES]> = HashMap::new();
        let mut ruled: [Growing<()>; TYPES] = Default::default();
        for acl in acls {
            let (at, pattern) = (place(acl.resource_type), (acl.pattern, Box::from(acl.resource.as_str())));
            ruled[at].insert(pattern.clone(), ());
            let grown = &mut principals.entry(&acl.principal).or_default()[at];
            let by_host = grown.entry(pattern).or_default();
            by_host.add(&acl.host, Rights::of(acl));
            if acl.permission == Permission::Deny {
                by_host.denials.push(acl.clone());
            }
        }
        let arranged = principals.into_iter().map(|(who, grown)| (who.clone(), grown.map(Patterns::of)));
        let mut principals: HashMap<_, _, RandomState> = arranged.collect();
        let everybody = principals.remove(&Principal::user(WILDCARD)).unwrap_or_default();
        Index { principals, everybody, ruled: ruled.map(Patterns::of) }
    }

    /// What applies to a principal: the rules for everybody, and its own.
    fn granted(&self, principal: &Principal, at: usize) -> impl Iterator<Item = &Patterns<ByHost>> {
        std::iter::once(&self.everybody[at]).chain(self.principals.get(principal).map(|own| &own[at]))
    }

    /// What a principal that comes from `host` may do to a resource.
    pub fn rights(&self, principal: &Principal, host: IpAddr, resource_type: ResourceType, name: &str) -> Rights {
        let (mut rights, host) = (Rights::default(), host.to_canonical());
        for granted in self.granted(principal, place(resource_type)) {
            granted.matching(name).for_each(|by_host| rights.add(by_host.from(host)));
        }
        rights
    }

    /// An ACL that denies the operation. Only the ACLs for this principal and resource are examined.
    pub fn denial(
        &self,
        principal: &Principal,
        host: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Option<&Acl> {
        let patterns = self.granted(principal, place(resource_type)).flat_map(|granted| granted.matching(name));
        let mut denials = patterns.flat_map(|by_host| &by_host.denials);
        denials.find(|acl| acl.decides(principal, host, operation, resource_type, name))
    }

    /// Whether any rule is about a resource, whoever it is for.
    pub fn is_ruled(&self, resource_type: ResourceType, name: &str) -> bool {
        self.ruled[place(resource_type)].matching(name).next().is_some()
    }

    /// Whether a principal may do that to some resource of a type, whatever its name: what is allowed somewhere, and not
    /// forbidden right there.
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
            granted.wildcard.iter().for_each(|by_host| everywhere.add(by_host.from(host)));
        }
        if everywhere.denies(operation) || everywhere.allows(operation) {
            return everywhere.allows(operation);
        }
        let is_allowed = |by_host: &ByHost| by_host.from(host).allowed & operation.bit() != 0;
        let is_denied_below = |prefix: &str| {
            let mut denied = self.granted(principal, at).flat_map(|granted| granted.prefixes(prefix));
            denied.any(|by_host| by_host.from(host).denies(operation))
        };
        self.granted(principal, at).any(|granted| {
            let mut literal = granted.literal.iter().filter(|(_, by_host)| is_allowed(by_host));
            let mut prefixed = granted.prefixed.iter().filter(|known| is_allowed(&known.value));
            literal.any(|(name, _)| !self.rights(principal, host, resource_type, name).denies(operation))
                || prefixed.any(|known| !is_denied_below(&known.prefix))
        })
    }
}

#[cfg(test)]
mod tests;
