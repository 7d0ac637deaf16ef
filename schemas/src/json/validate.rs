//! Applies subschemas to the parts of a record, within a budget and up to the first violation.

use serde_json::{Map, Number, Value};

use super::Schema;
use super::graph::{Id, Node, Types};
use super::value::{is_multiple, order, quote};
use crate::budget::Budget;
use crate::error::{Error, excerpt};

/// The most subschemas that are applied inside each other: three for each level of the deepest record.
const MAX_DEPTH: usize = 384;

pub(super) fn check(schema: &Schema, record: &Value, budget: &mut Budget) -> Result<(), Error> {
    match (Validator { schema, budget, depth: 0 }).apply(schema.graph.root, record, &mut []) {
        Ok(()) => Ok(()),
        Err(Stop::Limit(error)) => Err(error),
        Err(Stop::Violation(violation)) => Err(Error::invalid(violation.describe(schema))),
    }
}

enum Stop<'a> {
    Violation(Violation<'a>),
    /// The result is unknown, so `not` and `anyOf` must not treat it as a mismatch.
    Limit(Error),
}

impl From<Error> for Stop<'_> {
    fn from(error: Error) -> Self {
        Stop::Limit(error)
    }
}

/// Valid records violate most branches of a union, so the message is formatted only at the end.
struct Violation<'a> {
    /// From the value up to the record.
    path: Vec<Step<'a>>,
    value: &'a Value,
    cause: Cause<'a>,
}

enum Step<'a> {
    Property(&'a str),
    Item(usize),
}

