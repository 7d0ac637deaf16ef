//! JSON Schema, drafts 4 to 2020-12.
//!
//! [`parse`] turns the documents into one [`graph`] without references or differences between drafts, which
//! [`validate`] and [`compatibility`] traverse. The `boon` crate has no limit on its time, stack or memory, so it never
//! receives a whole schema: it checks the [`assertions`] of one subschema at a time, and the traversal pays for each
//! call.

mod assertions;
mod backtrack;
mod compatibility;
mod graph;
mod parse;
mod pattern;
mod resolve;
mod validate;
mod value;

use serde::de::IgnoredAny;
use serde_json::Value;

use crate::budget::Budget;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};
use assertions::Compiled;
use graph::Graph;

/// The most bytes in a payload that is validated.
const MAX_PAYLOAD_BYTES: usize = 16 << 20;
/// The most JSON values in such a payload, or in a schema with its references.
const MAX_VALUES: usize = 250_000;
const STEPS_TO_PARSE_A_VALUE: usize = 15;

pub(crate) struct Schema {
    canonical: String,
    title: Option<String>,
    graph: Graph,
    compiled: Compiled,
}

impl Schema {
    pub(crate) fn parse(text: &str, dependencies: &[Dependency<'_>], checks_strings: bool) -> Result<Schema, Error> {
        if ["//", "/*", "#"].iter().any(|it| text.trim_start().starts_with(it)) {
            return Err(Error::invalid(
                "the schema begins with a comment, which JSON does not allow: use \"$comment\"",
            ));
        }
        let mut values = 0;
        let root = value::parse(text.as_bytes(), &mut values).map_err(|it| unparsable("the schema", &it))?;
        let mut documents = Vec::new();
        for Dependency { name, text } in dependencies {
            let document = value::parse(text.as_bytes(), &mut values)
                .map_err(|it| unparsable(&format!("the reference {}", excerpt(name)), &it))?;
            documents.push((*name, document));
        }
        let graph = parse::graph(&root, &documents)?;
        let title = root.get("title").and_then(Value::as_str).map(str::to_owned);
        Ok(Schema { canonical: value::compact(text), title, compiled: Compiled::new(&graph, checks_strings)?, graph })
    }

    pub(crate) fn canonical(&self) -> String {
        self.canonical.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        value::sorted(&self.canonical).expect("the text has been parsed before")
    }

    pub(crate) fn compilation_steps(&self) -> u64 {
        self.compiled.steps
    }

    pub(crate) fn footprint(&self) -> usize {
        size_of::<Schema>() + 2 * self.canonical.capacity() + self.graph.footprint() + self.compiled.footprint
    }

    pub(crate) fn incompatibilities(&self, writer: &Schema, budget: &mut Budget) -> Result<Vec<String>, Error> {
        compatibility::reasons(self, writer, budget)
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        self.title.clone()
    }

    pub(crate) fn check(&self, payload: &[u8], budget: &mut Budget) -> Result<(), Error> {
        if let Some(cause) = &self.graph.unsupported {
            return Err(Error::invalid(format!("this schema cannot validate records: {cause}")));
        }
        let size = payload.len();
        if size > MAX_PAYLOAD_BYTES {
            return Err(Error::invalid(format!("the payload has {size} bytes, and the limit is {MAX_PAYLOAD_BYTES}")));
        }
        budget.spend(size as u64 / 4)?;
        let mut values = 0;
        let parsed = value::parse(payload, &mut values);
        budget.spend((values * STEPS_TO_PARSE_A_VALUE) as u64)?;
        validate::check(self, &parsed.map_err(|it| unparsable("the payload", &it))?, budget)
    }

    pub(crate) fn encode(&self, json: &str, budget: &mut Budget) -> Result<Vec<u8>, Error> {
        self.check(json.as_bytes(), budget)?;
        Ok(value::compact(json).into_bytes())
    }
}

/// Checks only the syntax, so that a consumer can display a record that violates its schema.
pub(crate) fn decode(payload: &[u8]) -> Result<String, Error> {
    let text = str::from_utf8(payload).map_err(|it| unparsable("the payload", &it))?;
    serde_json::from_str::<IgnoredAny>(text).map_err(|it| unparsable("the payload", &it))?;
    Ok(value::compact(text))
}

fn unparsable(subject: &str, cause: &dyn std::error::Error) -> Error {
    Error::invalid(format!("{subject} cannot be parsed as JSON: {cause}"))
}

#[cfg(test)]
mod tests;
