//! What a file must satisfy before it is linked.
//!
//! `prost-reflect` expects the output of a compiler. It panics on some malformed descriptors, stores the full name of every
//! element, and searches ranges, oneofs, enums and extensions linearly.

use std::collections::HashSet;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

use super::maps::is_entry;
use super::text::scan_text;
use crate::error::{Error, excerpt};

pub(super) const MAX_NESTING: usize = 30;
pub(super) const MAX_NAME_BYTES: usize = 512;
/// The most ranges or required fields of a type, fields of a oneof, and extensions of a schema.
pub(super) const MAX_WIDTH: usize = 1_024;
const MAX_ENUM_VALUES: usize = 10_000;
const MAX_DEFAULT_BYTES: usize = 1_024;
/// A field has about five tokens.
const MAX_TOKENS: usize = 300_000;
/// Lower numbers belong to the standard options.
const FIRST_OPTION_EXTENSION: i32 = 990;

/// The options that the text gives an element. The types of elements have no common trait.
macro_rules! options {
    ($element:expr) => {
        $element.options.as_ref().map_or(&[][..], |it| &it.uninterpreted_option)
    };
}

/// The totals of a schema and its references.
#[derive(Default)]
pub(super) struct Limits {
    tokens: usize,
    extensions: usize,
    /// The first mistake in the current file that does not prevent linking.
    pub(super) flaw: Option<Error>,
}

impl Limits {
    pub(super) fn count_tokens(&mut self, count: usize) -> Result<(), Error> {
        self.tokens = self.tokens.saturating_add(count);
        at_most(self.tokens, MAX_TOKENS, "tokens with its references")
    }

    pub(super) fn check_file(&mut self, file: &FileDescriptorProto) -> Result<(), Error> {
        let scope = file.package();
        if !scope.is_empty() {
            at_most(scope.split('.').count(), MAX_NESTING, "parts in its package")?;
            at_most(scope.len(), MAX_NAME_BYTES, "bytes in a name")?;
            // Connect's converter derives packages from the names of databases, such as `my-db.2024`.
            scope.split('.').try_for_each(|part| require(is_word(part), part, "is not an identifier"))?;
        }
        self.check_options(options!(file))?;
        for service in &file.service {
            let scope = self.check_element(scope, service.name(), options!(service))?;
            service.method.iter().try_for_each(|it| self.check_element(&scope, it.name(), options!(it)).map(drop))?;
        }
        self.check_scope(scope, &file.message_type, &file.enum_type, &file.extension)
    }

    fn check_scope(
        &mut self,
        scope: &str,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        extensions: &[FieldDescriptorProto],
    ) -> Result<(), Error> {
        self.extensions += extensions.len();
        at_most(self.extensions, MAX_WIDTH, "extensions with its references")?;
        for extension in extensions {
            self.check_field(scope, extension)?;
            require(extension.label() != Label::Required, extension.name(), "is an extension and cannot be required")?;
        }
        for it in enums {
            let name = self.check_element(scope, it.name(), options!(it))?;
            at_most(it.value.len(), MAX_ENUM_VALUES, "values in an enum")?;
            self.check_ranges(&name, it.reserved_range.iter().map(|it| (it.start(), it.end())).collect())?;
            it.value.iter().try_for_each(|it| self.check_element(scope, it.name(), options!(it)).map(drop))?;
        }
        for it in messages {
            let name = self.check_element(scope, it.name(), options!(it))?;
            self.check_message(&name, it)?;
            self.check_scope(&name, &it.nested_type, &it.enum_type, &it.extension)?;
        }
        Ok(())
    }

    fn check_message(&mut self, name: &str, message: &DescriptorProto) -> Result<(), Error> {
        let reserved: HashSet<&str> = message.reserved_name.iter().map(String::as_str).collect();
        let mut oneof_sizes = vec![0; message.oneof_decl.len()];
        for field in &message.field {
            self.check_field(name, field)?;
            self.expect(!reserved.contains(field.name()), field.name(), "is a reserved name");
            if let Some(size) = field.oneof_index.and_then(|index| oneof_sizes.get_mut(index as usize)) {
                *size += 1;
                at_most(*size, MAX_WIDTH, "fields in a oneof")?;
            }
        }
        let required = message.field.iter().filter(|it| it.label() == Label::Required);
        at_most(required.count(), MAX_WIDTH, "required fields in a message")?;
        message.oneof_decl.iter().try_for_each(|it| self.check_element(name, it.name(), options!(it)).map(drop))?;
        message.extension_range.iter().try_for_each(|it| self.check_options(options!(it)))?;
        let ranges = message.reserved_range.iter().map(|it| (it.start(), it.end()));
        let ranges = ranges.chain(message.extension_range.iter().map(|it| (it.start(), it.end())));
        require(ranges.clone().all(|(start, _)| start > 0), name, "has a range that starts below 1")?;
        self.check_ranges(name, ranges.map(|(start, end)| (start, end.saturating_sub(1))).collect())?;
        let extensible = message.extension_range.iter().map(|it| (it.start(), it.end() - 1));
        require(are_disjoint(extensible.collect()), name, "has overlapping ranges of extensions")?;
        if is_entry(message) {
            require(is_map_entry(message), name, "is a map entry and must have only key = 1 and value = 2")?;
        }
        require(keeps_standard_options(name, message), name, "differs from its definition in descriptor.proto")
    }

