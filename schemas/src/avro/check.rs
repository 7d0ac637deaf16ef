//! Validation of a payload. The broker runs it for every record, so it allocates only to report an error.

use super::binary::{Input, Items};
use super::fault::{Result, deeper};
use super::{Kind, Schema, Type, TypeId};
use crate::budget::Budget;
use crate::error::Error;

impl Schema {
    pub(crate) fn check(&self, payload: &[u8], budget: &mut Budget) -> std::result::Result<(), Error> {
        if self.is_raw() {
            return Ok(());
        }
        // For the UTF-8 validation of all strings.
        budget.spend(payload.len() as u64 / 16)?;
        let mut checker = Checker { types: &self.types, input: Input(payload), budget };
        checker.value(self.root, 0)?;
        Ok(checker.input.finish()?)
    }
}

struct Checker<'a> {
    types: &'a [Type],
    input: Input<'a>,
    budget: &'a mut Budget,
}

impl Checker<'_> {
    fn value(&mut self, id: TypeId, depth: usize) -> Result<()> {
        self.budget.spend(1)?;
        match &self.types[id].kind {
            Kind::Null => {}
            Kind::Boolean => _ = self.input.boolean()?,
            Kind::Int => _ = self.input.integer(i32::BITS)?,
            Kind::Long => _ = self.input.integer(i64::BITS)?,
            Kind::Float => _ = self.input.take(size_of::<f32>())?,
            Kind::Double => _ = self.input.take(size_of::<f64>())?,
            Kind::Bytes => _ = self.input.bytes()?,
            Kind::String => _ = self.input.string()?,
            Kind::Fixed(size) => _ = self.input.take(*size)?,
            Kind::Enum { symbols, .. } => _ = self.input.index(symbols.len(), "enum symbols")?,
            Kind::Union(branches) => {
                let branch = branches[self.input.index(branches.len(), "union branches")?];
                self.value(branch, deeper(depth)?)?;
            }
            Kind::Record { fields, .. } => {
                let depth = deeper(depth)?;
                for field in fields {
                    self.value(field.ty, depth).map_err(|it| it.in_field(&field.name))?;
                }
            }
            Kind::Array(ty) => {
                let (mut items, depth) = (Items::default(), deeper(depth)?);
                while let Some(index) = items.next(&mut self.input)? {
                    self.value(*ty, depth).map_err(|it| it.in_item(index))?;
                }
            }
            Kind::Map(ty) => {
                let (mut items, depth) = (Items::default(), deeper(depth)?);
                while items.next(&mut self.input)?.is_some() {
                    let key = self.input.string()?;
                    self.value(*ty, depth).map_err(|it| it.in_field(key))?;
                }
            }
        }
        Ok(())
    }
}
