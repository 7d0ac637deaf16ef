//! Confluent's rules for the evolution of Protobuf schemas. Messages are matched by name, and fields by number.

use std::collections::{HashMap, HashSet, VecDeque};

use super::model::{Field, Message, Model, Shape, Type};
use crate::budget::Budget;
use crate::error::{Error, excerpt};
use crate::limits::MAX_REASONS;

pub(super) fn compare(reader: &Model, writer: &Model, budget: &mut Budget) -> Result<Vec<String>, Error> {
    let mut comparison =
        Comparison { reader, writer, pending: VecDeque::new(), seen: HashSet::new(), reasons: Vec::new() };
    if reader.package != writer.package {
        let (new, old) = (excerpt(&reader.package), excerpt(&writer.package));
        return Ok(vec![format!("PACKAGE_CHANGED at package: the reader has '{new}', and the writer has '{old}'")]);
    }
    budget.spend(20 * writer.messages.len() as u64)?;
    for old in writer.declared() {
        match reader.named(&old.name).filter(|it| it.path.is_some()) {
            Some(new) => comparison.enqueue(new, old),
            None => comparison.report("MESSAGE_REMOVED", &[&old.name], "the reader lacks this message of the writer"),
        }
    }
    while comparison.reasons.len() < MAX_REASONS
        && let Some((new, old)) = comparison.pending.pop_front()
    {
        budget.spend(20 * (1 + new.fields.len() + old.fields.len()) as u64)?;
        comparison.fields(new, old);
        comparison.oneofs(new, old);
    }
    Ok(comparison.reasons)
}

/// `new` is always the reader's element, and `old` the writer's.
struct Comparison<'a> {
    reader: &'a Model,
    writer: &'a Model,
    /// A queue, because a chain of message types can be longer than the stack is deep.
    pending: VecDeque<(&'a Message, &'a Message)>,
    seen: HashSet<(&'a str, &'a str)>,
    reasons: Vec<String>,
}

impl<'a> Comparison<'a> {
    fn enqueue(&mut self, new: &'a Message, old: &'a Message) {
        if self.seen.insert((&new.name, &old.name)) {
            self.pending.push_back((new, old));
        }
    }

    fn report(&mut self, kind: &str, path: &[&str], sentence: &str) {
        if self.reasons.len() < MAX_REASONS {
            self.reasons.push(format!("{kind} at {}: {sentence}", excerpt(&path.join("."))));
        }
    }

    fn fields(&mut self, new: &Message, old: &Message) {
        for field in &new.fields {
            let (path, written) = ([&*new.name, &field.name], old.field(field.number));
            if field.is_required() && !written.is_some_and(Field::is_required) {
                self.report("REQUIRED_FIELD_ADDED", &path, "the reader requires this field, and the writer does not");
            }
            if let Some(written) = written
                && let Some(kind) = self.type_change(field, written)
            {
                let (new, old) = (describe(self.reader, field), describe(self.writer, written));
                self.report(
                    kind,
                    &path,
                    &format!("field {} is {new} in the reader, and {old} in the writer", field.number),
                );
            }
        }
        // A oneof may be removed only as a whole: with its name and all of its fields.
        let mut oneofs = oneof_names(new);
        oneofs.extend(old.fields.iter().filter(|it| new.field(it.number).is_some()).flat_map(|it| &it.oneof));
        for field in old.fields.iter().filter(|it| new.field(it.number).is_none()) {
            let path = [&*old.name, &field.name];
            if field.is_required() {
                self.report("REQUIRED_FIELD_REMOVED", &path, "the reader lacks this required field of the writer");
            } else if field.oneof.as_ref().is_some_and(|it| oneofs.contains(it)) {
                self.report("ONEOF_FIELD_REMOVED", &path, "the reader's oneof lacks this field of the writer");
            }
        }
    }

    fn type_change(&mut self, new: &Field, old: &Field) -> Option<&'static str> {
        if encoding(new.kind) != encoding(old.kind) {
            return Some(if new.is_message() || old.is_message() {
                "FIELD_KIND_CHANGED"
            } else {
                "FIELD_SCALAR_KIND_CHANGED"
            });
        }
        if new.is_message() {
            let (new_type, old_type) = (&self.reader.messages[new.target], &self.writer.messages[old.target]);
            match (new_type.is_map_entry, old_type.is_map_entry) {
                // An entry is named after its field, which may be renamed.
                (true, true) => self.enqueue(new_type, old_type),
                _ if new_type.name == old_type.name => self.enqueue(new_type, old_type),
                // An imported message may move to another package.
                (false, false) if new_type.name_in_package() == old_type.name_in_package() => {
                    self.enqueue(new_type, old_type)
                }
                (false, false) => return Some("FIELD_NAMED_TYPE_CHANGED"),
                _ => return Some("FIELD_KIND_CHANGED"),
            }
        }
        (new.is_numeric() && new.is_repeated() != old.is_repeated()).then_some("FIELD_NUMERIC_LABEL_CHANGED")
    }

    /// The reader loses a value if one of its oneofs has two fields that the writer can set together.
    fn oneofs(&mut self, new: &Message, old: &Message) {
        let (existing, mut first_members) = (oneof_names(old), HashMap::new());
        for field in &new.fields {
            let (Some(oneof), Some(written)) = (&field.oneof, old.field(field.number)) else { continue };
            let first = *first_members.entry(oneof).or_insert(written);
            if first.number != written.number && (first.oneof.is_none() || first.oneof != written.oneof) {
                let kind = if existing.contains(oneof) {
                    "FIELD_MOVED_TO_EXISTING_ONEOF"
                } else {
                    "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
                };
                let (one, other) = (excerpt(&first.name), excerpt(&written.name));
                let sentence = format!("the writer can set both {one} and {other}, and the reader keeps only one");
                self.report(kind, &[&new.name, oneof], &sentence);
            }
        }
    }
}

fn oneof_names(message: &Message) -> HashSet<&String> {
    message.fields.iter().flat_map(|it| &it.oneof).collect()
}

fn describe(model: &Model, field: &Field) -> String {
    let label = if matches!(field.shape, Shape::Repeated | Shape::Packed) { "repeated " } else { "" };
    format!("{label}{}", model.type_name(field))
}

/// One representative of the types that can replace each other.
fn encoding(kind: Type) -> Type {
    match kind {
        Type::Int32 | Type::Uint32 | Type::Uint64 | Type::Bool | Type::Enum => Type::Int64,
        Type::Sint32 => Type::Sint64,
        Type::Sfixed32 => Type::Fixed32,
        Type::Sfixed64 => Type::Fixed64,
        Type::String => Type::Bytes,
        other => other,
    }
}
