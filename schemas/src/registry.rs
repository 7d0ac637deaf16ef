//! The state of a registry: the result of applying the records of `_schemas` in order.
//!
//! `record` has their format, `definition` and `settings` their contents, and `subject` the names. `replay` applies them, and
//! `resolve` parses a stored schema with its references. `digest` computes GUIDs, and `audit` counts the schemas that do not parse.
//!
//! # Invariants
//!
//! - An id names one definition in its context. If two records claim it, the first one wins, and is not rewritten
//!   or deleted while compaction could expose the other.
//! - An id is never assigned twice. Before a tombstone can remove the highest one, a record of its own stores that number.
//! - A compacted log replays to the same state as the whole log. So no record needs an earlier one of its key, and a deletion
//!   writes a tombstone for every spelling of a key that other registries have used.
//! - Applying a record parses no schema, so stored state always loads.
//! - A GUID that any release has returned for a stored schema resolves.

pub mod audit;
pub(crate) mod definition;
mod digest;
pub(crate) mod record;
mod replay;
mod resolve;
pub(crate) mod settings;
pub(crate) mod subject;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use md5::{Digest, Md5};
use uuid::Uuid;

use definition::{Definition, Stored};
use record::Key;
pub use record::Record;
use settings::{Config, Mode, Setting};
use subject::{GLOBAL_CONTEXT, Subject};

/// What [`Registry::skip_ids`] skips at least.
pub const SKIPPED_IDS: i32 = 1_000_000;
/// The memory of a version or a setting without its texts.
pub(crate) const ENTRY_BYTES: usize = 512;

/// One version of a subject.
#[derive(Clone)]
pub(crate) struct Version {
    pub(crate) subject: Subject,
    pub(crate) number: i32,
    /// Shared by all versions with its id.
    pub(crate) schema: Arc<Stored>,
    /// Whether it is soft-deleted.
    pub(crate) is_deleted: bool,
    /// Of its latest record.
    pub(crate) timestamp_ms: Option<i64>,
}

/// Subjects and version numbers by a hash, which may collide.
type Index = OrdSet<(u128, (Subject, i32))>;
/// The bytes of keys that differ from ours.
type Spellings = OrdMap<Key, Vec<Vec<u8>>>;

/// Clones share their memory.
#[derive(Clone, Default)]
pub struct Registry {
    versions: OrdMap<(Subject, i32), Version>,
    by_id: Index,
    /// By each GUID, and by the digest of the definition where that differs.
    by_guid: Index,
    /// By each version that they reference.
    by_reference: Index,
    settings: OrdMap<Key, Setting>,
    /// By context: the highest id that was ever used. New contexts begin after that of [`GLOBAL_CONTEXT`].
    highest_ids: OrdMap<Subject, i32>,
    /// By context: the highest id that a record of its own stores.
    reserved_ids: OrdMap<Subject, i32>,
    /// The contexts with a CONTEXT record, without which Confluent's registry does not know them.
    declared_contexts: OrdSet<Subject>,
    /// The versions that were skipped because another schema has their id, each with whether that one was rewritten later.
    conflicts: OrdMap<(Subject, i32), (Version, bool)>,
    spellings: Spellings,
    /// Those of deleted entries that have no tombstone yet.
    orphans: Spellings,
    bytes: usize,
}

fn hash(name: &str, number: i32) -> u128 {
    let name = if name.is_empty() { 0 } else { u128::from_be_bytes(Md5::digest(name).into()) };
    name << 32 | u128::from(number.cast_unsigned())
}

impl Registry {
    /// What counts against the limit of the registry's size.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The versions of all subjects, including soft-deleted ones.
    pub fn version_count(&self) -> usize {
        self.versions.len()
    }

    pub(crate) fn version(&self, subject: &Subject, number: i32) -> Option<&Version> {
        self.versions.get(&(subject.clone(), number))
    }

