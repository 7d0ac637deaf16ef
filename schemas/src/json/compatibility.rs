//! Decides whether a reader accepts every record of a writer. This file handles cycles and combinators, and
//! [`keywords`] has the other rules.
//!
//! What the rules cannot prove is incompatible, with Confluent's two exceptions: a property with a default may become
//! required, and the branches of `oneOf` are assumed not to overlap.

mod keywords;

use std::collections::HashMap;
use std::fmt::{Arguments, Display};
use std::ops::Deref;

use super::Schema;
use super::graph::{Id, Node, Types};
use crate::budget::Budget;
use crate::error::{Error, excerpt};
use crate::limits::MAX_REASONS;

/// The most claims that are proved inside each other.
const MAX_DEPTH: usize = 300;
/// More than a claim's time, so that the budget also bounds the memory of the verdicts.
const STEPS_PER_CLAIM: usize = 200;

pub(super) fn reasons(reader: &Schema, writer: &Schema, budget: &mut Budget) -> Result<Vec<String>, Error> {
    budget.spend(reader.graph.footprint() as u64 / 64)?;
    if reader.graph == writer.graph {
        return Ok(Vec::new());
    }
    let mut comparison = Comparison {
        budget,
        verdicts: HashMap::new(),
        assumed: Vec::new(),
        path: Vec::new(),
        reasons: Vec::new(),
        failed: false,
        quiet: false,
        depth: 0,
        last_branch: 0,
    };
    let [reader, writer] = [reader, writer].map(|schema| Subschema { schema, id: Id::ANY }.at(schema.graph.root));
    comparison.require(Claim::Reads, reader, writer, Types::ALL)?;
    Ok(comparison.reasons)
}

#[derive(Clone, Copy)]
struct Subschema<'a> {
    schema: &'a Schema,
    id: Id,
}

impl Subschema<'_> {
    /// Another subschema of the same schema. A missing one accepts everything.
    fn at(self, id: impl Into<Option<Id>>) -> Self {
        Subschema { id: self.schema.graph.targets[id.into().unwrap_or(Id::ANY).0], ..self }
    }

    fn size(self) -> usize {
        self.schema.graph.sizes[self.id.0]
    }
}

impl Deref for Subschema<'_> {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.schema.graph.nodes[self.id.0]
    }
}

/// A statement about a subschema of the reader and the values of a subschema of the writer.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Claim {
    /// The reader accepts the values.
    Reads,
    /// Its keywords other than `allOf`, `anyOf` and `oneOf` accept them.
    Keywords,
    /// Its `anyOf` accepts them.
    AnyOf,
    /// Its `oneOf` accepts them.
    OneOf,
    /// The two differ only in annotations.
    Same,
}

type Key = (Claim, *const Node, *const Node, Types);
type Outcome = Result<(), Error>;

#[derive(Clone, Copy)]
enum Verdict {
    Holds,
    Fails { reported: bool },
}

struct Comparison<'a> {
    budget: &'a mut Budget,
    verdicts: HashMap<Key, Verdict>,
    /// The claims that hold, oldest first. A claim is assumed during its own proof, which ends cycles. If it then
    /// fails, the later ones are discarded, because they may rely on it.
    assumed: Vec<Key>,
    path: Vec<String>,
    reasons: Vec<String>,
    /// Whether the current claim has failed.
    failed: bool,
    /// Set while an alternative is tried, whose failure is not a reason.
    quiet: bool,
    depth: usize,
    /// Unions mostly keep their order, so the search for a branch begins at the previous match.
    last_branch: usize,
}

