//! Prints a linked file as `.proto` text, with fully qualified type names.
//!
//! Records name their message by index, so messages are never reordered. That includes the types of maps and groups, whose
//! indexes follow from the positions of their fields. Only the lookup key moves maps.

mod options;

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor, OneofDescriptor,
    ServiceDescriptor,
};

use self::options::{Options, bracketed, quote};
use super::limits::at_most;
use super::link::Linked;
use super::maps::CountedEntries;
use super::model::scalar_name;
use super::repair::declared_name;
use super::source::imports;
use crate::error::Error;
use crate::limits::MAX_SCHEMA_BYTES;

const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    Declared,
    /// In the declared order.
    WithoutExtensions,
    /// Sorts all whose order has no meaning.
    Normalized,
    /// Normalized, without missing imports, and with every map as `map<>` after the nested messages.
    LookupKey,
}

impl Style {
    fn normalizes(self) -> bool {
        matches!(self, Style::Normalized | Style::LookupKey)
    }
}

pub(super) fn print(linked: &Linked, style: Style) -> Result<String, Error> {
    let Linked { file, source, .. } = linked;
    let (proto3, counted_entries, options) = (source.is_proto3(), &source.counted_entries, Options::new(linked, style));
    let mut printer = Printer { out: String::new(), depth: 0, style, proto3, counted_entries, options };
    printer.line(if proto3 { "syntax = \"proto3\";" } else { "syntax = \"proto2\";" })?;
    if !file.package_name().is_empty() {
        printer.line(&format!("package {};", file.package_name()))?;
    }
    printer.paragraph();
    let header = if style == Style::LookupKey { &linked.header } else { &source.header };
    for (name, modifier) in printer.ordered(imports(header), |it| (0, it.0)) {
        let modifier = modifier.map(|it| format!("{it} ")).unwrap_or_default();
        printer.line(&format!("import {modifier}{};", quote(name.as_bytes())))?;
    }
    printer.paragraph();
    printer.option_lines(&file.options())?;
    printer.paragraph();
    printer.scope(Vec::new(), file.extensions().collect(), file.messages().collect(), file.enums().collect())?;
    for service in printer.ordered(file.services(), |it| (0, it.name())) {
        printer.service(&service)?;
    }
    Ok(format!("{}\n", printer.out.trim_end()))
}

/// The default JSON name of a field.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut out = words.next().unwrap_or_default().to_owned();
    for mut word in words.map(str::chars) {
        out.extend(word.next().map(|it| it.to_ascii_uppercase()).into_iter().chain(word));
    }
    out
}

fn check_size(bytes: usize) -> Result<(), Error> {
    at_most(bytes, MAX_SCHEMA_BYTES, "bytes as formatted text")
}

enum Statement {
    Field(FieldDescriptor),
    Oneof(OneofDescriptor),
    Extension(ExtensionDescriptor),
}

