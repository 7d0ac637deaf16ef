//! Reads `KafkaTopic` and `KafkaUser` documents, and rejects every field that Strimzi's definitions lack.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use jackdaw_client::human;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, CLUSTER, Host, HostError, PatternType, Permission, ResourceType, WILDCARD};
use jackdaw_terminal::output::CliError;

use super::documents::{Documents, text_at};
use super::schema::{
    API_VERSION, MECHANISMS, MIN_ISR, OPERATIONS, PATTERNS, PERMISSIONS, QUOTAS, RESOURCES, TLS_PREFIX,
};
use super::secrets::{Reference, Secrets};
use super::yaml::{Location, Node};
use crate::user::{self, Mechanism};

/// Kubernetes' fields of `metadata`. Any other is probably indented wrongly.
const METADATA: &[&str] = &[
    "name",
    "namespace",
    "labels",
    "annotations",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// The contents of all files.
#[derive(Clone, Default)]
pub struct Declared {
    pub(super) topics: BTreeMap<String, Topic>,
    /// By the name in the principal.
    pub(super) users: BTreeMap<String, User>,
    pub(super) warnings: Vec<String>,
    secrets: Secrets,
    /// The location and the document of each kind and name.
    seen: BTreeMap<(&'static str, String), (Location, Node)>,
}

#[derive(Clone)]
pub(super) struct Topic {
    pub(super) at: Location,
    /// Without a `spec`, an existing topic is left as it is.
    pub(super) has_spec: bool,
    pub(super) partitions: Option<(i32, Location)>,
    pub(super) replicas: Option<(i16, Location)>,
    pub(super) configs: BTreeMap<String, (String, Location)>,
}

#[derive(Clone)]
pub(super) struct User {
    pub(super) at: Location,
    /// Empty without SCRAM authentication.
    pub(super) mechanisms: Vec<Mechanism>,
    password: Option<Reference>,
    /// Whether this is the SCRAM principal of a user that now authenticates with TLS.
    pub(super) loses_credentials: bool,
    pub(super) acls: BTreeSet<Acl>,
    pub(super) quotas: BTreeMap<String, f64>,
}

impl User {
    fn empty(at: &Location) -> User {
        let (mechanisms, acls, quotas) = Default::default();
        User { at: at.clone(), mechanisms, password: None, loses_credentials: false, acls, quotas }
    }
}

impl Declared {
    /// Reads and validates files and directories, without a cluster.
    pub fn read(paths: &[PathBuf]) -> Result<Declared, CliError> {
        Declared::of(&Documents::read(paths)?).map_err(CliError::Failed)
    }

    fn of(documents: &Documents) -> Result<Declared, String> {
        let mut declared = Declared { warnings: Vec::from_iter(documents.skipped()), ..Declared::default() };
        documents.topics.iter().try_for_each(|document| declared.add_topic(document))?;
        documents.secrets.iter().try_for_each(|document| declared.secrets.add(document))?;
        let others: Result<Vec<_>, _> = documents.users.iter().map(|document| declared.add_user(document)).collect();
        for (name, user) in others? {
            if !documents.paused_users.contains(name.strip_prefix(TLS_PREFIX).unwrap_or(&name)) {
                declared.users.entry(name).or_insert(user);
            }
        }
        Ok(declared)
    }

    /// The names of the declared topics.
    pub fn topic_names(&self) -> impl Iterator<Item = &str> {
        self.topics.keys().map(String::as_str)
    }

    /// Whether the cluster needs an authorizer.
    pub fn has_acls(&self) -> bool {
        self.users.values().any(|user| !user.acls.is_empty())
    }

    /// Lowers replication factors and `min.insync.replicas` to a number of brokers. Returns whether any was higher.
    pub fn limit_replicas(&mut self, brokers: i16) -> bool {
        let mut has_lowered = false;
        for topic in self.topics.values_mut() {
            if let Some((replicas, _)) = topic.replicas.as_mut().filter(|(replicas, _)| *replicas > brokers) {
                (*replicas, has_lowered) = (brokers, true);
            }
            if let Some((value, _)) = topic.configs.get_mut(MIN_ISR)
                && value.parse::<i16>().is_ok_and(|minimum| minimum > brokers)
            {
                (*value, has_lowered) = (brokers.to_string(), true);
            }
        }
        has_lowered
    }

    /// The same document may occur twice.
    fn check_unique(&mut self, kind: &'static str, name: &str, at: &Location, document: &Node) -> Result<(), String> {
        // Brokers reject topics that differ only in these characters, but do not compare those of a request that they validate.
        let key = if kind == "topic" { name.replace('.', "_") } else { name.to_owned() };
        match self.seen.insert((kind, key), (at.clone(), document.clone())) {
            Some((first, other)) if other != *document => {
                Err(at.message(format!("{kind} {name} collides with the {kind} at {first}: remove or rename one")))
            }
            _ => Ok(()),
        }
    }

    fn add_topic(&mut self, document: &Node) -> Result<(), String> {
        let [topic_name, partitions, replicas, config] =
            spec(document, ["topicName", "partitions", "replicas", "config"])?;
        let name = topic_name.unwrap_or(name_of(document)?);
        let mut configs = BTreeMap::new();
        for (key, node) in config.map(Node::map).transpose()?.into_iter().flatten() {
            // A group may be named `no`, and the version `3.0` is not `3`.
            let is_text = key.ends_with(".groups") || key.ends_with(".version");
            let read = |item: &Node| if is_text { item.text().map(str::to_owned) } else { item.typed_text() };
            let items = node.one_or_more().iter().map(read).collect::<Result<Vec<_>, _>>()?;
            let (_, value) = human::setting(&format!("{key}={}", items.join(",")))?;
            configs.insert(key.clone(), (value, node.at.clone()));
        }
        let (partitions, replicas) = (partitions.map(count).transpose()?, replicas.map(count).transpose()?);
        let (at, has_spec) = (name.at.clone(), document.get("spec")?.is_some());
        self.check_unique("topic", not_empty(name)?, &at, document)?;
        self.topics.insert(name.text()?.to_owned(), Topic { at, has_spec, partitions, replicas, configs });
        Ok(())
    }

    /// A document stands for two principals, `NAME` and `CN=NAME`. Returns the one that it does not use, which must keep
    /// nothing from an earlier type of authentication.
    fn add_user(&mut self, document: &Node) -> Result<(String, User), String> {
        // The template only labels the Secret that Strimzi generates.
        let [authentication, authorization, quotas, _] =
            spec(document, ["authentication", "authorization", "quotas", "template"])?;
        let node = name_of(document)?;
        let mut name = not_empty(node)?.to_owned();
        let mut other_name = format!("{TLS_PREFIX}{name}");
        let (mut user, mut other) = (User::empty(&node.at), User::empty(&node.at));
        if let Some(node) = authentication {
            let kind = node.required("type")?.one_of(&["scram-sha-512", "tls", "tls-external"].map(|it| (it, it)))?;
            let password = node.only(&["type", "password", "validityDays", "renewalDays"])?.get("password")?;
            if kind == "scram-sha-512" {
                user::check_name(&name).map_err(|error| user.at.message(error))?;
                user.mechanisms = mechanisms_of(document)?;
                user.password = Some(read_reference(document, password)?);
            } else {
                std::mem::swap(&mut name, &mut other_name);
                other.loses_credentials = true;
                let unused = format!("the type {kind} uses no password: remove it, or use the type scram-sha-512");
                self.warnings.extend(password.map(|node| node.at.message(unused)));
            }
            if kind == "tls" {
                self.warnings.push(node.at.message(format!(
                    "no certificate is issued for {name}: use your own CA, and the type tls-external"
                )));
            }
        }
        if let Some(node) = authorization {
            node.only(&["type", "acls"])?.required("type")?.one_of(&[("simple", ())])?;
            for entry in node.required("acls")?.list()? {
                user.acls.extend(read_acls(entry, &name, &mut self.warnings)?);
            }
        }
        user.quotas = quotas.map(read_quotas).transpose()?.unwrap_or_default();
        self.check_unique("user", &name, &user.at, document)?;
        self.users.insert(name, user);
        Ok((other_name, other))
    }

    /// The password of a SCRAM user. Without a reference, it is in the Secret that Strimzi generates, if the files have that.
    pub(super) fn password(&self, user: &User) -> Result<Option<String>, String> {
        user.password.as_ref().map_or(Ok(None), |reference| self.secrets.password(reference))
    }

    /// Returns a warning for each SCRAM user whose password `--update-passwords` cannot set. It is an error if that
    /// probably leaves an old password valid by mistake: no password is given, or one is given that no user refers to.
    pub(super) fn check_password_update(&self) -> Result<Vec<String>, Vec<String>> {
        let users = Vec::from_iter(self.users.iter().filter(|(_, user)| user.password.is_some()));
        let lacking = users.iter().filter(|(_, user)| self.password(user) == Ok(None));
        let mut messages =
            Vec::from_iter(lacking.map(|(name, user)| missing_password(name, user, "keeps any old one")));
        let used =
            BTreeSet::from_iter(users.iter().filter_map(|(_, user)| Some(user.password.as_ref()?.secret.as_str())));
        let unused = self.secrets.with_password().filter(|(name, _)| !used.contains(name));
        let unused =
            Vec::from_iter(unused.map(|(name, at)| at.message(format!("no SCRAM user refers to the Secret {name}"))));
        let sets_none = messages.len() == users.len() && !(users.is_empty() && self.secrets.is_empty());
        let is_misdirected = !messages.is_empty() && !unused.is_empty();
        if !sets_none && !is_misdirected {
            return Ok(messages);
        }
        messages.extend(unused);
        messages.push("--update-passwords needs both a KafkaUser of the type scram-sha-512 and its Secret".to_owned());
        Err(messages)
    }
}

/// The message for a SCRAM user whose password is in none of the files.
pub(super) fn missing_password(name: &str, user: &User, effect: &str) -> String {
    user.at.message(format!(
        "user {name} has no password in the files, and {effect}: pass a Secret named {name} with the key `password`, \
         name another in secretKeyRef, or use `jackdaw user add`"
    ))
}

fn name_of(document: &Node) -> Result<&Node, String> {
    document.required("metadata")?.only(METADATA)?.required("name")
}

/// The fields of the `spec` of one of Strimzi's documents.
fn spec<'a, const N: usize>(document: &'a Node, names: [&str; N]) -> Result<[Option<&'a Node>; N], String> {
    let versions = [API_VERSION, "kafka.strimzi.io/v1beta2", "kafka.strimzi.io/v1beta1", "kafka.strimzi.io/v1alpha1"];
    document.only(&["apiVersion", "kind", "metadata", "spec", "status"])?;
    document.required("apiVersion")?.one_of(&versions.map(|version| (version, ())))?;
    let spec = document.get("spec")?.map(|spec| spec.only(&names)).transpose()?;
    Ok(names.map(|name| spec?.get(name).ok()?))
}

fn not_empty(node: &Node) -> Result<&str, String> {
    Some(node.text()?).filter(|text| !text.is_empty()).ok_or_else(|| node.at.message("the value is empty"))
}

fn count<T: TryFrom<u32>>(node: &Node) -> Result<(T, Location), String> {
    Ok((positive(&node.typed_text()?).map_err(|error| node.at.message(error))?, node.at.clone()))
}

pub(super) fn positive<T: TryFrom<u32>>(text: &str) -> Result<T, String> {
    let number = text.parse::<u32>().ok().filter(|number| *number > 0).and_then(|number| number.try_into().ok());
    number.ok_or_else(|| format!("`{text}` is not a positive integer, or is too large"))
}

fn mechanisms_of(document: &Node) -> Result<Vec<Mechanism>, String> {
    let Some(node) = document.find(&["metadata", "annotations", MECHANISMS])? else {
        return Ok(vec![Mechanism::Sha512]);
    };
    let parse = |name: &str| Mechanism::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(name.trim()));
    let mechanisms: Option<_> = node.text()?.split(',').map(parse).collect();
    mechanisms
        .ok_or_else(|| node.at.message("expected SCRAM-SHA-256, SCRAM-SHA-512, or both with a comma between them"))
}

