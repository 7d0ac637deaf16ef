//! Whether a reader's schema resolves against a writer's, by the rules of Java's `SchemaCompatibility`.

use std::collections::HashMap;
use std::fmt::Arguments;

use super::{Field, Kind, MAX_DEPTH, Schema, Type, TypeId, split_name};
use crate::budget::Budget;
use crate::error::{Error, excerpt};
use crate::limits::MAX_REASONS;

/// The price of a remembered pair. It exceeds the pair's time so that the budget also bounds memory.
const PAIR_STEPS: u64 = 500;
const REASON_STEPS: u64 = 300;

/// Whether the reader's type reads every value of the writer's. After `false`, at least one reason exists.
type Verdict = Result<bool, Error>;

impl Schema {
    pub(crate) fn incompatibilities(&self, writer: &Schema, budget: &mut Budget) -> Result<Vec<String>, Error> {
        let mut comparison = Comparison {
            readers: &self.types,
            writers: &writer.types,
            budget,
            verdicts: HashMap::new(),
            path: Vec::new(),
            reasons: Vec::new(),
        };
        comparison.descend(["", split_name(&self.types[self.root].name).1], self.root, writer.root)?;
        Ok(comparison.reasons)
    }
}

/// Punctuation and a name.
type Segment<'a> = [&'a str; 2];
/// A branch of a union adds a level, but nothing to the text of the path.
const BRANCH: Segment<'static> = ["", ""];

struct Comparison<'a> {
    readers: &'a [Type],
    writers: &'a [Type],
    budget: &'a mut Budget,
    /// For pairs of named types. A pair in progress counts as compatible, which ends recursion.
    verdicts: HashMap<(TypeId, TypeId), bool>,
    path: Vec<Segment<'a>>,
    reasons: Vec<String>,
}

impl<'a> Comparison<'a> {
    fn descend(&mut self, segment: Segment<'a>, reader: TypeId, writer: TypeId) -> Verdict {
        self.budget.spend(3)?;
        // The unions of both sides count.
        if self.path.len() > 2 * MAX_DEPTH {
            return Err(Error::TooExpensive);
        }
        self.path.push(segment);
        let verdict = self.any(reader, writer);
        self.path.pop();
        verdict
    }

    fn any(&mut self, reader: TypeId, writer: TypeId) -> Verdict {
        match (&self.readers[reader].kind, &self.writers[writer].kind) {
            (_, Kind::Union(branches)) => {
                branches.iter().try_fold(true, |all, it| Ok(all & self.descend(BRANCH, reader, *it)?))
            }
            (Kind::Union(branches), _) => self.any_branch(branches, writer),
            (Kind::Array(reader), Kind::Array(writer)) => self.descend(["[]", ""], *reader, *writer),
            (Kind::Map(reader), Kind::Map(writer)) => self.descend([".", "*"], *reader, *writer),
            (ours, theirs) if !kinds_match(ours, theirs) => self.mismatch(reader, writer),
            _ if self.readers[reader].is_named() => self.remembered(reader, writer),
            _ => Ok(true),
        }
    }

    fn any_branch(&mut self, branches: &[TypeId], writer: TypeId) -> Verdict {
        let (theirs, earlier_reasons) = (&self.writers[writer], self.reasons.len());
        for &branch in branches {
            self.budget.spend(1)?;
            let ours = &self.readers[branch];
            if kinds_match(&ours.kind, &theirs.kind)
                && self.names_match(ours, theirs)?
                && self.descend(BRANCH, branch, writer)?
            {
                self.reasons.truncate(earlier_reasons);
                return Ok(true);
            }
        }
        // The reasons of branches that nearly match remain, because they name the field to fix.
        self.report(
            "MISSING_UNION_BRANCH",
            format_args!("no branch of the reader's union can read the writer's {theirs}"),
        )
    }

    fn remembered(&mut self, reader: TypeId, writer: TypeId) -> Verdict {
        match self.verdicts.get(&(reader, writer)) {
            // The pair's reasons were dropped when another branch of a union matched.
            Some(false) if self.reasons.is_empty() => return self.mismatch(reader, writer),
            Some(verdict) => return Ok(*verdict),
            None => self.budget.spend(PAIR_STEPS)?,
        }
        self.verdicts.insert((reader, writer), true);
        let (ours, theirs) = (&self.readers[reader], &self.writers[writer]);
        let mut verdict = self.name(ours, theirs)? & self.size_or_symbols(ours, theirs)?;
        if let (Kind::Record { fields, .. }, Kind::Record { fields: written, .. }) = (&ours.kind, &theirs.kind) {
            for field in fields {
                let segment = [".", &field.name];
                verdict &= match self.sources(field, theirs)?[..] {
                    [source] => self.descend(segment, field.ty, written[source].ty)?,
                    [] if field.default.is_some() => true,
                    ref sources => self.unresolved_field(segment, sources.len())?,
                };
            }
        }
        self.verdicts.insert((reader, writer), verdict);
        Ok(verdict)
    }

