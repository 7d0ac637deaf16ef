//! Validates a payload against the schema of its writer. A valid payload causes no allocation.

use super::fault::{Fault, descend};
use super::limits::MAX_WIDTH;
use super::model::{Field, Message, Model, Shape, Type};
use super::wire::{self, WireType};
use crate::budget::Budget;
use crate::error::excerpt;

pub(super) fn check(
    model: &Model,
    message: &Message,
    payload: &[u8],
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Fault> {
    let depth = descend(depth)?;
    let mut seen = [0_u64; MAX_WIDTH.div_ceil(64)];
    let mut missing = message.required;
    let mut input = payload;
    while !input.is_empty() {
        budget.spend(2)?;
        let preceding = &payload[..payload.len() - input.len()];
        let (number, wire) = wire::read_tag(&mut input)?;
        let Some(field) = message.field(number) else {
            check_undeclared(message, number)?;
            budget.spend(wire::read_value(&mut input, number, wire)?.bytes.len() as u64 / 2)?;
            continue;
        };
        check_value(model, field, wire, &mut input, depth, budget).map_err(|fault| locate(fault, field, preceding))?;
        if let Shape::Required(index) = field.shape {
            missing -= usize::from(seen[index / 64] & 1 << (index % 64) == 0);
            seen[index / 64] |= 1 << (index % 64);
        }
    }
    if missing == 0 {
        return Ok(());
    }
    budget.spend(message.fields.len() as u64 / 4)?;
    let is_missing =
        |it: &&Field| matches!(it.shape, Shape::Required(index) if seen[index / 64] & 1 << (index % 64) == 0);
    message.fields.iter().find(is_missing).map_or(Ok(()), |field| Err(field.missing()))
}

#[inline]
fn check_value(
    model: &Model,
    field: &Field,
    wire: WireType,
    input: &mut &[u8],
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Fault> {
    let packed = field.arrives_packed(wire)?;
    let mut raw = wire::read_value(input, field.number, wire)?;
    let length = raw.bytes.len() as u64;
    match field.kind {
        Type::String => {
            budget.spend(length / 16)?;
            raw.text()?;
        }
        Type::Message | Type::Group => {
            // Finding the end of a group has taken a pass over it.
            budget.spend(if field.kind == Type::Group { length / 2 } else { 1 })?;
            check(model, &model.messages[field.target], raw.bytes, depth, budget)?;
        }
        _ if packed => {
            budget.spend(length / 2)?;
            while !raw.bytes.is_empty() {
                wire::read_value(&mut raw.bytes, field.number, field.wire)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// Extensions are usually declared in files that import the schema, so any number in their ranges is valid.
fn check_undeclared(message: &Message, number: u32) -> Result<(), Fault> {
    let ranges = &message.extension_ranges;
    if ranges.get(ranges.partition_point(|it| it.end <= number)).is_some_and(|it| it.contains(&number)) {
        return Ok(());
    }
    Err(Fault::new(format!("{} has no field with the number {number}", excerpt(&message.name))))
}

#[cold]
fn locate(mut fault: Fault, field: &Field, preceding: &[u8]) -> Fault {
    if field.is_repeated() && !field.is_numeric() {
        fault = fault.in_element(wire::fields(preceding).filter(|(number, ..)| *number == field.number).count());
    }
    fault.in_field(&field.name)
}
