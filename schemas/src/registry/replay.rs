//! Applies records to a registry, and derives the records that keep its state through compaction and a restore.

use std::sync::Arc;

use super::record::{self, Key, Record, StoredKey};
use super::settings::Setting;
use super::subject::{GLOBAL_CONTEXT, Subject};
use super::{ENTRY_BYTES, Index, Registry, SKIPPED_IDS, Version, hash};
use crate::error::excerpt;

/// The most entries whose missing tombstones one write adds.
const REPAIRS_PER_WRITE: usize = 1_000;

type SkipReason = Box<dyn std::error::Error>;

impl Registry {
    /// Applies the record at `offset`. An error is the reason why it was skipped; its id stays reserved.
    pub fn apply(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) -> Result<(), String> {
        self.apply_at(offset, None, key, value)
    }

    /// Like [`Registry::apply`], with the record's timestamp.
    pub fn apply_at(
        &mut self,
        offset: i64,
        timestamp_ms: Option<i64>,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), String> {
        self.try_apply(offset, timestamp_ms, key, value).map_err(|reason| excerpt(&reason.to_string()))
    }

    fn try_apply(
        &mut self,
        offset: i64,
        timestamp_ms: Option<i64>,
        spelling: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), SkipReason> {
        let stored: StoredKey = serde_json::from_slice(spelling)?;
        let Some(key) = stored.key()? else { return Ok(()) };
        let Some(value) = value.filter(|it| !it.is_empty()) else {
            self.apply_tombstone(key, spelling);
            return Ok(());
        };
        let applied = match stored.seq {
            Some(seq) if seq != offset => Err(format!("it was written for offset {seq}").into()),
            _ => self.apply_value(&key, value, timestamp_ms),
        };
        match (&applied, &key) {
            (Ok(()), Key::Schema(..) | Key::Config(_) | Key::Mode(_)) => self.add_spelling(key, spelling),
            (Err(_), Key::Schema(subject, _)) => {
                self.use_id(subject.context(), record::decode_number(value, "id")?);
                self.add_spelling(key, spelling);
            }
            _ => {}
        }
        applied
    }

    fn apply_value(&mut self, key: &Key, value: &[u8], timestamp_ms: Option<i64>) -> Result<(), SkipReason> {
        match key {
            Key::Schema(subject, number) => {
                self.put(Version { timestamp_ms, ..record::decode_version(subject.clone(), *number, value)? })?;
            }
            Key::Context(context) => drop(self.declared_contexts.insert(context.clone())),
            Key::Config(_) => self.set(key, Some(Setting::Config(Arc::new(serde_json::from_slice(value)?)))),
            Key::Mode(_) => self.set(key, Some(Setting::Mode(record::decode_mode(value)?))),
            Key::DeleteSubject(subject) => {
                let last = record::decode_number(value, "version")?;
                for version in self.clone().live_versions(subject).take_while(|it| it.number <= last) {
                    let deleted = Version { is_deleted: true, ..version.clone() };
                    self.versions.insert((subject.clone(), version.number), deleted);
                }
            }
            Key::ClearSubject(scope) => {
                let is_cleared = |it: &&Version| it.is_deleted && (scope.is_context() || it.subject == *scope);
                for version in self.clone().versions_with_prefix(scope.clone()).filter(is_cleared) {
                    self.remove(&version.subject, version.number);
                }
            }
            Key::HighestId(context) => {
                let id = record::decode_number(value, "id")?;
                self.use_id(context.clone(), id);
                self.reserved_ids.insert(context.clone(), id);
            }
        }
        Ok(())
    }

    fn apply_tombstone(&mut self, key: Key, spelling: &[u8]) {
        let existed = match &key {
            Key::Schema(subject, number) => self.remove(subject, *number),
            Key::Context(context) => self.declared_contexts.remove(context).is_some(),
            _ => self.settings.contains_key(&key),
        };
        self.set(&key, None);
        let mut others = self.spellings.remove(&key).or_else(|| self.orphans.remove(&key)).unwrap_or_default();
        others.extend(existed.then(|| key.encode()));
        others.retain(|it| it != spelling);
        if !others.is_empty() {
            self.orphans.insert(key, others);
        }
    }