impl Comparison<'_> {
    fn report(&mut self, kind: &str, sentence: Arguments<'_>) {
        self.failed = true;
        if !self.quiet && self.reasons.len() < MAX_REASONS {
            self.reasons.push(format!("{kind} at #/{}: {sentence}", excerpt(&self.path.join("/"))));
        }
    }

    fn enter(&mut self, step: &dyn Display) {
        self.path.push(if self.quiet { String::new() } else { excerpt(&step.to_string()) });
    }

    fn descend(&mut self, step: &dyn Display, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        self.enter(step);
        self.require(Claim::Reads, reader, writer, Types::ALL)?;
        self.path.pop();
        Ok(())
    }

    /// Whether `proof` succeeds. It reports nothing, and does not affect the current claim.
    fn attempt(&mut self, proof: impl FnOnce(&mut Self) -> Outcome) -> Result<bool, Error> {
        let outer = (self.failed, self.quiet);
        (self.failed, self.quiet) = (false, true);
        proof(self)?;
        let holds = !self.failed;
        (self.failed, self.quiet) = outer;
        Ok(holds)
    }

    fn holds(
        &mut self,
        claim: Claim,
        reader: Subschema<'_>,
        writer: Subschema<'_>,
        types: Types,
    ) -> Result<bool, Error> {
        self.attempt(|it| it.require(claim, reader, writer, types))
    }

    fn reads(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Result<bool, Error> {
        self.holds(Claim::Reads, reader, writer, Types::ALL)
    }

    /// Fails the current claim unless `claim` holds for the writer's values of these types.
    fn require(&mut self, claim: Claim, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        self.budget.spend(10)?;
        let types = types.and(writer.assertions.types);
        let trivial = claim != Claim::Same && (reader.id == Id::ANY || types == Types::NONE);
        if trivial || (self.failed && self.quiet) {
            return Ok(());
        }
        let key: Key = (claim, &*reader, &*writer, types);
        match self.verdicts.get(&key) {
            Some(Verdict::Holds) => return Ok(()),
            Some(Verdict::Fails { reported }) if *reported || self.quiet => {
                self.failed = true;
                return Ok(());
            }
            _ if self.depth == MAX_DEPTH => return Err(Error::TooExpensive),
            _ => {}
        }
        let is_union = matches!(claim, Claim::AnyOf | Claim::OneOf);
        let scanned = if is_union { 0 } else { reader.size() + writer.size() };
        self.budget.spend((STEPS_PER_CLAIM + scanned / 16) as u64)?;
        let (outer, older) = (std::mem::take(&mut self.failed), self.assumed.len());
        self.verdicts.insert(key, Verdict::Holds);
        self.assumed.push(key);
        self.depth += 1;
        match claim {
            Claim::Same => self.same(reader, writer),
            Claim::Reads if reader.is_combined() => self.split_reader(reader, writer, types),
            _ if writer.is_combined() => self.split_writer(claim, reader, writer, types),
            _ => self.directly(claim, reader, writer, types),
        }?;
        self.depth -= 1;
        if self.failed {
            for key in self.assumed.drain(older..) {
                self.verdicts.remove(&key);
            }
            self.verdicts.insert(key, Verdict::Fails { reported: !self.quiet });
        }
        self.failed |= outer;
        Ok(())
    }

    fn same(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let (ours, theirs) = (reader.edges(), writer.edges());
        self.failed = reader.assertions != writer.assertions
            || reader.contains_evaluates != writer.contains_evaluates
            || !ours.iter().map(|it| (it.0, it.1)).eq(theirs.iter().map(|it| (it.0, it.1)));
        for (ours, theirs) in ours.iter().zip(theirs) {
            self.require(Claim::Same, reader.at(ours.2), writer.at(theirs.2), Types::ALL)?;
        }
        Ok(())
    }

    /// Every part of the reader must accept the values.
    fn split_reader(&mut self, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        self.require(Claim::Keywords, reader, writer, types)?;
        for (index, id) in reader.all_of.iter().enumerate() {
            let (part, counterpart) = (reader.at(*id), writer.all_of.get(index).map(|it| writer.at(*it)));
            let closest = counterpart.unwrap_or(writer);
            if self.holds(Claim::Reads, part, closest, types)? || self.holds(Claim::Reads, part, writer, types)? {
                continue;
            }
            self.enter(&format_args!("allOf/{index}"));
            if counterpart.is_none() {
                self.report("PRODUCT_TYPE_EXTENDED", format_args!("the reader adds a subschema that the writer lacks"));
            }
            self.require(Claim::Reads, part, closest, types)?;
            self.path.pop();
        }
        if !reader.any_of.is_empty() {
            self.require(Claim::AnyOf, reader, writer, types)?;
        }
        if reader.one_of.len() > 1 && reader.any_of.is_empty() && writer.any_of.len() > 1 && writer.one_of.is_empty() {
            self.report("COMBINED_TYPE_CHANGED", format_args!("the reader has oneOf, and the writer has anyOf"));
        } else if !reader.one_of.is_empty() {
            self.require(Claim::OneOf, reader, writer, types)?;
        }
        Ok(())
    }

    /// The values satisfy every part of the writer, so one part is enough to prove the claim.
    fn split_writer(&mut self, claim: Claim, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        // The reader's own keywords are mostly trivial here, which saves a visit of every branch.
        if claim == Claim::Keywords && self.attempt(|it| it.keywords(reader, writer, types))? {
            return Ok(());
        }
        let unions = [("anyOf", &writer.any_of), ("oneOf", &writer.one_of)];
        let mut unions = unions.into_iter().filter(|it| !it.1.is_empty());
        let every_branch = |this: &mut Self, (keyword, branches): (&str, &Vec<Id>)| {
            for (index, id) in branches.iter().enumerate() {
                this.enter(&format_args!("{keyword}/{index}"));
                this.require(claim, reader, writer.at(*id), types)?;
                this.path.pop();
            }
            Ok(())
        };
        for union in unions.clone() {
            if self.attempt(|it| every_branch(it, union))? {
                return Ok(());
            }
        }
        for id in &writer.all_of {
            if self.holds(claim, reader, writer.at(*id), types)? {
                return Ok(());
            }
        }
        // If the last alternative fails too, the branches of a plain union give the more precise reasons.
        match unions.next().filter(|_| !self.quiet && writer.properties.is_empty()) {
            Some(_) if self.attempt(|it| it.directly(claim, reader, writer, types))? => Ok(()),
            Some(union) => every_branch(self, union),
            None => self.directly(claim, reader, writer, types),
        }
    }

    fn directly(&mut self, claim: Claim, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        let branches = match claim {
            Claim::AnyOf => &reader.any_of,
            Claim::OneOf => &reader.one_of,
            _ => return self.keywords(reader, writer, types),
        };
        // Each of the writer's types can have its own branch.
        'types: for (name, single) in Types::NAMED.into_iter().filter(|it| types.contains(it.1)) {
            let first = self.last_branch % branches.len();
            for index in (first..branches.len()).chain(0..first) {
                if self.holds(Claim::Reads, reader.at(branches[index]), writer, single)? {
                    self.last_branch = index;
                    continue 'types;
                }
            }
            let mut similar =
                branches.iter().map(|it| reader.at(*it)).filter(|it| it.assertions.types.overlaps(single));
            let candidates = (similar.next(), similar.next());
            let kind = if candidates.0.is_some() { "COMBINED_TYPE_SUBSCHEMAS_CHANGED" } else { "SUM_TYPE_NARROWED" };
            self.report(kind, format_args!("no branch of the reader accepts every {name} value of the writer"));
            if let (Some(only), None) = candidates {
                self.require(Claim::Reads, only, writer, single)?;
            }
            break;
        }
        Ok(())
    }
}
