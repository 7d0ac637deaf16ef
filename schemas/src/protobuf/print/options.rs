//! Prints options by their values, so that neither their spelling nor their order affects the text.

use std::collections::{BTreeMap, HashMap, HashSet};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value};

use super::{Style, camel_case, check_size};
use crate::error::{Error, excerpt};
use crate::protobuf::link::Linked;
use crate::protobuf::repair::declared_name;
use crate::protobuf::wire;

// Field numbers in descriptor.proto.
const FILE_MESSAGE: u32 = 4;
const NESTED_MESSAGE: u32 = 3;
const EXTENSION_RANGE: u32 = 5;
const RANGE_OPTIONS: u32 = 3;

pub(super) struct Options<'a> {
    /// The names in inner scopes. An option that starts with one needs a leading dot, which is otherwise left out because
    /// clients recognize options by their usual spelling.
    shadowing: HashSet<String>,
    /// The encoded extension ranges by the path of their message: the pool has no accessor for their options.
    ranges: HashMap<Vec<i32>, Vec<&'a [u8]>>,
    style: Style,
}

impl<'a> Options<'a> {
    pub(super) fn new(linked: &'a Linked, style: Style) -> Options<'a> {
        let pool = linked.file.parent_pool();
        let mut shadowing = HashSet::new();
        pool.files().for_each(|it| shadowing.extend(it.package_name().split('.').skip(1).map(str::to_owned)));
        let mut add = |name: &str| shadowing.extend(name.rsplit_once('.').map(|(_, last)| last.to_owned()));
        pool.all_messages().for_each(|it| add(it.full_name()));
        pool.all_enums().for_each(|it| add(it.full_name()));
        pool.all_extensions().for_each(|it| add(it.full_name()));
        pool.services().for_each(|it| add(it.full_name()));
        let mut options = Options { shadowing, ranges: HashMap::new(), style };
        options.collect_ranges(&linked.descriptor, FILE_MESSAGE, &[]);
        options
    }

    fn collect_ranges(&mut self, parent: &'a [u8], number: u32, path: &[i32]) {
        for (message, index) in children(parent, number).zip(0..) {
            let path = [path, &[number as i32, index]].concat();
            self.collect_ranges(message, NESTED_MESSAGE, &path);
            self.ranges.insert(path, children(message, EXTENSION_RANGE).collect());
        }
    }

    pub(super) fn of_extension_range(&self, message: &MessageDescriptor, index: usize) -> Result<Vec<String>, Error> {
        let range = self.ranges.get(message.path()).and_then(|ranges| ranges.get(index));
        let Some(encoded) = range.and_then(|it| children(it, RANGE_OPTIONS).next()) else { return Ok(Vec::new()) };
        let find = |pool: &DescriptorPool| pool.get_message_by_name("google.protobuf.ExtensionRangeOptions");
        let kind =
            find(message.parent_pool()).or_else(|| find(&DescriptorPool::global())).expect("it is a well-known type");
        self.list(&DynamicMessage::decode(kind, encoded).map_err(|error| Error::invalid(excerpt(&error.to_string())))?)
    }

    pub(super) fn of_field(
        &self,
        field: &FieldDescriptorProto,
        kind: &Kind,
        default: &Value,
        options: &DynamicMessage,
    ) -> Result<Vec<String>, Error> {
        let mut list = Vec::new();
        if let Some(spelled) = &field.default_value {
            list.push(format!(
                "default = {}",
                if kind.as_enum().is_some() { declared_name(spelled).to_owned() } else { literal(default, kind)? }
            ));
        }
        let json_name = declared_name(field.json_name());
        if field.extendee.is_none() && json_name != camel_case(field.name()) {
            list.push(format!("json_name = {}", quote(json_name.as_bytes())));
        }
        list.extend(self.list(options)?);
        Ok(list)
    }

    /// Each option as `name = value`. A repeated one appears once for each element.
    pub(super) fn list(&self, options: &DynamicMessage) -> Result<Vec<String>, Error> {
        let extension = |name: &str| {
            let shadowed = name.split('.').next().is_some_and(|first| self.shadowing.contains(first));
            format!("({}{name})", if shadowed { "." } else { "" })
        };
        let mut members = members(options, &extension)?;
        if self.style == Style::WithoutExtensions {
            members.retain(|(name, ..)| {
                name.strip_prefix('(').is_none_or(|it| it.trim_start_matches('.').starts_with("confluent."))
            });
        }
        bounded(
            &mut members
                .iter()
                .flat_map(|(name, value, kind)| elements(value, kind).map(move |it| Ok(format!("{name} = {}", it?)))),
        )
    }
}

fn children(message: &[u8], number: u32) -> impl Iterator<Item = &[u8]> {
    wire::fields(message).filter(move |it| it.0 == number).map(|(_, _, raw)| raw.bytes)
}

fn members<'m>(
    message: &'m DynamicMessage,
    extension: &dyn Fn(&str) -> String,
) -> Result<Vec<(String, &'m Value, Kind)>, Error> {
    if let Some(unknown) = message.unknown_fields().next() {
        let (number, name) = (unknown.number(), excerpt(message.descriptor().full_name()));
        return Err(Error::invalid(format!(
            "the option {number} of {name} is unknown: import the file that defines it"
        )));
    }
    let fields = message.fields().map(|(field, value)| match field.kind() {
        Kind::Message(group) if field.is_group() => (group.name().to_owned(), value, field.kind()),
        kind => (field.name().to_owned(), value, kind),
    });
    Ok(fields.chain(message.extensions().map(|(it, value)| (extension(it.full_name()), value, it.kind()))).collect())
}