fn read_reference(document: &Node, password: Option<&Node>) -> Result<Reference, String> {
    let namespace = text_at(document, &["metadata", "namespace"])?.map(str::to_owned);
    let Some(password) = password else {
        let name = name_of(document)?;
        return Ok(Reference { at: name.at.clone(), namespace, secret: name.text()?.to_owned(), key: None });
    };
    password
        .map()
        .map_err(|_| password.at.message("put the password into a Secret, and name that in valueFrom.secretKeyRef"))?;
    let node =
        password.only(&["valueFrom"])?.required("valueFrom")?.only(&["secretKeyRef"])?.required("secretKeyRef")?;
    // Strimzi needs the Secret even if it is optional.
    node.only(&["name", "key", "optional"])?;
    let (secret, key) = (not_empty(node.required("name")?)?, not_empty(node.required("key")?)?);
    Ok(Reference { at: node.at.clone(), namespace, secret: secret.to_owned(), key: Some(key.to_owned()) })
}

fn read_quotas(quotas: &Node) -> Result<BTreeMap<String, f64>, String> {
    quotas.only(&QUOTAS.map(|(field, _)| field))?;
    let mut limits = BTreeMap::new();
    for (field, key) in QUOTAS {
        let Some(node) = quotas.get(field)? else { continue };
        let (key, value) =
            crate::quota::limit(&format!("{key}={}", node.typed_text()?)).map_err(|error| node.at.message(error))?;
        if !value.is_finite() || value <= 0.0 {
            return Err(node.at.message(format!("{value} is not a positive number; remove `{field}` for no limit")));
        }
        limits.insert(key, value);
    }
    Ok(limits)
}

