//! Creates, alters and deletes mirrors.

use super::error::MirrorError;
use super::follow::{SourceTopic, Surroundings, follow_all};
use super::plan::{Draft, Plan};
use crate::metadata::catalog::Catalog;
use crate::metadata::image::Image;
use crate::metadata::mirrors::{FIRST_SEPARATE_PRODUCER_ID, Mirror, MirrorState, Properties};
use crate::metadata::names;
use crate::metadata::record::Record;

/// Each mirror has its own connections and tasks on every broker.
const MAX_MIRRORS: usize = 100;
/// The most bootstrap servers, topic patterns or group patterns of a mirror.
const MAX_ENTRIES: usize = 1000;
/// The longest of those, and the longest cluster id.
const MAX_ENTRY_BYTES: usize = 300;
/// Enough for a truststore with all public CAs.
const MAX_PROPERTY_BYTES: usize = 512 << 10;
/// The producer id base is random within this span, below which ids are still exact in JavaScript's numbers.
const PRODUCER_ID_SPAN: u128 = 1 << 52;

/// The fields of a mirror that an operator sets. None keeps the current value, or the default.
#[derive(Clone, Debug, Default)]
pub struct Definition {
    /// See [`Mirror::bootstrap_servers`].
    pub bootstrap_servers: Option<Vec<String>>,
    /// See [`Mirror::properties`].
    pub properties: Option<Properties>,
    /// See [`Mirror::topic_patterns`].
    pub topic_patterns: Option<Vec<String>>,
    /// See [`Mirror::group_patterns`].
    pub group_patterns: Option<Vec<String>>,
    /// See [`Mirror::throttle`].
    pub throttle: Option<u64>,
    /// Turns [`Mirror::failback`] on.
    pub failback: bool,
    /// See [`Mirror::forward`].
    pub forward: Option<bool>,
}

impl Definition {
    fn applied_to(&self, mut mirror: Mirror) -> Result<Mirror, MirrorError> {
        let Definition { bootstrap_servers, properties, topic_patterns, group_patterns, throttle, failback, forward } =
            self.clone();
        if topic_patterns.is_some() {
            mirror.released.clear();
        }
        // New addresses may lead to another listener, and their credentials must not go to the former one.
        if bootstrap_servers.as_ref().is_some_and(|servers| *servers != mirror.bootstrap_servers) {
            mirror.source_brokers.clear();
        }
        let mirror = Mirror {
            bootstrap_servers: bootstrap_servers.unwrap_or(mirror.bootstrap_servers),
            properties: properties.unwrap_or(mirror.properties),
            topic_patterns: topic_patterns.unwrap_or(mirror.topic_patterns),
            group_patterns: group_patterns.unwrap_or(mirror.group_patterns),
            throttle: throttle.unwrap_or(mirror.throttle),
            failback: failback || mirror.failback,
            forward: forward.unwrap_or(mirror.forward),
            ..mirror
        };
        if mirror.forward && mirror.throttle > 0 {
            return Err(MirrorError::Invalid(format!(
                "a forwarded write waits for its copy, which the throttle of {} bytes per second would delay: pass \
                 --throttle 0, or --no-forward",
                mirror.throttle
            )));
        }
        check_list("bootstrap server", &mirror.bootstrap_servers, 1)?;
        check_list("topic pattern", &mirror.topic_patterns, 1)?;
        check_list("group pattern", &mirror.group_patterns, 0)?;
        let is_legal = |character: char| character.is_ascii_alphanumeric() || "._-*?".contains(character);
        let is_valid = |pattern: &str| pattern.strip_prefix('!').unwrap_or(pattern).chars().all(is_legal);
        for (kind, patterns) in [("topic", &mirror.topic_patterns), ("group", &mirror.group_patterns)] {
            if !patterns.is_empty() && patterns.iter().all(|pattern| pattern.starts_with('!')) {
                return Err(MirrorError::Invalid(format!(
                    "the {kind} patterns only leave {kind}s out: add one that selects some, such as *"
                )));
            }
        }
        if let Some(pattern) = mirror.topic_patterns.iter().find(|pattern| !is_valid(pattern)) {
            return Err(MirrorError::Invalid(format!(
                "topic pattern {pattern:?} cannot match a topic: use the characters of topic names, with * for any \
                 text and ? for one character"
            )));
        }
        let bytes: usize = mirror.properties.0.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > MAX_PROPERTY_BYTES {
            return Err(MirrorError::Invalid(format!(
                "the client properties have {bytes} bytes, and the limit is {MAX_PROPERTY_BYTES}: use a truststore \
                 with only the source's CA"
            )));
        }
        Ok(mirror)
    }
}

