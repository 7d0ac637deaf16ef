//! Protobuf schemas, from `.proto` text or from a file descriptor in Base64.
//!
//! [`source`] reads one file within [`limits`], [`link`] resolves its names, and [`mod@print`] turns the result into text. Only the
//! texts and a compact [`model`] are kept, which [`check`], [`decode`], [`encode`] and [`compatibility`] work on.
//!
//! If a schema does not link, [`repair`] creates a copy that does. No printed form changes a message index: see [`maps`].

mod check;
mod compatibility;
mod decode;
mod encode;
mod fault;
mod limits;
mod link;
mod maps;
mod meaning;
mod model;
mod print;
mod repair;
mod source;
mod text;
mod tree;
mod wire;

use base64::prelude::{BASE64_STANDARD, Engine};

pub(crate) use self::link::is_built_in;
use self::model::{Message, Model};
use self::print::{Style, print};
use crate::budget::Budget;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};
use crate::typed::Typed;

/// The steps of a [`Budget`] for each byte of a repaired schema, which is linked up to three times as often.
const REPAIR_STEPS_PER_BYTE: u64 = 30;

pub(crate) struct Schema {
    model: Model,
    canonical: String,
    normalized: String,
    lookup_key: String,
    /// What distinguishes the versions that have one lookup key.
    details: String,
    without_extensions: String,
    /// Whether it is a text with counted map entries, and the lookup key has all of its declarations.
    can_drop_map_entries: bool,
    descriptor: Vec<u8>,
    flaw: Option<Error>,
    pub(crate) repair_steps: u64,
}

impl Schema {
    pub(crate) fn parse(text: &str, dependencies: &[Dependency<'_>]) -> Result<Schema, Error> {
        let mut linked = link::link(text, dependencies)?;
        let model = Model::new(&linked)?;
        let bytes = text.len() + dependencies.iter().map(|it| it.text.len()).sum::<usize>();
        let repair_steps = if linked.is_repaired { REPAIR_STEPS_PER_BYTE * bytes as u64 } else { 0 };
        let (is_text, is_complete) = (linked.source.is_text, linked.source.omitted.is_empty());
        let canonical = match linked.source.omitted.first() {
            None => print(&linked, Style::Declared)?,
            Some(_) if is_text => text.replace("\r\n", "\n").replace('\r', "\n"),
            Some(omission) => return Err(Error::invalid(excerpt(omission))),
        };
        // A registry stores the text, and a descriptor can express more than the language can.
        if canonical != text {
            drop(linked);
            let inexpressible = |cause| Error::invalid(format!("the schema has no valid .proto text: {cause}"));
            linked = link::link(&canonical, dependencies).map_err(|error| inexpressible(error.to_string()))?;
            if Model::new(&linked)? != model {
                return Err(inexpressible("a group, map or oneof is malformed; compile it with protoc".to_owned()));
            }
            if let Some(omission) = linked.source.omitted.first().filter(|_| is_complete) {
                return Err(inexpressible(excerpt(omission)));
            }
        }
        let source = &linked.source;
        Ok(Schema {
            model,
            normalized: if is_complete { print(&linked, Style::Normalized)? } else { canonical.clone() },
            canonical,
            lookup_key: print(&linked, Style::LookupKey)?,
            details: format!("{:?}{:?}", source.counted_entries, source.omitted),
            without_extensions: print(&linked, Style::WithoutExtensions)?,
            can_drop_map_entries: is_text && is_complete && !source.counted_entries.is_empty(),
            flaw: source.flaw.clone(),
            descriptor: linked.descriptor,
            repair_steps,
        })
    }

    pub(crate) fn check_declarations(&self) -> Result<(), Error> {
        self.flaw.clone().map_or(Ok(()), Err)
    }

    pub(crate) fn canonical(&self) -> String {
        self.canonical.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        self.normalized.clone()
    }

    pub(crate) fn lookup_key(&self) -> String {
        self.lookup_key.clone()
    }

    pub(crate) fn registration_key(&self) -> String {
        self.lookup_key() + &self.details
    }

    pub(crate) fn without_map_entries(&self) -> Option<String> {
        self.can_drop_map_entries.then(|| self.lookup_key())
    }

    pub(crate) fn without_extensions(&self) -> String {
        self.without_extensions.clone()
    }

    pub(crate) fn serialized(&self) -> String {
        BASE64_STANDARD.encode(&self.descriptor)
    }

    pub(crate) fn footprint(&self) -> usize {
        let texts = [&self.canonical, &self.normalized, &self.lookup_key, &self.details, &self.without_extensions];
        let texts = texts.into_iter().map(String::capacity).sum::<usize>() + self.descriptor.capacity();
        size_of::<Schema>() + texts + self.model.footprint()
    }

    pub(crate) fn incompatibilities(&self, writer: &Schema, budget: &mut Budget) -> Result<Vec<String>, Error> {
        compatibility::compare(&self.model, &writer.model, budget)
    }

    pub(crate) fn record_name(&self, message: &[u32]) -> Option<String> {
        self.model.at(message).map(|it| it.name.clone())
    }

    pub(crate) fn message_path(&self, name: &str) -> Result<Vec<u32>, Error> {
        let path = |name: &str| self.model.named(name).filter(|it| !it.is_map_entry)?.path.clone();
        let found = path(name.trim_start_matches('.')).or_else(|| path(&format!("{}.{name}", self.model.package)));
        found.ok_or_else(|| {
            let known: Vec<&str> = self.model.declared().map(|it| &*it.name).collect();
            Error::invalid(format!(
                "the schema has no message {}, only [{}]",
                excerpt(name),
                excerpt(&known.join(", "))
            ))
        })
    }

    pub(crate) fn check(&self, message: &[u32], payload: &[u8], budget: &mut Budget) -> Result<(), Error> {
        Ok(check::check(&self.model, self.message(message)?, payload, 0, budget)?)
    }

    pub(crate) fn decode(&self, message: &[u32], payload: &[u8], budget: &mut Budget) -> Result<String, Error> {
        Ok(decode::decode(&self.model, self.message(message)?, payload, budget, false)?.json)
    }

    pub(crate) fn decode_typed(&self, message: &[u32], payload: &[u8], budget: &mut Budget) -> Result<Typed, Error> {
        Ok(decode::decode(&self.model, self.message(message)?, payload, budget, true)?)
    }

    pub(crate) fn encode(&self, message: &[u32], json: &str) -> Result<Vec<u8>, Error> {
        Ok(encode::encode(&self.model, self.message(message)?, json)?)
    }

    fn message(&self, path: &[u32]) -> Result<&Message, Error> {
        self.model
            .at(path)
            .ok_or_else(|| Error::invalid(format!("the schema has no message with the indexes {path:?}")))
    }
}

pub(crate) fn imports(text: &str) -> Result<Vec<String>, Error> {
    let source = source::Source::read(crate::schema::without_bom(text), &mut limits::Limits::default())?;
    Ok(source.header.dependency.into_iter().filter(|name| !is_built_in(name)).collect())
}

#[cfg(test)]
mod tests;
