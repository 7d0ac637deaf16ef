//! Reads and changes configurations and modes.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::body::{self, check_annotation_size, malformed, unsupported};
use super::register::check_name;
use super::request::Change;
use super::subjects::subject_not_found;
use super::{ApiError, Call, Code, Operation, Result};
use crate::error::excerpt;
use crate::registry::record::{Key, to_json};
use crate::registry::settings::{Config, Level, Mode, Setting};
use crate::registry::subject::{GLOBAL_CONTEXT, Subject};
use crate::registry::{ENTRY_BYTES, Record};

const CONFIG_MEMBERS: [&str; 13] = [
    "alias",
    "normalize",
    "validateFields",
    "validateRules",
    "validateNewSchemas",
    "compatibility",
    "compatibilityLevel",
    "compatibilityPolicy",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
];

/// A level or a mode, in any case.
fn named<T: DeserializeOwned>(value: &Value, what: &str, code: Code) -> Result<T> {
    let name = Value::from(excerpt(value.as_str().unwrap_or_default()).to_ascii_uppercase());
    T::deserialize(&name).map_err(|error| code.because(format!("Invalid {what}. The request has an {error}.")))
}

fn not_configured(code: Code, subject: &Subject, what: &str) -> ApiError {
    code.because(format!("Subject '{subject}' does not have subject-level {what} configured"))
}

/// Rejects the settings that would have no effect.
fn check_effective(subject: &Subject, body: &Value) -> Result<()> {
    let is_other = |member: &str, accepted: &str| match &body[member] {
        Value::String(text) => !text.is_empty() && !text.eq_ignore_ascii_case(accepted),
        other => !other.is_null(),
    };
    let members = [
        ("validateFields", body["validateFields"] == true),
        ("validateRules", body["validateRules"] == true),
        ("compatibilityPolicy", is_other("compatibilityPolicy", "STRICT")),
        ("alias", subject.is_context() && is_other("alias", "")),
    ];
    members
        .into_iter()
        .try_for_each(|(member, is_ineffective)| if is_ineffective { Err(unsupported(member)) } else { Ok(()) })
}

/// `own` with the members of a request. A null clears its setting.
fn updated(own: Option<&Config>, body: &Value) -> Result<Config> {
    let mut members = own.map_or(Ok(Map::new()), |it| serde_json::from_str(&to_json(it))).map_err(malformed)?;
    members.extend(body.as_object().cloned().unwrap_or_default());
    let level = if body["compatibility"].is_null() { &body["compatibilityLevel"] } else { &body["compatibility"] };
    if !level.is_null() || CONFIG_MEMBERS.iter().all(|it| body.get(it).is_none()) {
        let level: Level = named(level, "compatibility level", Code::InvalidLevel)?;
        members.insert("compatibilityLevel".to_owned(), json!(level));
    } else if body.get("compatibility").is_some() {
        members.remove("compatibilityLevel");
    }
    serde_json::from_str(&to_json(&members)).map_err(malformed)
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
                None => Err(not_configured(Code::NoOwnConfig, subject, "compatibility")),
            };
        };
        self.check_writable(subject)?;
        let key = Key::Config(subject.clone());
        if change == Change::Delete {
            return self.unset(subject, &key, own.is_some()).map(|()| to_json(&effective));
        }
        let body = self.settings_body(&CONFIG_MEMBERS)?;
        check_effective(subject, &body)?;
        let merged = updated(own, &body)?;
        if merged == Config::default() {
            self.clear(&key, own.is_some());
            return Ok(body.to_string());
        }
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
            None => return Err(not_configured(Code::NoOwnMode, subject, "mode")),
            Some(Change::Delete) if self.request.flag("recursive") => {
                self.clear(&key, own.is_some());
                if subject.is_context() {
                    self.clear_modes_in(subject)?;
                }
            }
            Some(Change::Delete) => self.unset(subject, &key, own.is_some())?,
            Some(Change::Set) => {
                let body = self.settings_body(&["mode"])?;
                if body.get("mode").is_some_and(Value::is_null) {
                    self.clear(&key, own.is_some());
                    return Ok(body.to_string());
                }
                let was_import = mode == Mode::Import;
                mode = named(&body["mode"], "mode", Code::InvalidMode)?;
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

    fn clear_modes_in(&mut self, context: &Subject) -> Result<()> {
        for subject in self.registry.with_setting(Key::Mode, context) {
            // The name of the subject may be hidden.
            self.authorize(Operation::AlterConfigs, subject).map_err(|_| {
                Code::Forbidden.because("recursive=true needs AlterConfigs on each subject that has a mode.")
            })?;
            self.clear(&Key::Mode(subject.clone()), true);
        }
        Ok(())
    }

    fn check_import(&self, subject: &Subject, is_forced: bool) -> Result<()> {
        // An import can use up the ids of all subjects in its context.
        self.authorize(Operation::AlterConfigs, &subject.context())?;
        let mut versions = self.registry.versions_with_prefix(subject.clone());
        if is_forced || !versions.any(|it| !it.is_deleted && (subject.is_context() || it.subject == *subject)) {
            return Ok(());
        }
        Err(Code::NotPermitted.because("Cannot import since found existing subjects: an import needs force=true."))
    }

    fn authorize_setting(&self, subject: &Subject, change: Option<Change>) -> Result<()> {
        check_name(subject)?;
        let resource = if &**subject == GLOBAL_CONTEXT { &Subject::default() } else { subject };
        self.authorize(if change.is_some() { Operation::AlterConfigs } else { Operation::DescribeConfigs }, resource)
    }

    fn settings_body(&self, members: &[&str]) -> Result<Value> {
        let json = self.request.json()?;
        check_annotation_size("configuration", json)?;
        body::object(json, members)
    }

    fn clear(&mut self, key: &Key, is_set: bool) {
        if is_set {
            self.records.extend(self.registry.tombstones(key));
        }
    }

    fn unset(&mut self, subject: &Subject, key: &Key, is_set: bool) -> Result<()> {
        self.clear(key, is_set);
        if is_set || subject.is_empty() { Ok(()) } else { Err(subject_not_found(subject)) }
    }
}