fn check_list(what: &str, entries: &[String], least: usize) -> Result<(), MirrorError> {
    let count = entries.len();
    if !(least..=MAX_ENTRIES).contains(&count) {
        return Err(MirrorError::Invalid(format!("a mirror needs {least} to {MAX_ENTRIES} {what}s, not {count}")));
    }
    match entries.iter().map(String::len).find(|len| !(1..=MAX_ENTRY_BYTES).contains(len)) {
        Some(len) => Err(MirrorError::Invalid(format!("a {what} needs 1 to {MAX_ENTRY_BYTES} bytes, not {len}"))),
        None => Ok(()),
    }
}

pub(super) fn find<'a>(image: &'a Image, name: &str) -> Result<&'a Mirror, MirrorError> {
    image.mirrors.get(name).ok_or_else(|| MirrorError::Unknown(name.chars().take(MAX_ENTRY_BYTES).collect()))
}

/// The mirror that [`create`] would store, without the source's cluster id.
///
/// # Errors
/// The name is invalid or taken, or a field is invalid.
pub fn defined(image: &Image, name: &str, definition: &Definition) -> Result<Mirror, MirrorError> {
    if names::check(name).is_err() {
        let shown: String = name.chars().take(MAX_ENTRY_BYTES).collect();
        return Err(MirrorError::Invalid(format!(
            "{shown:?} is not a valid mirror name: use 1 to 249 letters, digits, '.', '_' and '-'"
        )));
    }
    if image.mirrors.get(name).is_some() {
        return Err(MirrorError::Exists(name.to_owned()));
    }
    if image.mirrors.by_name.len() >= MAX_MIRRORS {
        return Err(MirrorError::Invalid(format!(
            "the cluster has {MAX_MIRRORS} mirrors, which is the limit: delete one, or add the patterns to one"
        )));
    }
    definition.applied_to(Mirror::default())
}

/// Creates a mirror of the cluster `source_cluster_id`, and its first topics.
///
/// # Errors
/// Those of [`defined`].
pub fn create(
    catalog: &Catalog,
    surroundings: &Surroundings<'_>,
    name: &str,
    definition: &Definition,
    source_cluster_id: &str,
    source: &[SourceTopic],
) -> Result<Plan, MirrorError> {
    let mirror = defined(catalog.image(), name, definition)?;
    check_list("cluster id", &[source_cluster_id.to_owned()], 1)?;
    let mirror = Mirror { source_cluster_id: source_cluster_id.to_owned(), ..mirror };
    let mut records = vec![Record::MirrorChanged { name: name.to_owned(), mirror: Some(mirror) }];
    if catalog.image().next_producer_id < FIRST_SEPARATE_PRODUCER_ID {
        // A producer that moves here without a restart keeps its id. A local one with the same id would be taken for it.
        let random = ((surroundings.rules.new_id)().as_u128() % PRODUCER_ID_SPAN) as i64;
        records.push(Record::ProducerIdsAllocated { broker: -1, next: FIRST_SEPARATE_PRODUCER_ID + random });
    }
    let mut draft = Draft::on(catalog);
    draft.push(records);
    follow_all(&mut draft, surroundings, name, source);
    Ok(draft.plan)
}