    /// The positions of the writer's fields that have the name or an alias of the reader's field.
    fn sources(&mut self, field: &Field, writer: &Type) -> Result<Vec<usize>, Error> {
        let mut sources = Vec::new();
        for name in std::iter::once(&field.name).chain(&field.attributes.aliases) {
            self.spend_on(name)?;
            sources.extend(writer.positions.get(name));
        }
        Ok(sources)
    }

    fn unresolved_field(&mut self, segment: Segment<'a>, sources: usize) -> Verdict {
        let (kind, sentence) = match sources {
            0 => (
                "READER_FIELD_MISSING_DEFAULT_VALUE",
                "the writer lacks this field, and the reader has no default for it",
            ),
            _ => ("AMBIGUOUS_FIELD_ALIAS", "the writer has a field for more than one of the reader's name and aliases"),
        };
        self.path.push(segment);
        let verdict = self.report(kind, format_args!("{sentence}"));
        self.path.pop();
        verdict
    }

    fn name(&mut self, reader: &Type, writer: &Type) -> Verdict {
        if self.names_match(reader, writer)? {
            return Ok(true);
        }
        self.report("NAME_MISMATCH", format_args!("the reader's {reader} has no alias for the writer's {writer}"))
    }

    /// Namespaces matter only in aliases.
    fn names_match(&mut self, reader: &Type, writer: &Type) -> Result<bool, Error> {
        let aliases = &reader.attributes.aliases;
        [&reader.name, &writer.name].into_iter().chain(aliases).try_for_each(|it| self.spend_on(it))?;
        Ok(!reader.is_named()
            || split_name(&reader.name).1 == split_name(&writer.name).1
            || aliases.contains(&writer.name))
    }

    fn size_or_symbols(&mut self, reader: &Type, writer: &Type) -> Verdict {
        match (&reader.kind, &writer.kind) {
            (Kind::Fixed(ours), Kind::Fixed(theirs)) if ours != theirs => self.report(
                "FIXED_SIZE_MISMATCH",
                format_args!("the reader's {reader} has {ours} bytes, and the writer's has {theirs}"),
            ),
            (Kind::Enum { default: None, .. }, Kind::Enum { symbols, .. }) => {
                symbols.iter().try_for_each(|it| self.spend_on(it))?;
                let missing: Vec<&str> =
                    symbols.iter().map(String::as_str).filter(|it| !reader.positions.contains_key(*it)).collect();
                if missing.is_empty() {
                    return Ok(true);
                }
                let missing = excerpt(&missing.join(", "));
                self.report(
                    "MISSING_ENUM_SYMBOLS",
                    format_args!("the reader's {reader} has no default, and lacks the writer's {missing}"),
                )
            }
            _ => Ok(true),
        }
    }

    fn mismatch(&mut self, reader: TypeId, writer: TypeId) -> Verdict {
        let (reader, writer) = (&self.readers[reader], &self.writers[writer]);
        self.report("TYPE_MISMATCH", format_args!("the reader's {reader} cannot read the writer's {writer}"))
    }

    fn report(&mut self, kind: &str, sentence: Arguments<'_>) -> Verdict {
        if self.reasons.len() < MAX_REASONS {
            let path = self.path.as_flattened().concat();
            self.budget.spend(REASON_STEPS + (self.path.len() + path.len()) as u64)?;
            self.reasons.push(format!("{kind} at {}: {sentence}", excerpt(&path)));
        }
        Ok(false)
    }

    fn spend_on(&mut self, name: &str) -> Result<(), Error> {
        self.budget.spend(4 + name.len() as u64 / 16)
    }
}

/// Whether the kinds are equal, or the writer's is promoted to the reader's.
fn kinds_match(reader: &Kind, writer: &Kind) -> bool {
    match (writer, reader) {
        (Kind::Int, Kind::Long | Kind::Float | Kind::Double)
        | (Kind::Long, Kind::Float | Kind::Double)
        | (Kind::Float, Kind::Double)
        | (Kind::String, Kind::Bytes)
        | (Kind::Bytes, Kind::String) => true,
        _ => reader.keyword() == writer.keyword(),
    }
}