fn type_name(field: &FieldDescriptorProto) -> String {
    if field.type_name().is_empty() { scalar_name(field.r#type()) } else { field.type_name().to_owned() }
}

fn range_text((first, last): (i32, i32), max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

struct Printer<'a> {
    out: String,
    depth: usize,
    style: Style,
    proto3: bool,
    counted_entries: &'a CountedEntries,
    options: Options<'a>,
}

impl Printer<'_> {
    fn line(&mut self, text: &str) -> Result<(), Error> {
        self.out.extend(std::iter::repeat_n("  ", self.depth).chain([text, "\n"]));
        check_size(self.out.len())
    }

    fn paragraph(&mut self) {
        if !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    fn open(&mut self, head: &str) -> Result<(), Error> {
        self.line(&format!("{head} {{"))?;
        self.depth += 1;
        Ok(())
    }

    fn close(&mut self) -> Result<(), Error> {
        self.depth -= 1;
        self.line("}")
    }

    fn ordered<T>(&self, items: impl IntoIterator<Item = T>, key: fn(&T) -> (i64, &str)) -> Vec<T> {
        let mut items: Vec<T> = items.into_iter().collect();
        if self.style.normalizes() {
            // Unlike `sort_by`, this shares one compiled sort among all types of items.
            items.sort_by_cached_key(|it| (key(it).0, key(it).1.to_owned()));
        }
        items
    }

    fn option_lines(&mut self, options: &DynamicMessage) -> Result<(), Error> {
        self.options.list(options)?.iter().try_for_each(|it| self.line(&format!("option {it};")))
    }

    /// The indexes of the messages that a statement declares.
    fn inline_types(&self, statement: &Statement) -> Vec<usize> {
        let of_field = |it: &FieldDescriptor| self.inline_type(it.full_name(), it.field_descriptor_proto(), it.kind());
        let types = match statement {
            Statement::Field(it) => vec![of_field(it)],
            Statement::Oneof(it) => it.fields().map(|it| of_field(&it)).collect(),
            Statement::Extension(it) => vec![self.inline_type(it.full_name(), it.field_descriptor_proto(), it.kind())],
        };
        types.into_iter().filter_map(|it| Some(*it?.path().last()? as usize)).collect()
    }

    /// The message that a map or a group declares.
    fn inline_type(&self, full_name: &str, field: &FieldDescriptorProto, kind: Kind) -> Option<MessageDescriptor> {
        let Kind::Message(message) = kind else { return None };
        let entry_name = || camel_case(&format!("_{}Entry", field.name()));
        let declares = match self.style {
            _ if field.r#type() == Type::Group => message.name().to_ascii_lowercase() == field.name(),
            _ if !message.is_map_entry() || field.label() != Label::Repeated => false,
            // Confluent's own descriptors have `tagsEntry` for the field `tags`.
            Style::LookupKey => message.name().eq_ignore_ascii_case(&entry_name()),
            _ => message.name() == entry_name() && !self.counted_entries.contains_key(message.full_name()),
        };
        (declares && message.full_name().strip_suffix(message.name()) == full_name.strip_suffix(field.name()))
            .then_some(message)
    }

    /// Prints the declarations of a file or message. A statement that declares a message is preceded by all earlier messages.
    fn scope(
        &mut self,
        mut statements: Vec<Statement>,
        extensions: Vec<ExtensionDescriptor>,
        messages: Vec<MessageDescriptor>,
        enums: Vec<EnumDescriptor>,
    ) -> Result<(), Error> {
        let is_moved = |it: &mut Statement| {
            self.style == Style::LookupKey && matches!(it, Statement::Field(field) if field.is_map())
        };
        let maps: Vec<_> = statements.extract_if(.., is_moved).collect();
        let moved: HashSet<_> = maps.iter().flat_map(|it| self.inline_types(it)).collect();
        let extensions = extensions.into_iter().filter(|_| self.style != Style::WithoutExtensions);
        statements.extend(
            self.ordered(extensions, |it| (it.number().into(), it.name())).into_iter().map(Statement::Extension),
        );
        let declared: Vec<_> = statements.iter().map(|it| self.inline_types(it)).collect();
        let mut owners = HashMap::new();
        for (owner, indexes) in declared.iter().enumerate() {
            owners.extend(indexes.iter().map(|index| (*index, owner)));
        }
        let mut statements: Vec<_> = statements.into_iter().map(Some).collect();
        let mut messages = messages.iter().enumerate().filter(|(index, _)| !moved.contains(index)).peekable();
        for position in 0..=statements.len() {
            let end = declared.get(position).map_or(usize::MAX, |it| it.iter().copied().min().unwrap_or(0));
            while let Some((index, message)) = messages.next_if(|(index, _)| *index < end) {
                match owners.get(&index) {
                    Some(owner) => self.statement(statements[*owner].take())?,
                    None => self.message(&format!("message {}", message.name()), message)?,
                }
            }
            self.statement(statements.get_mut(position).and_then(Option::take))?;
        }
        maps.into_iter().try_for_each(|it| self.statement(Some(it)))?;
        self.ordered(enums, |it| (0, it.name())).iter().try_for_each(|it| self.enumeration(it))
    }

    fn message(&mut self, head: &str, message: &MessageDescriptor) -> Result<(), Error> {
        let proto = message.descriptor_proto();
        self.open(head)?;
        self.option_lines(&message.options())?;
        let reserved = proto.reserved_range.iter().map(|it| (it.start(), it.end() - 1)).collect();
        self.reserved(reserved, MAX_FIELD_NUMBER, &proto.reserved_name)?;
        let ranges = if self.style == Style::WithoutExtensions { &[][..] } else { &proto.extension_range };
        for (range, index) in self.ordered(ranges.iter().zip(0..), |it| (it.0.start().into(), "")) {
            let options = bracketed(&self.options.of_extension_range(message, index)?);
            self.line(&format!(
                "extensions {}{options};",
                range_text((range.start(), range.end() - 1), MAX_FIELD_NUMBER)
            ))?;
        }
        let fields = proto.field.iter().filter_map(|it| message.get_field(it.number() as u32));
        let (mut statements, mut listed) = (Vec::new(), vec![false; proto.oneof_decl.len()]);
        for field in self.ordered(fields, |it| (it.number().into(), "")) {
            let index = field.field_descriptor_proto().oneof_index() as usize;
            match field.containing_oneof().filter(|oneof| !self.is_synthetic(oneof, &field)) {
                Some(_) if std::mem::replace(&mut listed[index], true) => {}
                Some(oneof) => statements.push(Statement::Oneof(oneof)),
                None => statements.push(Statement::Field(field)),
            }
        }
        let (extensions, messages) = (message.child_extensions().collect(), message.child_messages().collect());
        self.scope(statements, extensions, messages, message.child_enums().collect())?;
        self.close()
    }

    /// Whether the oneof only stands for `optional`. Printers that predate that label in proto3 spell it out.
    fn is_synthetic(&self, oneof: &OneofDescriptor, field: &FieldDescriptor) -> bool {
        let spelled_out = oneof.fields().len() == 1
            && oneof.name().strip_prefix('_') == Some(field.name())
            && oneof.oneof_descriptor_proto().options.is_none();
        field.field_descriptor_proto().proto3_optional() || (spelled_out && self.proto3 && self.style.normalizes())
    }

    fn statement(&mut self, statement: Option<Statement>) -> Result<(), Error> {
        match statement {
            None => return Ok(()),
            Some(Statement::Field(field)) => return self.field(self.label(field.field_descriptor_proto()), &field),
            Some(Statement::Oneof(oneof)) => {
                self.open(&format!("oneof {}", declared_name(oneof.name())))?;
                self.option_lines(&oneof.options())?;
                // Groups keep their order, which is that of their messages.
                for field in self.ordered(oneof.fields(), |it| (if it.is_group() { 0 } else { it.number().into() }, ""))
                {
                    self.field("", &field)?;
                }
            }
            Some(Statement::Extension(it)) => {
                let proto = it.field_descriptor_proto();
                self.open(&format!("extend {}", proto.extendee()))?;
                let options = self.options.of_field(proto, &it.kind(), &it.default_value(), &it.options())?;
                self.declaration(
                    self.label(proto),
                    proto,
                    self.inline_type(it.full_name(), proto, it.kind()),
                    &options,
                )?;
            }
        }
        self.close()
    }

    fn label(&self, field: &FieldDescriptorProto) -> &'static str {
        match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if !self.proto3 || field.proto3_optional() || field.oneof_index.is_some() => "optional ",
            Label::Optional => "",
        }
    }

    fn field(&mut self, label: &str, field: &FieldDescriptor) -> Result<(), Error> {
        let proto = field.field_descriptor_proto();
        let options = self.options.of_field(proto, &field.kind(), &field.default_value(), &field.options())?;
        self.declaration(label, proto, self.inline_type(field.full_name(), proto, field.kind()), &options)
    }

    fn declaration(
        &mut self,
        label: &str,
        field: &FieldDescriptorProto,
        inline: Option<MessageDescriptor>,
        options: &[String],
    ) -> Result<(), Error> {
        let (name, tail) = (field.name(), format!("= {}{}", field.number(), bracketed(options)));
        match inline {
            Some(entry) if entry.is_map_entry() => {
                let types: Vec<_> = entry.descriptor_proto().field.iter().map(type_name).collect();
                self.line(&format!("map<{}> {name} {tail};", types.join(", ")))
            }
            Some(group) => self.message(&format!("{label}group {} {tail}", group.name()), &group),
            None => self.line(&format!("{label}{} {name} {tail};", type_name(field))),
        }
    }

    /// The ranges are inclusive.
    fn reserved(&mut self, mut ranges: Vec<(i32, i32)>, max: i32, names: &[String]) -> Result<(), Error> {
        if self.style.normalizes() {
            ranges.sort_unstable();
            ranges = ranges
                .chunk_by(|a, b| a.1.checked_add(1) == Some(b.0))
                .map(|run| (run[0].0, run[run.len() - 1].1))
                .collect();
        }
        let ranges: Vec<_> = ranges.into_iter().map(|it| range_text(it, max)).collect();
        let names = self.ordered(names.iter().map(|it| quote(it.as_bytes())), |it| (0, it));
        [ranges, names]
            .iter()
            .filter(|it| !it.is_empty())
            .try_for_each(|it| self.line(&format!("reserved {};", it.join(", "))))
    }

    fn enumeration(&mut self, descriptor: &EnumDescriptor) -> Result<(), Error> {
        let proto = descriptor.enum_descriptor_proto();
        self.open(&format!("enum {}", proto.name()))?;
        self.option_lines(&descriptor.options())?;
        self.reserved(
            proto.reserved_range.iter().map(|it| (it.start(), it.end())).collect(),
            i32::MAX,
            &proto.reserved_name,
        )?;
        let mut values = proto.value.iter().filter_map(|it| descriptor.get_value_by_name(it.name()));
        // The first value is the default.
        for value in values.next().into_iter().chain(self.ordered(values, |it| (it.number().into(), ""))) {
            let options = bracketed(&self.options.list(&value.options())?);
            self.line(&format!("{} = {}{options};", declared_name(value.name()), value.number()))?;
        }
        self.close()
    }

    fn service(&mut self, service: &ServiceDescriptor) -> Result<(), Error> {
        self.open(&format!("service {}", service.name()))?;
        self.option_lines(&service.options())?;
        for method in self.ordered(service.methods(), |it| (0, it.name())) {
            let side = |streams, it: MessageDescriptor| {
                format!("({}.{})", if streams { "stream " } else { "" }, it.full_name())
            };
            let input = side(method.is_client_streaming(), method.input());
            let head =
                format!("rpc {}{input} returns {}", method.name(), side(method.is_server_streaming(), method.output()));
            if self.options.list(&method.options())?.is_empty() {
                self.line(&format!("{head};"))?;
            } else {
                self.open(&head)?;
                self.option_lines(&method.options())?;
                self.close()?;
            }
        }
        self.close()
    }
}