/// The mirror that [`alter`] would store.
///
/// # Errors
/// The mirror is missing or stopped, or a field is invalid.
pub fn altered(image: &Image, name: &str, definition: &Definition) -> Result<Mirror, MirrorError> {
    let current = find(image, name)?;
    if current.state == MirrorState::Stopped {
        return Err(MirrorError::Stopped(name.to_owned()));
    }
    let mirror = definition.applied_to(current.clone())?;
    // Otherwise the permission to alter a mirror would suffice to have its password sent to any host.
    let moves = mirror.bootstrap_servers != current.bootstrap_servers;
    if moves && definition.properties.is_none() && !current.properties.0.is_empty() {
        let message = "the stored credentials are not sent to other servers: pass --from-config together with --from";
        return Err(MirrorError::Invalid(message.to_owned()));
    }
    Ok(mirror)
}

/// Changes the fields of a mirror, and adds the topics of `source` that match now. Topics that no longer match stay.
///
/// # Errors
/// Those of [`altered`].
pub fn alter(
    catalog: &Catalog,
    surroundings: &Surroundings<'_>,
    name: &str,
    definition: &Definition,
    source: &[SourceTopic],
) -> Result<Plan, MirrorError> {
    let mirror = altered(catalog.image(), name, definition)?;
    let mut draft = Draft::on(catalog);
    if catalog.image().mirrors.get(name) != Some(&mirror) {
        draft.push(vec![Record::MirrorChanged { name: name.to_owned(), mirror: Some(mirror) }]);
    }
    follow_all(&mut draft, surroundings, name, source);
    Ok(draft.plan)
}

/// Stores the `HOST:PORT` of the source's brokers, as a client of `bootstrap_servers` has read them. The plan is empty if
/// they are stored already, or if the mirror has other bootstrap servers by now.
pub fn set_source_brokers(catalog: &Catalog, name: &str, bootstrap_servers: &[String], brokers: &[String]) -> Plan {
    let mut source_brokers: Vec<String> = brokers.iter().filter(|it| it.len() <= MAX_ENTRY_BYTES).cloned().collect();
    source_brokers.sort_unstable();
    source_brokers.dedup();
    source_brokers.truncate(MAX_ENTRIES);
    let mut draft = Draft::on(catalog);
    if let Some(mirror) = catalog.image().mirrors.get(name)
        && mirror.bootstrap_servers == bootstrap_servers
        && mirror.source_brokers != source_brokers
        && !source_brokers.is_empty()
    {
        let mirror = Some(Mirror { source_brokers, ..mirror.clone() });
        draft.push(vec![Record::MirrorChanged { name: name.to_owned(), mirror }]);
    }
    draft.plan
}

/// Deletes a mirror with its credentials. Its stopped topics stay, as ordinary topics.
///
/// # Errors
/// The mirror is missing, or has a topic that is not stopped.
pub fn delete(catalog: &Catalog, name: &str) -> Result<Plan, MirrorError> {
    let mirror = find(catalog.image(), name)?;
    let mut draft = Draft::on(catalog);
    let topics = draft.topics_of(name);
    let mut in_use = topics.iter().filter(|(_, mirrored)| mirrored.state != MirrorState::Stopped);
    if let Some((topic, _)) = in_use.next() {
        let (mirror, topic) = (name.to_owned(), topic.name.to_string());
        return Err(MirrorError::InUse { mirror, count: 1 + in_use.count(), topic });
    }
    // If only the first command is committed, the mirror must not take its former topics for new ones.
    let stopped = Mirror { state: MirrorState::Stopped, ..mirror.clone() };
    if !topics.is_empty() && stopped != *mirror {
        draft.push(vec![Record::MirrorChanged { name: name.to_owned(), mirror: Some(stopped) }]);
    }
    for (topic, mirrored) in topics {
        draft.push(vec![Record::MirrorTopicChanged { id: topic.id, topic: None }]);
        draft.note(&topic, mirrored.state, Ok(None));
    }
    draft.push(vec![Record::MirrorChanged { name: name.to_owned(), mirror: None }]);
    Ok(draft.plan)
}
