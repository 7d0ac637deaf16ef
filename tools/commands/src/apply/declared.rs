//! Reads `KafkaTopic`, `KafkaUser` and `Secret` documents, and rejects every field that would have no effect.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use base64::prelude::{BASE64_STANDARD, Engine};
use jackdaw_client::human;
use jackdaw_security::Principal;
use jackdaw_security::acl::{Acl, CLUSTER, PatternType, Permission, ResourceType, WILDCARD};
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::CliError;

use super::schema::{self, API_VERSION, MECHANISMS, OPERATIONS, PATTERNS, PERMISSIONS, QUOTAS, RESOURCES, TLS_PREFIX};
use super::yaml::{self, Location, Node};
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
#[derive(Default)]
pub struct Declared {
    pub(super) topics: BTreeMap<String, Topic>,
    /// By the name in the principal.
    pub(super) users: BTreeMap<String, User>,
    pub(super) warnings: Vec<String>,
    /// Whether topics that exist are left as they are.
    pub(super) only_creates: bool,
    secrets: BTreeMap<String, Node>,
    /// The location of each kind and name.
    seen: BTreeMap<(&'static str, String), Location>,
}

pub(super) struct Topic {
    pub(super) at: Location,
    pub(super) partitions: Option<(i32, Location)>,
    pub(super) replicas: Option<(i16, Location)>,
    pub(super) configs: BTreeMap<String, (String, Location)>,
}

pub(super) struct User {
    pub(super) at: Location,
    /// Empty without SCRAM authentication.
    pub(super) mechanisms: Vec<Mechanism>,
    secret_key_ref: Option<Node>,
    pub(super) acls: BTreeSet<Acl>,
    pub(super) quotas: BTreeMap<String, f64>,
}

impl Declared {
    /// Reads and validates files, without a cluster.
    pub fn read(paths: &[PathBuf]) -> Result<Declared, CliError> {
        let mut declared = Declared::default();
        for path in paths {
            declared.add_file(&path.to_string_lossy(), &input_file::read(path)?).map_err(CliError::Failed)?;
        }
        Ok(declared)
    }

