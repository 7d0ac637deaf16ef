//! Reads and changes configurations and modes.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::candidate::check_annotation_size;
use super::register::check_name;
use super::request::{Change, malformed};
use super::subjects::subject_not_found;
use super::{Call, Code, Operation, Result, scope};
use crate::error::excerpt;
use crate::registry::record::{Key, to_json};
use crate::registry::settings::{Config, Mode, Setting};
use crate::registry::subject::{GLOBAL_CONTEXT, Subject};
use crate::registry::{ENTRY_BYTES, Record};

/// A level or a mode, in any case.
fn named<T: DeserializeOwned>(body: &Value, member: &str, code: Code) -> Result<T> {
    let name = Value::from(excerpt(body[member].as_str().unwrap_or_default()).to_ascii_uppercase());
    T::deserialize(&name).map_err(|error| code.because(format!("Invalid {member}: {error}.")))
}

impl Call<'_> {
    pub(super) fn config(&mut self, subject: &Subject, change: Option<Change>) -> Result<String> {
        self.authorize_setting(subject, change)?;
        let (own, mut effective) = (self.registry.own_config(subject), self.registry.config(subject));
        let level = *effective.compatibility_level.get_or_insert_default();
        let Some(change) = change else {
            return match own {
                _ if subject.is_empty() || self.request.flag("defaultToGlobal") => Ok(to_json(&effective)),
                Some(own) => Ok(to_json(&Config { compatibility_level: Some(level), ..own.clone() })),
                None => Err(Code::NoOwnConfig.because(format!("{} has no configuration of its own.", scope(subject)))),
            };
        };
        self.check_writable(subject)?;
        let key = Key::Config(subject.clone());
        if change == Change::Delete {
            return self.unset(subject, &key, own.is_some()).map(|()| to_json(&effective));
        }
        let (body, mut given) = (self.settings_body()?, self.request.json::<Config>()?);
        if !body["compatibility"].is_null() || given == Config::default() {
            given.compatibility_level = Some(named(&body, "compatibility", Code::InvalidLevel)?);
        }
        let merged = own.into_iter().fold(given, Config::or);
        let growth = to_json(&merged).len().saturating_sub(own.map_or(0, |it| to_json(it).len()));
        self.check_capacity(growth + own.map_or(ENTRY_BYTES, |_| 0))?;
        self.records.push(Record::of_setting(&key, &Setting::Config(Arc::new(merged))));
        Ok(body.to_string())
    }

    pub(super) fn mode(&mut self, subject: &Subject, change: Option<Change>) -> Result<String> {
        self.authorize_setting(subject, change)?;
        let (own, mut mode) = (self.registry.own_mode(subject), self.registry.mode(subject));
        let key = Key::Mode(subject.clone());
        match change {
            None if own.is_some() || subject.is_empty() || self.request.flag("defaultToGlobal") => {}
            None => return Err(Code::NoOwnMode.because(format!("{} has no mode of its own.", scope(subject)))),
            Some(Change::Delete) => self.unset(subject, &key, own.is_some())?,
            Some(Change::Set) => {
                let was_import = mode == Mode::Import;
                mode = named(&self.settings_body()?, "mode", Code::InvalidMode)?;
                if mode == Mode::Import {
                    self.check_import(subject, was_import || self.request.flag("force"))?;
                }
                if own.is_none() {
                    self.check_capacity(ENTRY_BYTES)?;
                }
                self.records.push(Record::of_setting(&key, &Setting::Mode(mode)));
            }
        }
        Ok(json!({ "mode": mode }).to_string())
    }

    fn check_import(&self, subject: &Subject, is_forced: bool) -> Result<()> {
        // An import can use up the ids of all subjects in its context.
        self.authorize(Operation::AlterConfigs, &subject.context())?;
        let mut versions = self.registry.versions_with_prefix(subject.clone());
        if is_forced || !versions.any(|it| !it.is_deleted && (subject.is_context() || it.subject == *subject)) {
            return Ok(());
        }
        Err(Code::NotPermitted.because(format!("{} has schemas: an import needs force=true.", scope(subject))))
    }

    fn authorize_setting(&self, subject: &Subject, change: Option<Change>) -> Result<()> {
        check_name(subject)?;
        let resource = if &**subject == GLOBAL_CONTEXT { &Subject::default() } else { subject };
        self.authorize(if change.is_some() { Operation::AlterConfigs } else { Operation::DescribeConfigs }, resource)
    }

    fn settings_body(&self) -> Result<Value> {
        let json = self.request.json::<&RawValue>()?.get();
        check_annotation_size("configuration", json)?;
        serde_json::from_str(json).map_err(malformed)
    }

    fn unset(&mut self, subject: &Subject, key: &Key, is_set: bool) -> Result<()> {
        if is_set {
            self.records.extend(self.registry.tombstones(key));
        }
        if is_set || subject.is_empty() { Ok(()) } else { Err(subject_not_found(subject)) }
    }
}
