//! Protobuf schemas, from `.proto` text or from a file descriptor in Base64.
//!
//! [`source`] reads one file within [`limits`], [`link`] resolves its names, and [`mod@print`] turns the result into text. Only the
//! texts and a compact [`model`] are kept, which [`check`], [`decode`], [`encode`] and [`compatibility`] work on.

mod check;
mod compatibility;
mod decode;
mod encode;
mod fault;
mod limits;
mod link;
mod model;
mod print;
mod source;
mod text;
mod wire;

use base64::prelude::{BASE64_STANDARD, Engine};

pub(crate) use self::link::is_built_in;
use self::model::{Message, Model};
use self::print::Order;
use crate::budget::Budget;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};

pub(crate) struct Schema {
    model: Model,
    canonical: String,
    normalized: String,
    descriptor: Vec<u8>,
}

impl Schema {
    pub(crate) fn parse(text: &str, dependencies: &[Dependency<'_>]) -> Result<Schema, Error> {
        let mut linked = link::link(text, dependencies)?;
        let model = Model::new(&linked.file)?;
        let canonical = print::print(&linked, Order::Declared)?;
        // A registry stores the text, and a descriptor can express more than the language can.
        if canonical != text {
            drop(linked);
            let inexpressible = |cause| Error::invalid(format!("the schema has no valid .proto text: {cause}"));
            linked = link::link(&canonical, dependencies).map_err(|error| inexpressible(error.to_string()))?;
            if Model::new(&linked.file)? != model {
                return Err(inexpressible("a group, map or oneof is malformed; compile it with protoc".to_owned()));
            }
        }
        let normalized = print::print(&linked, Order::Normalized)?;
        Ok(Schema { model, canonical, normalized, descriptor: linked.descriptor })
    }

    pub(crate) fn canonical(&self) -> String {
        self.canonical.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        self.normalized.clone()
    }

    pub(crate) fn lookup_key(&self) -> String {
        self.normalized()
    }

    pub(crate) fn serialized(&self) -> String {
        BASE64_STANDARD.encode(&self.descriptor)
    }

    pub(crate) fn footprint(&self) -> usize {
        let texts = self.canonical.capacity() + self.normalized.capacity() + self.descriptor.capacity();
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
        Ok(decode::decode(&self.model, self.message(message)?, payload, budget)?)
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
    let source = source::Source::read(text, &mut limits::Limits::default())?;
    Ok(source.header.dependency.into_iter().filter(|name| !is_built_in(name)).collect())
}

#[cfg(test)]
mod tests;