    fn add_spelling(&mut self, key: Key, spelling: &[u8]) {
        let mut known = self.spellings.remove(&key).or_else(|| self.orphans.remove(&key)).unwrap_or_default();
        if spelling != key.encode() && known.iter().all(|it| it != spelling) {
            known.push(spelling.to_vec());
        }
        if !known.is_empty() {
            self.spellings.insert(key, known);
        }
    }

    fn put(&mut self, mut version: Version) -> Result<(), String> {
        let (context, id) = (version.subject.context(), version.schema.id);
        let first = self.with_id(context.clone(), id).next();
        if let Some(first) = first {
            // A soft deletion repeats the schema, and another release of its writer may print that differently.
            let is_update = self.version(&version.subject, version.number).is_some_and(|it| it.schema.id == id);
            if !is_update && !first.schema.definition.is_equivalent(&version.schema.definition) {
                let reason =
                    format!("id {id} of subject {} names another schema in {}", version.subject, first.subject);
                self.conflicts.insert((version.subject.clone(), version.number), (version, false));
                return Err(reason);
            }
            version.schema = first.schema.clone();
            for (key, (skipped, _)) in
                self.conflicts.clone().iter().filter(|(_, (it, _))| is_update && it.schema.id == id)
            {
                self.conflicts.insert(key.clone(), (skipped.clone(), true));
            }
        }
        self.use_id(context, id);
        self.remove(&version.subject, version.number);
        self.update_indexes(&version, |index, entry| drop(index.insert(entry)));
        self.bytes += version.bytes();
        self.versions.insert((version.subject.clone(), version.number), version);
        Ok(())
    }

    /// Returns whether the version existed.
    fn remove(&mut self, subject: &Subject, number: i32) -> bool {
        self.conflicts.remove(&(subject.clone(), number));
        let Some(version) = self.versions.remove(&(subject.clone(), number)) else { return false };
        self.update_indexes(&version, |index, entry| drop(index.remove(&entry)));
        self.bytes -= version.bytes();
        true
    }

    fn update_indexes(&mut self, version: &Version, update: fn(&mut Index, (u128, (Subject, i32)))) {
        let Version { subject, number, schema, .. } = version;
        let entry = |hash| (hash, (subject.clone(), *number));
        update(&mut self.by_id, entry(hash(subject.context_prefix(), schema.id)));
        schema.guids().for_each(|guid| update(&mut self.by_guid, entry(guid.as_u128())));
        if !schema.has_guid(schema.digest) {
            update(&mut self.by_guid, entry(schema.digest.as_u128()));
        }
        for reference in &schema.definition.references {
            update(&mut self.by_reference, entry(hash(&subject.sibling(&reference.subject), reference.version)));
        }
    }

    fn set(&mut self, key: &Key, setting: Option<Setting>) {
        let bytes = |it: &Setting| ENTRY_BYTES + Record::of_setting(key, it).value.map_or(0, |value| value.len());
        self.bytes -= self.settings.remove(key).as_ref().map_or(0, bytes);
        if let Some(setting) = setting {
            self.bytes += bytes(&setting);
            self.settings.insert(key.clone(), setting);
        }
    }

    fn use_id(&mut self, context: Subject, id: i32) {
        let highest = self.highest_id(&context).max(id);
        self.highest_ids.insert(context, highest);
    }

    /// An empty registry that assigns none of this one's ids, for the reload of a log that has lost records.
    pub fn without_records(&self) -> Registry {
        Registry { highest_ids: self.highest_ids.clone(), ..Registry::default() }
    }