enum Cause<'a> {
    Assertions(Id),
    Enum,
    Pattern(&'a str),
    MultipleOf(&'a Number),
    PropertyName(&'a str),
    Other(&'static str),
}

impl Violation<'_> {
    fn describe(&self, schema: &Schema) -> String {
        let steps = self.path.iter().rev().map(|step| match step {
            Step::Property(name) => format!(".{}", excerpt(name)),
            Step::Item(index) => format!("[{index}]"),
        });
        let path: String = if self.path.is_empty() { "the record".to_owned() } else { steps.collect() };
        let cause = match self.cause {
            Cause::Assertions(Id::NEVER) => "is not allowed: the schema permits no value here".to_owned(),
            Cause::Assertions(id) => format!("is invalid: {}", schema.compiled.explain(id, self.value)),
            Cause::Enum => "is not a value of the schema's enum or const".to_owned(),
            Cause::Pattern(pattern) => format!("does not match the pattern {}", excerpt(pattern)),
            Cause::MultipleOf(divisor) => format!("is not a multiple of {divisor}"),
            Cause::PropertyName(name) => format!("has the property {}, which violates propertyNames", excerpt(name)),
            Cause::Other(cause) => cause.to_owned(),
        };
        format!("{}: {} {cause}", excerpt(path.strip_prefix('.').unwrap_or(&path)), quote(self.value))
    }

    /// Highest for the branch of a union that the producer probably meant. A wrong `const` indicates another branch.
    fn relevance(&self, schema: &Schema) -> (usize, bool) {
        match self.cause {
            Cause::Enum => (self.path.len().saturating_sub(1), !self.path.is_empty()),
            Cause::Assertions(id) if self.path.is_empty() => {
                (usize::from(schema.graph.nodes[id.0].assertions.types.contains(Types::of(self.value))), false)
            }
            _ => (self.path.len(), true),
        }
    }
}

type Outcome<'a> = Result<(), Stop<'a>>;

fn ensure<'a>(valid: bool, value: &'a Value, cause: Cause<'a>) -> Outcome<'a> {
    if valid { Ok(()) } else { Err(Stop::Violation(Violation { path: Vec::new(), value, cause })) }
}

/// In all methods, `seen` marks the evaluated properties or items. It is empty unless an `unevaluated` keyword needs
/// it.
struct Validator<'a, 'b> {
    schema: &'a Schema,
    budget: &'b mut Budget,
    depth: usize,
}

fn mark(seen: &mut [bool], index: usize, evaluated: bool) {
    if let Some(flag) = seen.get_mut(index) {
        *flag |= evaluated;
    }
}

impl<'a> Validator<'a, '_> {
    fn apply(&mut self, id: Id, value: &'a Value, outer: &mut [bool]) -> Outcome<'a> {
        self.budget.spend(2)?;
        let id = self.schema.graph.targets[id.0];
        if id == Id::ANY {
            return Ok(());
        }
        if self.depth == MAX_DEPTH {
            let cause = format!("validation nests more than {MAX_DEPTH} subschemas: check the schema for a $ref cycle");
            return Err(Error::invalid(cause).into());
        }
        let node = &self.schema.graph.nodes[id.0];
        self.assertions(id, value)?;
        let tracked = match value {
            Value::Object(members) if node.unevaluated_properties.is_some() => members.len(),
            Value::Array(items) if node.unevaluated_items.is_some() => items.len(),
            _ => outer.len(),
        };
        self.budget.spend(tracked as u64)?;
        let mut seen = vec![false; tracked];
        self.depth += 1;
        let outcome = match value {
            Value::Object(members) => self.object(node, value, members, &mut seen),
            Value::Array(items) => self.array(node, value, items, &mut seen),
            _ => Ok(()),
        }
        .and_then(|()| self.combinators(node, value, &mut seen))
        .and_then(|()| self.unevaluated(node, value, &mut seen));
        self.depth -= 1;
        outcome.map(|()| outer.iter_mut().zip(seen).for_each(|(outer, seen)| *outer |= seen))
    }

    fn attempt(&mut self, id: Id, value: &'a Value, seen: &mut [bool]) -> Result<Option<Violation<'a>>, Error> {
        match self.apply(id, value, seen) {
            Ok(()) => Ok(None),
            Err(Stop::Violation(violation)) => Ok(Some(violation)),
            Err(Stop::Limit(error)) => Err(error),
        }
    }

    fn descend(&mut self, id: Id, value: &'a Value, step: Step<'a>) -> Outcome<'a> {
        let mut outcome = self.apply(id, value, &mut []);
        if let Err(Stop::Violation(violation)) = &mut outcome {
            violation.path.push(step);
        }
        outcome
    }

    fn assertions(&mut self, id: Id, value: &'a Value) -> Outcome<'a> {
        let Schema { graph, compiled, .. } = self.schema;
        let assertions = &graph.nodes[id.0].assertions;
        if let Some(values) = &assertions.values {
            let mut steps = 0;
            let found = values.binary_search_by(|it| order(it, value, &mut steps)).is_ok();
            self.budget.spend(steps)?;
            ensure(found, value, Cause::Enum)?;
        }
        ensure(compiled.accepts(id, value, self.budget)?, value, Cause::Assertions(id))?;
        match (value, &assertions.pattern, &assertions.multiple_of) {
            (Value::String(_), Some(pattern), _) => {
                ensure(compiled.evaluate(pattern, value, self.budget)?, value, Cause::Pattern(pattern))
            }
            (Value::Number(number), _, Some(divisor)) => {
                ensure(is_multiple(number, divisor), value, Cause::MultipleOf(divisor))
            }
            (Value::Array(items), ..) if assertions.unique_items => {
                let mut steps = 0;
                let mut items: Vec<_> = items.iter().collect();
                items.sort_unstable_by(|a, b| order(a, b, &mut steps));
                let unique = items.windows(2).all(|pair| order(pair[0], pair[1], &mut steps).is_ne());
                self.budget.spend(2 * steps)?;
                ensure(unique, value, Cause::Other("has duplicate items, which violates uniqueItems"))
            }
            _ => Ok(()),
        }
    }

    fn object(
        &mut self,
        node: &'a Node,
        value: &'a Value,
        members: &'a Map<String, Value>,
        seen: &mut [bool],
    ) -> Outcome<'a> {
        self.budget.spend(members.len() as u64 / 2)?;
        // Scalars come first: a tag then excludes the wrong branches of a recursive union before they recurse.
        for nested in [false, true] {
            for (index, (name, member)) in members.iter().enumerate() {
                if nested == (member.is_object() || member.is_array()) {
                    mark(seen, index, self.property(node, value, name, member)?);
                }
            }
        }
        for (name, id) in &node.dependent_schemas {
            self.budget.spend(3 + name.len() as u64 / 16)?;
            if members.contains_key(name) {
                self.apply(*id, value, seen)?;
            }
        }
        Ok(())
    }

    /// Returns whether a subschema has evaluated the property.
    fn property(
        &mut self,
        node: &'a Node,
        object: &'a Value,
        name: &'a str,
        member: &'a Value,
    ) -> Result<bool, Stop<'a>> {
        self.budget.spend(3 + name.len() as u64 / 16)?;
        let mut matching = Vec::new();
        if node.property_names.is_some() || !node.pattern_properties.is_empty() {
            let key = Value::from(name);
            let mut validator = Validator { schema: self.schema, budget: self.budget, depth: self.depth };
            let valid = validator.attempt(node.property_names.unwrap_or(Id::ANY), &key, &mut [])?.is_none();
            ensure(valid, object, Cause::PropertyName(name))?;
            for (pattern, id) in &node.pattern_properties {
                if self.schema.compiled.evaluate(pattern, &key, self.budget)? {
                    matching.push(*id);
                }
            }
        }
        let own = node.properties.get(name).copied().or(node.additional_properties.filter(|_| matching.is_empty()));
        for id in own.iter().chain(&matching) {
            self.descend(*id, member, Step::Property(name))?;
        }
        Ok(own.is_some() || !matching.is_empty())
    }

    fn array(&mut self, node: &'a Node, value: &'a Value, items: &'a [Value], seen: &mut [bool]) -> Outcome<'a> {
        for (index, item) in items.iter().enumerate() {
            let Some(id) = node.prefix_items.get(index).copied().or(node.items) else { break };
            self.descend(id, item, Step::Item(index))?;
            mark(seen, index, true);
        }
        let Some(id) = node.contains else { return Ok(()) };
        let mut count = 0;
        for (index, item) in items.iter().enumerate() {
            if self.attempt(id, item, &mut [])?.is_none() {
                count += 1;
                mark(seen, index, node.contains_evaluates);
            }
        }
        let (min, max) = (node.assertions.min_contains.unwrap_or(1), node.assertions.max_contains.unwrap_or(count));
        ensure(count >= min, value, Cause::Other("has too few items that match `contains`"))?;
        ensure(count <= max, value, Cause::Other("has too many items that match `contains`"))
    }

    fn combinators(&mut self, node: &'a Node, value: &'a Value, seen: &mut [bool]) -> Outcome<'a> {
        for id in &node.all_of {
            self.apply(*id, value, seen)?;
        }
        self.union(&node.any_of, if seen.is_empty() { 1 } else { usize::MAX }, value, seen)?;
        ensure(
            self.union(&node.one_of, 2, value, seen)? < 2,
            value,
            Cause::Other("matches several branches of oneOf"),
        )?;
        if let Some(id) = node.not {
            ensure(self.attempt(id, value, &mut [])?.is_some(), value, Cause::Other("is excluded by `not`"))?;
        }
        let Some(id) = node.condition else { return Ok(()) };
        let branch = if self.attempt(id, value, seen)?.is_none() { node.then } else { node.otherwise };
        self.apply(branch.unwrap_or(Id::ANY), value, seen)
    }

    /// Counts the matching branches up to `enough`, and fails if branches exist and none matches.
    fn union(
        &mut self,
        branches: &[Id],
        enough: usize,
        value: &'a Value,
        seen: &mut [bool],
    ) -> Result<usize, Stop<'a>> {
        let mut count = 0;
        let mut best =
            Violation { path: Vec::new(), value, cause: Cause::Other("matches no branch of anyOf or oneOf") };
        let mut highest = (0, false);
        for id in branches {
            match self.attempt(*id, value, seen)? {
                None if count + 1 == enough => return Ok(enough),
                None => count += 1,
                Some(it) if it.relevance(self.schema) > highest => (highest, best) = (it.relevance(self.schema), it),
                Some(_) => {}
            }
        }
        if count > 0 || branches.is_empty() { Ok(count) } else { Err(Stop::Violation(best)) }
    }

    fn unevaluated(&mut self, node: &'a Node, value: &'a Value, seen: &mut [bool]) -> Outcome<'a> {
        match (value, node.unevaluated_properties, node.unevaluated_items) {
            (Value::Object(members), Some(id), _) => {
                for (_, (name, member)) in members.iter().enumerate().filter(|it| !seen[it.0]) {
                    self.descend(id, member, Step::Property(name))?;
                }
            }
            (Value::Array(items), _, Some(id)) => {
                for (index, item) in items.iter().enumerate().filter(|it| !seen[it.0]) {
                    self.descend(id, item, Step::Item(index))?;
                }
            }
            _ => return Ok(()),
        }
        seen.fill(true);
        Ok(())
    }
}