    /// Parses the entries `NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]` of a variable. Messages have an entry's number as its line.
    pub fn from_variable(variable: &str, value: &str, separator: &str) -> Result<Declared, String> {
        let mut declared = Declared { only_creates: true, ..Declared::default() };
        let entries = value.split(|it| it == '\n' || separator.contains(it)).map(str::trim);
        for (entry, line) in entries.filter(|entry| !entry.is_empty()).zip(1..) {
            let at = Location { file: variable.into(), line };
            let fields = Vec::from_iter(entry.split(':').map(str::trim));
            let ([name, partitions, replicas] | [name, partitions, replicas, _]) = fields[..] else {
                return Err(at.message(format!("`{entry}` is not NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]")));
            };
            let policy = fields.get(3).filter(|policy| !policy.is_empty());
            let configs =
                policy.map(|it| ("cleanup.policy".to_owned(), (it.to_string(), at.clone()))).into_iter().collect();
            let (partitions, replicas) = (Some(count(partitions, &at)?), Some(count(replicas, &at)?));
            declared.insert_topic(name, Topic { at, partitions, replicas, configs })?;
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

    /// Lowers replication factors and `min.insync.replicas` to a number of brokers.
    pub fn limit_replicas(&mut self, brokers: i16) {
        for topic in self.topics.values_mut() {
            if let Some((replicas, _)) = &mut topic.replicas {
                *replicas = brokers.min(*replicas);
            }
            if let Some((value, _)) = topic.configs.get_mut("min.insync.replicas")
                && value.parse::<i16>().is_ok_and(|minimum| minimum > brokers)
            {
                *value = brokers.to_string();
            }
        }
    }

    pub(super) fn add_file(&mut self, file: &str, text: &str) -> Result<(), String> {
        let documents = yaml::parse(file, text)?;
        if documents.is_empty() {
            return Err(format!("{file} has no documents"));
        }
        documents.iter().try_for_each(|document| self.add(document))
    }

    fn add(&mut self, document: &Node) -> Result<(), String> {
        let kind = document.required("kind")?;
        match kind.text()? {
            "KafkaTopic" => self.add_topic(document),
            "KafkaUser" => self.add_user(document),
            "Secret" => {
                document.only(&["apiVersion", "kind", "metadata", "type", "immutable", "data", "stringData"])?;
                let name = name_of(document)?;
                self.secrets.insert(name.text()?.to_owned(), document.clone());
                self.check_unique("Secret", name.text()?, &name.at)
            }
            "List" | "KafkaTopicList" | "KafkaUserList" => {
                let items = document.only(&["apiVersion", "kind", "metadata", "items"])?.required("items")?;
                items.list()?.iter().try_for_each(|item| self.add(item))
            }
            other => Err(kind
                .at
                .message(format!("unsupported kind `{other}`: expected KafkaTopic, KafkaUser, Secret or List"))),
        }
    }

    fn check_unique(&mut self, kind: &'static str, name: &str, at: &Location) -> Result<(), String> {
        // Brokers reject topics that differ only in these characters, but do not compare those of a request that they validate.
        let key = if kind == "topic" { name.replace('.', "_") } else { name.to_owned() };
        match self.seen.insert((kind, key), at.clone()) {
            Some(first) => {
                Err(at.message(format!("{kind} {name} collides with the {kind} at {first}: remove or rename one")))
            }
            None => Ok(()),
        }
    }

    fn insert_topic(&mut self, name: &str, topic: Topic) -> Result<(), String> {
        self.check_unique("topic", name, &topic.at)?;
        self.topics.insert(name.to_owned(), topic);
        Ok(())
    }

    fn add_topic(&mut self, document: &Node) -> Result<(), String> {
        let [topic_name, partitions, replicas, config] =
            spec(document, ["topicName", "partitions", "replicas", "config"])?;
        let name = topic_name.unwrap_or(name_of(document)?);
        let mut configs = BTreeMap::new();
        for (key, node) in config.map(Node::map).transpose()?.into_iter().flatten() {
            let items = node.one_or_more().iter().map(Node::text).collect::<Result<Vec<_>, _>>()?;
            let (_, value) = human::setting(&format!("{key}={}", items.join(",")))?;
            configs.insert(key.clone(), (value, node.at.clone()));
        }
        let partitions = partitions.map(|node| count(node.text()?, &node.at)).transpose()?;
        let replicas = replicas.map(|node| count(node.text()?, &node.at)).transpose()?;
        self.insert_topic(not_empty(name)?, Topic { at: name.at.clone(), partitions, replicas, configs })
    }

    fn add_user(&mut self, document: &Node) -> Result<(), String> {
        let [authentication, authorization, quotas] = spec(document, ["authentication", "authorization", "quotas"])?;
        let node = name_of(document)?;
        let (mut name, at) = (not_empty(node)?.to_owned(), node.at.clone());
        let (mut mechanisms, mut secret_key_ref, mut acls) = (Vec::new(), None, BTreeSet::new());
        if let Some(node) = authentication {
            let kind = node.required("type")?.one_of(&["scram-sha-512", "tls", "tls-external"].map(|it| (it, it)))?;
            if kind == "scram-sha-512" {
                user::check_name(&name).map_err(|error| at.message(error))?;
                mechanisms = mechanisms_of(document)?;
                secret_key_ref = node.only(&["type", "password"])?.get("password")?.map(read_reference).transpose()?;
            } else {
                node.only(&["type"])?;
                name.insert_str(0, TLS_PREFIX);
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
                acls.extend(read_acls(entry, &name)?);
            }
        }
        let quotas = quotas.map(read_quotas).transpose()?.unwrap_or_default();
        self.check_unique("user", &name, &at)?;
        self.users.insert(name, User { at, mechanisms, secret_key_ref, acls, quotas });
        Ok(())
    }

    /// The password of a SCRAM user. Without a reference, it is in the Secret that Strimzi generates, if the files have that.
    pub(super) fn password(&self, name: &str, user: &User) -> Result<Option<String>, String> {
        let (name, key, at) = match &user.secret_key_ref {
            Some(node) => (node.required("name")?.text()?, node.required("key")?.text()?, &node.at),
            None if self.secrets.contains_key(name) => (name, "password", &user.at),
            None => return Ok(None),
        };
        let secret = self
            .secrets
            .get(name)
            .ok_or_else(|| at.message(format!("the Secret {name} is missing: pass its file too")))?;
        let find = |field| secret.get(field)?.map_or(Ok(None), |entries| entries.get(key));
        if let Some(node) = find("stringData")? {
            return Ok(Some(not_empty(node)?.to_owned()));
        }
        let node = find("data")?.ok_or_else(|| secret.at.message(format!("the Secret {name} has no key `{key}`")))?;
        let bytes = BASE64_STANDARD.decode(node.text()?.replace('\n', "")).ok();
        let password = bytes.and_then(|bytes| String::from_utf8(bytes).ok()).filter(|text| !text.is_empty());
        password
            .map(Some)
            .ok_or_else(|| node.at.message("the value is not a password in Base64; `stringData` takes plain text"))
    }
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

fn count<T: TryFrom<u32>>(text: &str, at: &Location) -> Result<(T, Location), String> {
    let number = text.parse::<u32>().ok().filter(|number| *number > 0).and_then(|number| number.try_into().ok());
    Ok((number.ok_or_else(|| at.message(format!("`{text}` is not a positive integer, or is too large")))?, at.clone()))
}

fn mechanisms_of(document: &Node) -> Result<Vec<Mechanism>, String> {
    let annotations = document.required("metadata")?.get("annotations")?;
    let Some(node) = annotations.map_or(Ok(None), |it| it.get(MECHANISMS))? else { return Ok(vec![Mechanism::Sha512]) };
    let parse = |name: &str| Mechanism::ALL.into_iter().find(|it| it.name().eq_ignore_ascii_case(name.trim()));
    let mechanisms: Option<_> = node.text()?.split(',').map(parse).collect();
    mechanisms
        .ok_or_else(|| node.at.message("expected SCRAM-SHA-256, SCRAM-SHA-512, or both with a comma between them"))
}

fn read_reference(password: &Node) -> Result<Node, String> {
    password
        .map()
        .map_err(|_| password.at.message("put the password into a Secret, and name that in valueFrom.secretKeyRef"))?;
    let node =
        password.only(&["valueFrom"])?.required("valueFrom")?.only(&["secretKeyRef"])?.required("secretKeyRef")?;
    node.only(&["name", "key", "optional"])?.get("optional")?.map(|it| it.one_of(&[("false", ())])).transpose()?;
    not_empty(node.required("name")?)?;
    not_empty(node.required("key")?)?;
    Ok(node.clone())
}

fn read_quotas(quotas: &Node) -> Result<BTreeMap<String, f64>, String> {
    quotas.only(&QUOTAS.map(|(field, _)| field))?;
    let mut limits = BTreeMap::new();
    for (field, key) in QUOTAS {
        let Some(node) = quotas.get(field)? else { continue };
        let (key, value) =
            crate::quota::limit(&format!("{key}={}", node.text()?)).map_err(|error| node.at.message(error))?;
        if !value.is_finite() || value <= 0.0 {
            return Err(node.at.message(format!("{value} is not a positive number; remove `{field}` for no limit")));
        }
        limits.insert(key, value);
    }
    Ok(limits)
}

/// The ACLs of one entry. CreateAcls has no `validate_only`, so this also rejects what a broker would.
fn read_acls(entry: &Node, user: &str) -> Result<Vec<Acl>, String> {
    // Before v1, an entry could have one `operation` instead.
    let field = if entry.get("operation")?.is_some() { "operation" } else { "operations" };
    let resource = entry.only(&["resource", field, "host", "type"])?.required("resource")?;
    let resource_type = resource.only(&["type", "name", "patternType"])?.required("type")?.one_of(RESOURCES)?;
    let name = match resource_type {
        ResourceType::Cluster => {
            resource.get("name")?.map_or(Ok(CLUSTER), |name| name.one_of(&[(CLUSTER, CLUSTER)]))?
        }
        _ => not_empty(resource.required("name")?)?,
    };
    let pattern = resource.get("patternType")?.map_or(Ok(PatternType::Literal), |node| node.one_of(PATTERNS))?;
    let permission = entry.get("type")?.map_or(Ok(Permission::Allow), |node| node.one_of(PERMISSIONS))?;
    let host = entry.get("host")?.map_or(Ok(WILDCARD), Node::text)?;
    if !schema::is_host(host) {
        return Err(entry.required("host")?.at.message(format!("`{host}` is neither an IP address nor \"*\"")));
    }
    let operations = entry.required(field)?;
    if operations.one_or_more().is_empty() {
        return Err(operations.at.message("the list of operations is empty"));
    }
    let acl = |node: &Node| {
        let (resource, principal, host) = (name.to_owned(), Principal::user(user), host.to_owned());
        Ok(Acl { resource_type, resource, pattern, principal, host, operation: node.one_of(OPERATIONS)?, permission })
    };
    operations.one_or_more().iter().map(acl).collect()
}
