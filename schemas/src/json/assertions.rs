//! Compiles the assertions of each subschema with `boon`, and prices each call of it.
//!
//! Three assertions stay outside: `boon` scans an `enum`, has colliding hashes for `uniqueItems`, and rejects decimal
//! fractions in `multipleOf`.

use std::collections::HashMap;

use boon::{Compiler, Draft, SchemaIndex, Schemas, SchemeUrlLoader};
use serde_json::{Value, json};

use super::backtrack::Program;
use super::graph::{Assertions, Graph, Id, Types};
use super::pattern::{self, Measured, Pattern};
use super::value;
use crate::budget::Budget;
use crate::error::{Error, excerpt};

/// For all patterns of a schema, if each fills its cache. It also bounds the time to compile them.
const MAX_PATTERN_MEMORY: u64 = 128 << 20;
/// A smaller automaton is certainly within the size limit of the `regex` crate.
const LARGE_PATTERN_STATES: u64 = 20_000;
const PATTERN_BYTES_PER_STEP: u64 = 6;
const STEPS_PER_CALL: u64 = 10;
const BYTES_PER_SCHEMA: usize = 2_048;

enum Matcher {
    Automaton { index: SchemaIndex, width: u64 },
    Backtracking(Program),
}

#[derive(Default)]
pub(super) struct Compiled {
    schemas: Schemas,
    /// For each node, its assertions and the steps to look up the properties that they name.
    nodes: Vec<(SchemaIndex, u64)>,
    /// Each pattern with its matcher, or why it is not supported.
    patterns: HashMap<String, Result<Matcher, String>>,
    /// What compiling the patterns has taken.
    pub steps: u64,
    pub footprint: usize,
}

impl Compiled {
    pub(super) fn new(graph: &Graph, checks_strings: bool) -> Result<Compiled, Error> {
        let mut compiled = Compiled::default();
        let mut known = HashMap::new();
        let mut memory = Budget::new(MAX_PATTERN_MEMORY);
        for node in &graph.nodes {
            let Assertions { required, dependent_required, pattern, .. } = &node.assertions;
            let document = document(&node.assertions);
            let index = known.entry(document.to_string()).or_insert_with(|| compiled.compile(document));
            let names = required.iter().chain(dependent_required.keys()).chain(dependent_required.values().flatten());
            compiled
                .nodes
                .push((index.clone().map_err(Error::Invalid)?, names.map(|it| 3 + it.len() as u64 / 16).sum()));
            for pattern in node.pattern_properties.keys().chain(pattern.iter().filter(|_| checks_strings)) {
                if compiled.patterns.contains_key(pattern) {
                    continue;
                }
                let result = compiled.compile_pattern(pattern, &mut memory);
                compiled.footprint += 128 + pattern.len();
                compiled.patterns.insert(pattern.clone(), result);
            }
        }
        compiled.steps = (MAX_PATTERN_MEMORY - memory.remaining()) / PATTERN_BYTES_PER_STEP;
        Ok(compiled)
    }

    fn compile(&mut self, document: Value) -> Result<SchemaIndex, String> {
        self.footprint += BYTES_PER_SCHEMA + value::footprint(&document);
        let mut compiler = Compiler::new();
        // The default loader reads files, and this one has no schemes.
        compiler.use_loader(Box::new(SchemeUrlLoader::new()));
        compiler.set_default_draft(Draft::V7);
        let url = format!("schema:{}", self.schemas.size());
        let describe = |error| excerpt(&format!("{error:#}"));
        compiler.add_resource(&url, document).map_err(describe)?;
        compiler.compile(&url, &mut self.schemas).map_err(describe)
    }

    fn compile_pattern(&mut self, pattern: &str, memory: &mut Budget) -> Result<Matcher, String> {
        let Measured { translated, states, width, footprint } = match pattern::measure(pattern, memory)? {
            Pattern::Regular(measured) => measured,
            Pattern::Backtracking { program, footprint } => {
                self.footprint += footprint as usize;
                return Ok(Matcher::Backtracking(program));
            }
        };
        if states > LARGE_PATTERN_STATES {
            // Under this keyword an oversized pattern is an error. Under `pattern`, it fails a debug assertion.
            let trial = Compiled::default().compile(json!({"patternProperties": {&translated: true}}));
            trial.map_err(|_| "it needs too much memory")?;
        }
        self.footprint += footprint as usize;
        let index = self.compile(json!({"pattern": translated})).map_err(|_| "its syntax is invalid")?;
        Ok(Matcher::Automaton { index, width })
    }

    /// Whether `value` has the type, the bounds and the required properties of a node.
    pub(super) fn accepts(&self, id: Id, value: &Value, budget: &mut Budget) -> Result<bool, Error> {
        let (index, lookups) = self.nodes[id.0];
        let steps = if value.is_object() { lookups } else { length(value) / 64 };
        budget.spend(STEPS_PER_CALL + steps)?;
        Ok(self.schemas.validate(value, index).is_ok())
    }

    /// Why [`Compiled::accepts`] has returned false.
    pub(super) fn explain(&self, id: Id, value: &Value) -> String {
        let error = self.schemas.validate(value, self.nodes[id.0].0).err();
        error.and_then(|it| it.causes.first().map(|it| excerpt(&it.kind.to_string()))).unwrap_or_default()
    }

    /// Like [`Compiled::matches`], for a record. An unsupported pattern fails only the records that it applies to.
    pub(super) fn evaluate(&self, pattern: &str, text: &Value, budget: &mut Budget) -> Result<bool, Error> {
        self.matches(pattern, text, budget)?.ok_or_else(|| {
            let cause =
                self.patterns.get(pattern).and_then(|it| it.as_ref().err()).map_or("it is not compiled", |it| it);
            Error::invalid(format!(
                "this schema cannot validate records: rewrite the pattern {} ({cause})",
                excerpt(pattern)
            ))
        })
    }

    /// Whether a string matches a pattern of this schema; `None` if the pattern is not supported.
    pub(super) fn matches(&self, pattern: &str, text: &Value, budget: &mut Budget) -> Result<Option<bool>, Error> {
        budget.spend(2 * STEPS_PER_CALL + pattern.len() as u64 / 16)?;
        match self.patterns.get(pattern) {
            Some(Ok(Matcher::Automaton { index, width })) => {
                budget.spend((1 + length(text)) * (1 + width / 4))?;
                Ok(Some(self.schemas.validate(text, *index).is_ok()))
            }
            Some(Ok(Matcher::Backtracking(program))) => {
                program.is_match(text.as_str().unwrap_or_default(), budget).map(Some)
            }
            _ => Ok(None),
        }
    }
}

fn length(value: &Value) -> u64 {
    value.as_str().map_or(0, |it| it.len() as u64)
}

fn document(assertions: &Assertions) -> Value {
    let Assertions { types, required, dependent_required, bounds, .. } = assertions;
    if *types == Types::NONE {
        return Value::Bool(false);
    }
    let mut document = json!({"type": types.names(), "required": required, "dependencies": dependent_required});
    for &(bound, limit) in bounds {
        // Messages repeat the limit, and 5 should not become 5.0.
        document[bound.keyword] = if limit as i64 as f64 == limit { (limit as i64).into() } else { limit.into() };
    }
    document
}