    /// Oldest first, including soft-deleted ones.
    pub(crate) fn versions(&self, subject: &Subject) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        self.versions.range((subject.clone(), 0)..=(subject.clone(), i32::MAX)).map(|(_, version)| version)
    }

    /// The highest version number, which may be that of a skipped version; 0 if there is none.
    pub(crate) fn last_number(&self, subject: &Subject) -> i32 {
        let skipped = self.conflicts.keys().filter(|(it, _)| it == subject).map(|(_, number)| *number);
        skipped.chain(self.versions(subject).next_back().map(|it| it.number)).max().unwrap_or(0)
    }

    pub(crate) fn live_versions(&self, subject: &Subject) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        self.versions(subject).filter(|it| !it.is_deleted)
    }

    /// The versions of the subjects in the context of `prefix` that begin with it.
    pub(crate) fn versions_with_prefix(&self, prefix: Subject) -> impl Iterator<Item = &Version> {
        let (following, context) = (self.versions.range((prefix.clone(), 0)..), prefix.context());
        let matching = following.map(|(_, version)| version).take_while(move |it| it.subject.starts_with(&*prefix));
        matching.filter(move |it| it.subject.context_prefix() == &*context)
    }

    /// The contexts that have or had schemas.
    pub(crate) fn contexts(&self) -> impl ExactSizeIterator<Item = &Subject> {
        self.highest_ids.keys()
    }

    pub(crate) fn is_declared(&self, context: &Subject) -> bool {
        self.declared_contexts.contains(context)
    }

    pub(crate) fn highest_id(&self, context: &Subject) -> i32 {
        self.highest_ids
            .get(context)
            .or_else(|| self.highest_ids.get(&Subject::new(GLOBAL_CONTEXT)))
            .copied()
            .unwrap_or(0)
    }

    /// The entries of `hash`, from the subject `first` on.
    fn indexed<'a>(&'a self, index: &'a Index, hash: u128, first: Subject) -> impl Iterator<Item = &'a Version> {
        let entries = index.range((hash, (first, 0))..).take_while(move |(found, _)| *found == hash);
        entries.filter_map(|(_, key)| self.versions.get(key))
    }

    pub(crate) fn with_id(&self, context: Subject, id: i32) -> impl Iterator<Item = &Version> {
        let found = self.indexed(&self.by_id, hash(&context, id), context.clone());
        found.filter(move |it| it.subject.context_prefix() == &*context)
    }

    pub(crate) fn with_guid(&self, guid: Uuid) -> impl Iterator<Item = &Version> {
        self.indexed(&self.by_guid, guid.as_u128(), Subject::default()).filter(move |it| it.schema.has_guid(guid))
    }

    /// The versions with exactly this definition, in all contexts.
    pub(crate) fn with_definition<'a>(&'a self, definition: &Definition) -> impl Iterator<Item = &'a Version> {
        let found = self.indexed(&self.by_guid, definition.digest().as_u128(), Subject::default());
        found.filter(move |it| it.schema.definition == *definition)
    }

    /// A skipped version that claims the id of this one, and that no later record has replaced.
    pub(crate) fn conflict(&self, version: &Version) -> Option<&Version> {
        let mut claims = self.conflicts.values().map(|(it, _)| it).filter(|it| it.schema.id == version.schema.id);
        claims.find(|it| it.subject.context_prefix() == version.subject.context_prefix())
    }

    /// Whether a version of the subject has this id.
    pub(crate) fn has_id(&self, subject: &Subject, id: i32) -> bool {
        self.versions_with_id(subject, id).next().is_some()
    }

    /// The versions of the subject that have this id, oldest first.
    pub(crate) fn versions_with_id<'a>(&'a self, subject: &Subject, id: i32) -> impl Iterator<Item = &'a Version> {
        let found = self.indexed(&self.by_id, hash(subject.context_prefix(), id), subject.clone());
        found.take_while(move |it| it.subject == *subject)
    }

    /// Whether a version of the subject has this GUID.
    pub(crate) fn has_guid(&self, subject: &Subject, guid: Uuid) -> bool {
        let found = self.indexed(&self.by_guid, guid.as_u128(), subject.clone());
        found.take_while(|it| it.subject == *subject).any(|it| it.schema.has_guid(guid))
    }

    /// The versions that reference `target` directly.
    pub(crate) fn referrers(&self, target: &Version) -> impl Iterator<Item = &Version> + use<'_> {
        self.indexed(&self.by_reference, hash(&target.subject, target.number), Subject::default())
    }

    /// The settings that were given for exactly this subject or context. Those of the default context are the global ones.
    pub(crate) fn own_config(&self, subject: &Subject) -> Option<&Config> {
        match self.settings.get(&Key::Config(subject.clone()))? {
            Setting::Config(config) => Some(config),
            Setting::Mode(_) => None,
        }
    }

    /// The subjects in the context of `prefix` that begin with it, and that have the setting of `key`.
    pub(crate) fn with_setting(&self, key: fn(Subject) -> Key, prefix: &Subject) -> Vec<&Subject> {
        let subjects = self.settings.range(key(prefix.clone())..).map_while(|(found, _)| match found {
            Key::Config(it) | Key::Mode(it) if *found == key(it.clone()) && it.starts_with(&**prefix) => Some(it),
            _ => None,
        });
        subjects.filter(|it| !it.is_context() && it.context_prefix() == prefix.context_prefix()).collect()
    }

    /// The context of each configuration. It need not have schemas.
    pub(crate) fn configured_contexts(&self) -> impl Iterator<Item = Subject> {
        self.settings.keys().filter_map(|key| if let Key::Config(it) = key { Some(it.context()) } else { None })
    }

    /// The subject that replaces this one in requests.
    pub(crate) fn alias(&self, subject: &Subject) -> Option<Subject> {
        self.own_config(subject)?.alias.as_deref().filter(|it| !it.is_empty()).map(|it| subject.sibling(it))
    }

    pub(crate) fn own_mode(&self, subject: &Subject) -> Option<Mode> {
        match self.settings.get(&Key::Mode(subject.clone()))? {
            Setting::Mode(mode) => Some(*mode),
            Setting::Config(_) => None,
        }
    }

    /// Each setting from the subject, or else from its context, or else the global one.
    pub(crate) fn config(&self, subject: &Subject) -> Config {
        let scopes = subject.scopes();
        scopes.iter().filter_map(|it| self.own_config(it)).fold(Config::default(), Config::or)
    }

    pub(crate) fn mode(&self, subject: &Subject) -> Mode {
        let modes = subject.scopes().map(|it| self.own_mode(&it));
        if modes.contains(&Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        modes.into_iter().flatten().next().unwrap_or_default()
    }
}