/// The ACLs of one entry. CreateAcls has no `validate_only`, so this also rejects what a broker would.
fn read_acls(entry: &Node, user: &str, warnings: &mut Vec<String>) -> Result<Vec<Acl>, String> {
    // Before v1, an entry could have one `operation` instead.
    let field = if entry.get("operation")?.is_some() { "operation" } else { "operations" };
    let resource = entry.only(&["resource", field, "host", "type"])?.required("resource")?;
    let resource_type = resource.only(&["type", "name", "patternType"])?.required("type")?.one_of(RESOURCES)?;
    let (name, pattern) = match resource_type {
        // Strimzi ignores the name and the pattern of a cluster.
        ResourceType::Cluster => (CLUSTER, None),
        _ => (not_empty(resource.required("name")?)?, resource.get("patternType")?),
    };
    let pattern = pattern.map_or(Ok(PatternType::Literal), |node| node.one_of(PATTERNS))?;
    let permission = entry.get("type")?.map_or(Ok(Permission::Allow), |node| node.one_of(PERMISSIONS))?;
    let host = entry.get("host")?.map_or(Ok(WILDCARD), Node::text)?;
    match host.parse::<Host>() {
        Ok(_) => {}
        Err(HostError::NotAnAddress(_)) => {
            let message =
                format!("`{host}` is neither an IP address, a subnet nor \"*\", so this ACL may match no client");
            warnings.push(entry.required("host")?.at.message(message));
        }
        Err(error) => return Err(entry.required("host")?.at.message(error)),
    }
    let operations = entry.required(field)?;
    let acl = |node: &Node| {
        let (resource, principal, host) = (name.to_owned(), Principal::user(user), host.to_owned());
        Ok(Acl { resource_type, resource, pattern, principal, host, operation: node.one_of(OPERATIONS)?, permission })
    };
    operations.one_or_more().iter().map(acl).collect()
}
