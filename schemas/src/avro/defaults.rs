//! Checks that the default of each field has the field's type.
//!
//! The encoder cannot do that, because Java is more lenient: any string suits an enum or a fixed, and a record ignores unknown keys.

use super::syntax::Json;
use super::{Kind, Schema, TypeId};
use crate::budget::Budget;
use crate::error::{Error, excerpt};
use crate::limits::MAX_SCHEMA_BYTES;

/// Ten for each byte of the largest schema. Only nested unions of similar records take more.
const MAX_STEPS: u64 = 10 * MAX_SCHEMA_BYTES as u64;

impl Schema {
    /// The references are registered already, so they are not checked.
    pub(crate) fn check_defaults(&self) -> Result<(), Error> {
        let budget = &mut Budget::new(MAX_STEPS);
        for ty in &self.types[self.first_own..] {
            let Kind::Record { fields, .. } = &ty.kind else { continue };
            for field in fields {
                if let Some(default) = &field.default
                    && !self.is_default_of(field.ty, default, budget)?
                {
                    let (name, found, expected) = (excerpt(&field.name), default.summary(), &self.types[field.ty]);
                    let fix = if *default == Json::Null { ", or use a union with \"null\"" } else { "" };
                    return Err(Error::invalid(format!(
                        "Invalid default for field {name} of the {ty}: {found} is not a valid {expected}; change the default{fix}"
                    )));
                }
            }
        }
        Ok(())
    }

    fn is_default_of(&self, id: TypeId, json: &Json, budget: &mut Budget) -> Result<bool, Error> {
        budget.spend(2)?;
        let ty = &self.types[id];
        Ok(match (&ty.kind, json) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. }, Json::String(_)) => true,
            (Kind::Float | Kind::Double, Json::String(text)) => {
                matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity")
            }
            (Kind::Int, Json::Number(digits)) => digits.parse::<i32>().is_ok(),
            (Kind::Long, Json::Number(digits)) => digits.parse::<i64>().is_ok(),
            (Kind::Union(branches), _) => self.any_is(true, &mut branches.iter().map(|it| (*it, json)), budget)?,
            (Kind::Array(ty), Json::Array(items)) => {
                !self.any_is(false, &mut items.iter().map(|it| (*ty, it)), budget)?
            }
            (Kind::Map(ty), Json::Object(members)) => {
                !self.any_is(false, &mut members.iter().map(|it| (*ty, &it.1)), budget)?
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                budget.spend((fields.len() + members.iter().map(|it| 4 + it.0.len() / 8).sum::<usize>()) as u64)?;
                let given = members.iter().filter_map(|(key, value)| Some((&fields[*ty.positions.get(key)?], value)));
                let required = fields.iter().filter(|it| it.default.is_none()).count();
                given.clone().filter(|it| it.0.default.is_none()).count() == required
                    && !self.any_is(false, &mut given.map(|(field, value)| (field.ty, value)), budget)?
            }
            _ => false,
        })
    }

    fn any_is(
        &self,
        valid: bool,
        values: &mut dyn Iterator<Item = (TypeId, &Json)>,
        budget: &mut Budget,
    ) -> Result<bool, Error> {
        for (id, json) in values {
            if self.is_default_of(id, json, budget)? == valid {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
