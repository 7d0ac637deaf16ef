//! From JSON to a payload. A union's value may be plain, or wrapped as `{"branch": value}` as in Avro's JSON encoding.

use super::binary::{Input, write_bytes, write_integer};
use super::fault::{Result, deeper, fault};
use super::scalar::{self, Source};
use super::syntax::{Dialect, Json, Members};
use super::{Field, Kind, Schema, Type, TypeId};
use crate::budget::Budget;
use crate::error::{Error, excerpt};

impl Schema {
    pub(crate) fn encode(&self, json: &str, budget: &mut Budget) -> std::result::Result<Vec<u8>, Error> {
        let mut encoder = Encoder { schema: self, budget, out: Vec::new() };
        encoder.value(self.root, &Json::parse(json, Dialect::Value)?, Source::User, 0)?;
        Ok(if self.is_raw() { Input(&encoder.out).bytes()?.to_vec() } else { encoder.out })
    }

    /// The branch for a plain value: the only one for its JSON type, or else the first one that it fits. A branch that
    /// rounds or converts the value is the last resort, and a float the very last.
    ///
    /// Only the keys of an object count, and nothing inside an array. So nested unions need no backtracking, and the decoder
    /// can predict the choice.
    pub(super) fn branch_for(
        &self,
        branches: &[TypeId],
        json: &Json,
        source: Source,
        budget: &mut Budget,
    ) -> Result<Option<usize>> {
        budget.spend(1 + branches.len() as u64 / 4)?;
        let candidates =
            branches.iter().map(|it| &self.types[*it]).enumerate().filter(|(_, ty)| takes_json_type(ty, json));
        let is_single = candidates.clone().count() == 1;
        let mut converting = Vec::new();
        for (index, ty) in candidates {
            if is_single || fits(ty, json, source, budget)? {
                if is_single || !scalar::is_converted(ty, json, source) {
                    return Ok(Some(index));
                }
                converting.push((matches!(ty.kind, Kind::Float), index));
            }
        }
        Ok(converting.into_iter().min().map(|(_, index)| index))
    }
}

/// The branch and the value of `{"branch": value}`. This reading overrides that as a record or a map.
pub(super) fn unwrap_branch<'a>(union: &Type, json: &'a Json) -> Option<(usize, &'a Json)> {
    let [(name, value)] = json.members() else { return None };
    Some((*union.positions.get(name)?, value))
}

fn takes_json_type(ty: &Type, json: &Json) -> bool {
    match (json, &ty.kind) {
        (Json::Null, Kind::Null)
        | (Json::Bool(_), Kind::Boolean)
        | (Json::Number(_), Kind::Int | Kind::Long | Kind::Float | Kind::Double)
        | (
            Json::String(_),
            Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. } | Kind::Float | Kind::Double,
        )
        | (Json::Array(_), Kind::Array(_))
        | (Json::Object(_), Kind::Record { .. } | Kind::Map(_)) => true,
        (Json::Number(_), _) => ty.decimal.is_some(),
        (Json::String(_), _) => ty.time.is_some(),
        _ => false,
    }
}

fn fits(ty: &Type, json: &Json, source: Source, budget: &mut Budget) -> Result<bool> {
    match (&ty.kind, json) {
        (Kind::Record { fields, .. }, Json::Object(members)) => {
            let mut required = 0;
            for (key, _) in members {
                budget.spend(2 + key.len() as u64 / 16)?;
                let Some(&index) = ty.positions.get(key) else { return Ok(false) };
                required += usize::from(fields[index].default.is_none());
            }
            budget.spend(1 + fields.len() as u64 / 4)?;
            Ok(required >= fields.iter().filter(|it| it.default.is_none()).count())
        }
        (_, Json::Number(text) | Json::String(text)) => {
            budget.spend(30 + text.len() as u64 / 4)?;
            Ok(scalar::write(ty, json, source, &mut Vec::new()).is_ok())
        }
        _ => Ok(true),
    }
}

struct Encoder<'a> {
    schema: &'a Schema,
    /// It also pays for each byte of output, which defaults can multiply.
    budget: &'a mut Budget,
    out: Vec<u8>,
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, json: &Json, source: Source, depth: usize) -> Result<()> {
        self.budget.spend(3)?;
        let ty = &self.schema.types[id];
        match (&ty.kind, json) {
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                self.record(ty, fields, members, source, deeper(depth)?)?
            }
            (Kind::Union(branches), _) => {
                let (index, value) = self.branch(ty, branches, json, source)?;
                write_integer(&mut self.out, index as i64);
                self.value(branches[index], value, source, deeper(depth)?)?;
            }
            (Kind::Array(ty), Json::Array(items)) => {
                let depth = self.begin_block(items.len(), depth)?;
                for (index, item) in items.iter().enumerate() {
                    self.value(*ty, item, source, depth).map_err(|it| it.in_item(index))?;
                }
                self.out.push(0);
            }
            (Kind::Map(ty), Json::Object(members)) => {
                let depth = self.begin_block(members.len(), depth)?;
                for (key, value) in members {
                    self.budget.spend(key.len() as u64)?;
                    write_bytes(&mut self.out, key.as_bytes());
                    self.value(*ty, value, source, depth).map_err(|it| it.in_field(key))?;
                }
                self.out.push(0);
            }
            _ => {
                let start = self.out.len();
                scalar::write(ty, json, source, &mut self.out)?;
                let read = if let Json::Number(text) | Json::String(text) = json { text.len() } else { 0 };
                self.budget.spend((read + self.out.len() - start) as u64)?;
            }
        }
        Ok(())
    }

    /// Returns the depth of the items.
    fn begin_block(&mut self, count: usize, depth: usize) -> Result<usize> {
        if count > 0 {
            write_integer(&mut self.out, count as i64);
        }
        deeper(depth)
    }

    fn branch<'j>(
        &mut self,
        union: &Type,
        branches: &[TypeId],
        json: &'j Json,
        source: Source,
    ) -> Result<(usize, &'j Json)> {
        if source == Source::User
            && let Some(wrapped) = unwrap_branch(union, json)
        {
            return Ok(wrapped);
        }
        if let Some(index) = self.schema.branch_for(branches, json, source, self.budget)? {
            return Ok((index, json));
        }
        let names: Vec<&str> = branches.iter().map(|it| self.schema.types[*it].name.as_str()).collect();
        let hint = if matches!(json, Json::Object(_)) { ": select one with {\"BRANCH\": value}" } else { "" };
        Err(fault!("{} fits no branch of the union [{}]{hint}", json.summary(), excerpt(&names.join(", "))))
    }

    fn record(&mut self, ty: &Type, fields: &[Field], members: &Members, source: Source, depth: usize) -> Result<()> {
        self.budget.spend(fields.len() as u64)?;
        let mut values = vec![None; fields.len()];
        for (key, value) in members {
            self.budget.spend(2 + key.len() as u64 / 16)?;
            let index = ty.positions.get(key).ok_or_else(|| fault!("the {ty} has no such field").in_field(key))?;
            if values[*index].replace(value).is_some() {
                return Err(fault!("the field occurs twice").in_field(key));
            }
        }
        for (field, value) in fields.iter().zip(values) {
            let written = match (value, &field.default) {
                (Some(value), _) => self.value(field.ty, value, source, depth),
                (None, Some(default)) => {
                    self.value(field.ty, default, Source::Default, depth).map_err(|it| it.in_default())
                }
                (None, None) => Err(fault!("the field is missing, and has no default")),
            };
            written.map_err(|it| it.in_field(&field.name))?;
        }
        Ok(())
    }
}
