//! Turns a file that Confluent's registry accepts into a copy that the pool can link.
//!
//! Confluent only checks the grammar and that each type exists, and the pool is stricter than protoc. The copy has the same
//! messages at the same indexes, and reads the same records.

mod options;

use std::collections::{BTreeSet, HashMap, HashSet};

use prost_reflect::prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, ReflectMessage, Value};

use super::limits::Limits;
use super::link::built_in_file_of;
use super::print::camel_case;
use super::source::Source;
use super::tree::{self, candidates, children, join, number, string, walk};
use crate::error::{Error, excerpt};

/// Begins the suffix that distinguishes equal names of enum values and oneofs, or equal JSON names, in the pool.
const DISTINCT: &str = "\0distinct ";

/// A name from the pool, as the schema has it.
pub(super) fn declared_name(name: &str) -> &str {
    name.split_once(DISTINCT).map_or(name, |(declared, _)| declared)
}

/// The state for a schema and its references.
#[derive(Default)]
pub(super) struct Repair {
    /// The definitions of options.
    definitions: DescriptorPool,
    pub(super) has_omitted_options: bool,
    /// The file of each message and enum.
    types: HashMap<String, String>,
    /// The full names of all declarations. That of an enum value omits its enum.
    names: HashSet<String>,
    /// The name in the pool, by the full name of an enum and the declared name of its value.
    renamed: HashMap<(String, String), String>,
}

impl Repair {
    pub(super) fn new(definitions: DescriptorPool) -> Repair {
        Repair { definitions, ..Repair::default() }
    }

    /// `visible` has the files that the imports of `source` provide.
    pub(super) fn file(&mut self, name: &str, source: &mut Source, mut visible: BTreeSet<String>) -> Result<(), Error> {
        let file = &mut tree::decode(&source.body)?;
        let package = &string(file, "package");
        visible.insert(name.to_owned());
        walk(file, package, &mut |element, full_name| {
            self.has_omitted_options |= options::interpret(element, full_name, &self.definitions, &visible, source);
            self.names.insert(full_name.to_owned());
            if matches!(element.descriptor().name(), "DescriptorProto" | "EnumDescriptorProto") {
                self.types.insert(full_name.to_owned(), name.to_owned());
            }
        });
        // The text format has more ways to spell an option such as `map_entry` than the first check has recognized.
        Source::check_body(&file.encode_to_vec(), &mut Limits::default())?;
        walk(file, package, &mut |element, full_name| match element.descriptor().name() {
            "DescriptorProto" => message(element, full_name, source),
            "EnumDescriptorProto" => self.enumeration(element, full_name, source),
            _ => {}
        });
        let mut used = BTreeSet::new();
        walk(file, package, &mut |element, full_name| self.qualify_types(element, full_name, &visible, &mut used));
        source.header.dependency.extend(used.difference(&visible).cloned());
        source.body = file.encode_to_vec();
        Ok(())
    }

    fn enumeration(&mut self, element: &mut DynamicMessage, name: &str, source: &mut Source) {
        let (scope, simple) = name.rsplit_once('.').unwrap_or(("", name));
        let (mut numbers, mut names) = (BTreeSet::new(), Vec::new());
        for value in children(element, "value") {
            if numbers.is_empty() && number(value, "number") != 0 && source.is_proto3() {
                source.add_flaw(name, "must have 0 as its first value in proto3");
                source.links_as_proto2 = true;
            }
            numbers.insert(number(value, "number"));
            let declared = string(value, "name");
            names.push(join(scope, &declared));
            if self.names.contains(&join(scope, &declared)) {
                let distinct = format!("{declared}{DISTINCT}{simple}");
                value.set_field_by_name("name", Value::String(distinct.clone()));
                self.renamed.insert((format!(".{name}"), declared), distinct);
            }
        }
        if numbers.len() < names.len()
            && let Some(Value::Bool(allowed @ false)) = tree::options(element).get_field_by_name_mut("allow_alias")
        {
            *allowed = true;
            source.omit_flaw(name, "has two values with one number: add the option allow_alias");
        }
        self.names.extend(names);
        omit_used_ranges(element, name, &numbers, |number, end| number <= end, source);
    }

    /// Unlike protoc, Confluent continues outwards if an inner scope has only the first part of a name, and needs no import.
    fn qualify_types(
        &self,
        element: &mut DynamicMessage,
        scope: &str,
        visible: &BTreeSet<String>,
        used: &mut BTreeSet<String>,
    ) {
        for member in ["type_name", "extendee", "input_type", "output_type"] {
            let name = string(element, member);
            if name.is_empty() {
                continue;
            }
            let defined = candidates(scope, &name)
                .filter_map(|it| Some((self.types.get(&it).cloned().or_else(|| built_in_file_of(&it))?, it)));
            if let Some((file, full_name)) = defined.min_by_key(|(file, _)| !visible.contains(file)) {
                element.set_field_by_name(member, Value::String(format!(".{full_name}")));
                used.insert(file);
            }
        }
        if let Some(distinct) = self.renamed.get(&(string(element, "type_name"), string(element, "default_value"))) {
            element.set_field_by_name("default_value", Value::String(distinct.clone()));
        }
    }
}

fn message(element: &mut DynamicMessage, name: &str, source: &mut Source) {
    let (mut numbers, mut names) = (BTreeSet::new(), HashSet::new());
    tree::retain(element, "field", &mut |field| {
        let (field_name, number) = (string(field, "name"), number(field, "number"));
        let is_first = !names.contains(&field_name) && numbers.insert(number);
        if !is_first {
            source.omit_flaw(
                name,
                &format!("repeats a name or a number in the field {} = {number}", excerpt(&field_name)),
            );
        }
        is_first && names.insert(field_name)
    });
    let folded: HashSet<_> = names.iter().map(|it| it.replace('_', "").to_ascii_lowercase()).collect();
    source.links_as_proto2 |= folded.len() < names.len();
    let (mut json_names, mut synthetic) = (HashSet::new(), HashSet::new());
    for field in children(element, "field") {
        if field.get_field_by_name("proto3_optional").is_some_and(|it| it.as_bool() == Some(true)) {
            synthetic.insert(number(field, "oneof_index"));
        }
        let field_name = string(field, "name");
        let json_name =
            if field.has_field_by_name("json_name") { string(field, "json_name") } else { camel_case(&field_name) };
        if let Some(taken) = json_names.replace(json_name) {
            field.set_field_by_name("json_name", Value::String(format!("{taken}{DISTINCT}{field_name}")));
        }
    }
    for (oneof, index) in children(element, "oneof_decl").zip(0..) {
        let Some(taken) = names.replace(string(oneof, "name")) else { continue };
        // The oneof that stands for `optional id` is named `_id`, and no client relies on that.
        let distinct =
            if synthetic.contains(&index) { format!("X{index}{taken}") } else { format!("{taken}{DISTINCT}") };
        oneof.set_field_by_name("name", Value::String(distinct));
    }
    omit_used_ranges(element, name, &numbers, |number, end| number < end, source);
}

/// Only the ranges of an enum include their end.
fn omit_used_ranges(
    element: &mut DynamicMessage,
    name: &str,
    numbers: &BTreeSet<i32>,
    is_within: fn(i32, i32) -> bool,
    source: &mut Source,
) {
    tree::retain(element, "reserved_range", &mut |range| {
        let used = numbers.range(number(range, "start")..).next().filter(|it| is_within(**it, number(range, "end")));
        if let Some(used) = used {
            source.omit_flaw(name, &format!("uses the reserved number {used}"));
        }
        used.is_none()
    });
}