    fn check_field(&mut self, scope: &str, field: &FieldDescriptorProto) -> Result<(), Error> {
        let name = self.check_element(scope, field.name(), options!(field))?;
        at_most(field.json_name().len().max(field.type_name().len()), MAX_NAME_BYTES, "bytes in a name")?;
        let Some(default) = &field.default_value else { return Ok(()) };
        at_most(default.len(), MAX_DEFAULT_BYTES, "bytes in a default")?;
        require(field.label() != Label::Repeated, &name, "is repeated and cannot have a default")?;
        let overflows = |escape: &str| matches!(escape.as_bytes(), [b'4'..=b'7', b'0'..=b'7', b'0'..=b'7', ..]);
        let escaped = default.is_ascii() && !default.replace(r"\\", "_").split('\\').skip(1).any(overflows);
        require(field.r#type() != Type::Bytes || escaped, &name, "has a default with an invalid escape")
    }

    /// Returns the full name.
    fn check_element(&mut self, scope: &str, name: &str, options: &[UninterpretedOption]) -> Result<String, Error> {
        let starts_well = name.starts_with(|it: char| !it.is_ascii_digit());
        require(starts_well && is_word(name), name, "is not an identifier")?;
        self.expect(!name.contains('-'), name, "is not an identifier");
        at_most(scope.len() + name.len(), MAX_NAME_BYTES, "bytes in a name")?;
        self.check_options(options)?;
        Ok(if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") })
    }

    /// The ranges are inclusive.
    fn check_ranges(&mut self, name: &str, ranges: Vec<(i32, i32)>) -> Result<(), Error> {
        at_most(ranges.len(), MAX_WIDTH, "ranges in a type")?;
        require(ranges.iter().all(|(first, last)| first <= last), name, "has an empty range of numbers")?;
        self.expect(are_disjoint(ranges), name, "has overlapping ranges of numbers");
        Ok(())
    }

    /// Like [`require`], for a rule that a stored schema may violate.
    fn expect(&mut self, holds: bool, name: &str, otherwise: &str) {
        if !holds {
            self.flaw.get_or_insert_with(|| violation(name, otherwise));
        }
    }

    fn check_options(&mut self, options: &[UninterpretedOption]) -> Result<(), Error> {
        for option in options {
            at_most(option.name.len(), MAX_NESTING, "parts in the name of an option")?;
            // A descriptor can contain text here, which no scan has seen yet.
            let text = option.aggregate_value();
            require(text.is_ascii(), text, "is the value of an option and must be escaped to ASCII")?;
            scan_text(text, self)?;
        }
        Ok(())
    }
}

pub(super) fn at_most(count: usize, limit: usize, unit: &str) -> Result<(), Error> {
    if count <= limit { Ok(()) } else { Err(Error::invalid(format!("the schema exceeds the limit of {limit} {unit}"))) }
}

pub(super) fn require(holds: bool, name: &str, otherwise: &str) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(violation(name, otherwise)) }
}

pub(super) fn violation(name: &str, mistake: &str) -> Error {
    Error::invalid(format!("'{}' {mistake}", excerpt(name)))
}

fn is_word(name: &str) -> bool {
    name.starts_with(|it| it != '-') && name.bytes().all(|it| it.is_ascii_alphanumeric() || matches!(it, b'_' | b'-'))
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    let [key, value] = &message.field[..] else { return false };
    (key.name(), key.number(), value.name(), value.number()) == ("key", 1, "value", 2)
        && message.field.iter().all(|it| it.label() == Label::Optional && it.r#type() != Type::Group)
        && message.oneof_decl.is_empty()
        && message.extension_range.is_empty()
        && key.type_name().is_empty()
        && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes)
}

/// Clients may register their own `descriptor.proto`. Options are then written with its types and read with the standard ones.
fn keeps_standard_options(name: &str, message: &DescriptorProto) -> bool {
    let standard = name.ends_with("Options").then(|| DescriptorPool::global().get_message_by_name(name));
    let Some(standard) = standard.flatten() else { return true };
    let agrees = |field: &FieldDescriptorProto| {
        let Some(known) = standard.get_field(field.number() as u32) else { return true };
        let known = known.field_descriptor_proto();
        let nested = field.type_name().strip_prefix(&format!(".{name}.")).unwrap_or(field.type_name());
        (field.name(), field.label()) == (known.name(), known.label())
            && match known.r#type() {
                Type::Message => true,
                Type::Enum => message.enum_type.iter().take(MAX_WIDTH).any(|it| it.name() == nested),
                scalar => field.r#type() == scalar && nested.is_empty(),
            }
    };
    message.field.iter().all(agrees) && message.extension_range.iter().all(|it| it.start() >= FIRST_OPTION_EXTENSION)
}

fn are_disjoint(mut ranges: Vec<(i32, i32)>) -> bool {
    ranges.sort_unstable();
    ranges.is_sorted_by(|a, b| a.1 < b.0)
}
