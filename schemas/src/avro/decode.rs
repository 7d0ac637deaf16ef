//! From a payload to plain JSON. A union's value is wrapped only where the encoder would otherwise choose another branch.

use std::fmt::{Arguments, Write};

use super::binary::{Input, Items, write_bytes};
use super::encode::unwrap_branch;
use super::fault::{Result, deeper, fault};
use super::scalar::{self, Source};
use super::syntax::{Json, Quoted, separator};
use super::{Kind, Schema, Type, TypeId};
use crate::budget::Budget;
use crate::error::Error;
use crate::limits::MAX_RESOLVED_BYTES;
use crate::typed::{Meaning, Typed};

/// The most bytes of JSON for each byte of a payload, in addition to the size of a schema. A null takes one byte, and its
/// field's name may be long.
const MAX_EXPANSION: usize = 64;

impl Schema {
    pub(crate) fn decode(&self, payload: &[u8], budget: &mut Budget) -> std::result::Result<String, Error> {
        Ok(self.read(payload, budget, false)?.json)
    }

    pub(crate) fn decode_typed(&self, payload: &[u8], budget: &mut Budget) -> std::result::Result<Typed, Error> {
        self.read(payload, budget, true)
    }

    fn read(&self, payload: &[u8], budget: &mut Budget, is_typed: bool) -> std::result::Result<Typed, Error> {
        let mut with_length = Vec::new();
        let payload = if self.is_raw() {
            write_bytes(&mut with_length, payload);
            &with_length
        } else {
            payload
        };
        let limit = MAX_RESOLVED_BYTES + MAX_EXPANSION * payload.len();
        let mut decoder = Decoder {
            schema: self,
            input: Input(payload),
            budget,
            out: String::new(),
            meanings: Vec::new(),
            is_typed,
            limit,
        };
        decoder.value(self.root, false, 0)?;
        decoder.input.finish()?;
        Ok(Typed { json: decoder.out, meanings: decoder.meanings })
    }
}

struct Decoder<'a> {
    schema: &'a Schema,
    input: Input<'a>,
    budget: &'a mut Budget,
    out: String,
    meanings: Vec<(usize, Meaning)>,
    /// Whether `meanings` is filled.
    is_typed: bool,
    limit: usize,
}

impl Decoder<'_> {
    /// Prints a value. For a branch of a union, it returns as much of the value as [`Schema::branch_for`] considers.
    fn value(&mut self, id: TypeId, is_branch: bool, depth: usize) -> Result<Json> {
        let ty = &self.schema.types[id];
        let (mut items, mut keys) = (Items::default(), Vec::new());
        let mut member = |this: &mut Self, index, key: &str, ty| {
            keys.extend(is_branch.then(|| (key.to_owned(), Json::Null)));
            this.print(format_args!("{}{:#}:", separator(index), Quoted(key)))?;
            this.value(ty, false, deeper(depth)?).map_err(|it| it.in_field(key))
        };
        match &ty.kind {
            Kind::Record { fields, .. } => {
                self.out.push('{');
                for (index, field) in fields.iter().enumerate() {
                    member(self, index, &field.name, field.ty)?;
                }
                self.out.push('}');
                Ok(Json::Object(keys))
            }
            Kind::Map(ty) => {
                self.out.push('{');
                while let Some(index) = items.next(&mut self.input)? {
                    let key = self.input.string()?;
                    member(self, index, key, *ty)?;
                }
                self.out.push('}');
                Ok(Json::Object(keys))
            }
            Kind::Array(ty) => {
                self.out.push('[');
                while let Some(index) = items.next(&mut self.input)? {
                    self.print(format_args!("{}", separator(index)))?;
                    self.value(*ty, false, deeper(depth)?).map_err(|it| it.in_item(index))?;
                }
                self.out.push(']');
                Ok(Json::Array(Vec::new()))
            }
            Kind::Union(branches) => self.union(ty, branches, deeper(depth)?),
            _ => {
                let json = scalar::read(ty, &mut self.input)?;
                if self.is_typed {
                    self.meanings.extend(meaning(ty, &json).map(|meaning| (self.out.len(), meaning)));
                }
                self.print(format_args!("{json:#}"))?;
                Ok(json)
            }
        }
    }

    fn union(&mut self, union: &Type, branches: &[TypeId], depth: usize) -> Result<Json> {
        let index = self.input.index(branches.len(), "union branches")?;
        let (start, first_meaning) = (self.out.len(), self.meanings.len());
        let outline = self.value(branches[index], true, depth)?;
        if unwrap_branch(union, &outline).is_some()
            || self.schema.branch_for(branches, &outline, Source::User, self.budget)? != Some(index)
        {
            self.budget.spend(((self.out.len() - start) / 64 + (self.meanings.len() - first_meaning) / 4) as u64)?;
            let opening = format!("{{{:#}:", Quoted(&self.schema.types[branches[index]].name));
            self.out.insert_str(start, &opening);
            if self.is_typed {
                self.meanings[first_meaning..].iter_mut().for_each(|(offset, _)| *offset += opening.len());
                self.meanings.insert(first_meaning, (start, Meaning::Branch));
            }
            self.print(format_args!("}}"))?;
        }
        Ok(outline)
    }

    fn print(&mut self, text: Arguments<'_>) -> Result<()> {
        self.budget.spend(5)?;
        self.out.write_fmt(text).expect("writing to a string cannot fail");
        if self.out.len() <= self.limit { Ok(()) } else { Err(fault!("the JSON exceeds {} bytes", self.limit)) }
    }
}

fn meaning(ty: &Type, json: &Json) -> Option<Meaning> {
    match (&ty.kind, ty.time, json) {
        (Kind::Float, ..) => Some(Meaning::Float),
        (Kind::Double, ..) => Some(Meaning::Double),
        (_, Some(time), Json::Number(units)) => Some(Meaning::Time(time.at(units.parse().ok()?))),
        _ => None,
    }
}