    /// Assigns none of the ids of `other` from now on.
    pub fn skip_ids_of(&mut self, other: &Registry) {
        other.highest_ids.iter().for_each(|(context, id)| self.use_id(context.clone(), *id));
    }

    /// Skips ids in each context, also in future ones: this is an older copy, and clients may know later ids. The number is
    /// random, because another copy of the same state may skip too.
    pub fn skip_ids(&mut self, random: u32) {
        let count = SKIPPED_IDS + random.cast_signed().rem_euclid(2 * SKIPPED_IDS);
        self.use_id(Subject::new(GLOBAL_CONTEXT), 0);
        for (context, id) in self.highest_ids.clone().iter() {
            self.use_id(context.clone(), id.saturating_add(count));
        }
    }

    /// The tombstones that delete an entry.
    pub(crate) fn tombstones(&self, key: &Key) -> Vec<Record> {
        let others = self.spellings.get(key).into_iter().flatten().cloned();
        others.chain([key.encode()]).map(|key| Record { key, value: None }).collect()
    }

    /// The records without which compaction would change the state that another registry has left, and missing CONTEXT records.
    pub fn repairs(&self) -> Vec<Record> {
        let is_at_risk = |(context, id): &(&Subject, &i32)| {
            self.reserved_ids.get(*context) < Some(id) && self.with_id((*context).clone(), **id).next().is_none()
        };
        let ids = self.highest_ids.iter().filter(is_at_risk).map(|(context, id)| Record::of_highest_id(context, *id));
        let orphans = self.orphans.values().take(REPAIRS_PER_WRITE).flatten();
        let mut records = Vec::from_iter(ids.chain(orphans.map(|key| Record { key: key.clone(), value: None })));
        let undeclared = self.contexts().filter(|it| !it.is_empty() && !self.is_declared(it));
        let in_use = undeclared.filter(|it| self.versions_with_prefix((*it).clone()).next().is_some());
        records.extend(in_use.map(Record::of_context));
        // A skipped version must stay after the one that has its id.
        for (key, (skipped, is_overtaken)) in &self.conflicts {
            if *is_overtaken && !self.versions.contains_key(key) {
                records.extend(self.tombstones(&Key::Schema(skipped.subject.clone(), skipped.number)));
                records.push(Record::of_version(skipped));
            }
        }
        records
    }

    /// Records that recreate this state. Ids ascend, so a schema usually follows those that it references.
    pub fn snapshot(&self) -> impl Iterator<Item = Record> {
        let ids = self.highest_ids.iter().map(|(context, id)| Record::of_highest_id(context, *id));
        let versions = self.by_id.iter().filter_map(|(_, key)| self.versions.get(key)).map(Record::of_version);
        let settings = self.settings.iter().map(|(key, setting)| Record::of_setting(key, setting));
        ids.chain(self.declared_contexts.iter().map(Record::of_context)).chain(versions).chain(settings)
    }

    /// The records of [`Registry::snapshot`], one in each line, with a tab between the key and the value.
    pub fn to_backup(&self) -> Vec<u8> {
        let mut backup = Vec::new();
        for Record { key, value } in self.snapshot() {
            [&key[..], b"\t", &value.unwrap_or_default(), b"\n"].iter().for_each(|part| backup.extend_from_slice(part));
        }
        backup
    }

    pub fn from_backup(backup: &[u8]) -> Result<Registry, String> {
        let mut registry = Registry::default();
        for (offset, line) in (0..).zip(str::from_utf8(backup).map_err(|error| error.to_string())?.lines()) {
            let (key, value) = line.split_once('\t').ok_or("a record has no value")?;
            registry.apply(offset, key.as_bytes(), Some(value.as_bytes()))?;
        }
        Ok(registry)
    }
}

impl Version {
    /// A shared schema counts for each version, as it does in the log.
    pub(crate) fn bytes(&self) -> usize {
        ENTRY_BYTES + self.subject.len() + self.schema.definition.bytes()
    }
}