/// Stops at the size limit, because one byte of a descriptor can stand for a long name.
fn bounded(texts: &mut dyn Iterator<Item = Result<String, Error>>) -> Result<Vec<String>, Error> {
    let (mut list, mut bytes) = (Vec::new(), 0);
    for text in texts {
        let text = text?;
        bytes += text.len() + ", ".len();
        check_size(bytes)?;
        list.push(text);
    }
    Ok(list)
}

fn elements<'v>(value: &'v Value, kind: &'v Kind) -> Box<dyn Iterator<Item = Result<String, Error>> + 'v> {
    match (value, kind) {
        (Value::List(list), _) => Box::new(list.iter().map(|it| literal(it, kind))),
        (Value::Map(map), Kind::Message(entry)) => {
            Box::new(BTreeMap::from_iter(map).into_iter().map(|(key, value)| {
                let key = literal(&key.clone().into(), &entry.map_entry_key_field().kind())?;
                Ok(format!("{{key: {key}, value: {}}}", literal(value, &entry.map_entry_value_field().kind())?))
            }))
        }
        _ => Box::new(std::iter::once(literal(value, kind))),
    }
}

fn literal(value: &Value, kind: &Kind) -> Result<String, Error> {
    Ok(match value {
        Value::Bool(it) => it.to_string(),
        Value::I32(it) => it.to_string(),
        Value::I64(it) => it.to_string(),
        Value::U32(it) => it.to_string(),
        Value::U64(it) => it.to_string(),
        Value::F32(it) => format!("{it:?}").to_ascii_lowercase(),
        Value::F64(it) => format!("{it:?}").to_ascii_lowercase(),
        Value::String(it) => quote(it.as_bytes()),
        Value::Bytes(it) => quote(it),
        Value::EnumNumber(number) => kind
            .as_enum()
            .and_then(|it| it.get_value(*number))
            .map_or_else(|| number.to_string(), |it| declared_name(it.name()).to_owned()),
        Value::List(_) | Value::Map(_) => format!("[{}]", bounded(&mut elements(value, kind))?.join(", ")),
        Value::Message(message) => {
            let members = members(message, &|name| format!("[{name}]"))?;
            let mut texts = members.iter().map(|(name, value, kind)| Ok(format!("{name}: {}", literal(value, kind)?)));
            format!("{{{}}}", bounded(&mut texts)?.join(", "))
        }
    })
}

pub(super) fn bracketed(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}

pub(super) fn quote(bytes: &[u8]) -> String {
    let octal = |byte: &u8| format!("\\{byte:03o}");
    let mut out = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '"' | '\\' | '\n' | '\r' | '\t' => out.extend(character.escape_default()),
                _ if character.is_control() => out.extend(character.to_string().as_bytes().iter().map(octal)),
                _ => out.push(character),
            }
        }
        out.extend(chunk.invalid().iter().map(octal));
    }
    out + "\""
}
