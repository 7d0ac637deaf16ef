//! The types of a schema and its references, as tables without reference counts that threads would contend for.

use std::collections::HashMap;
use std::ops::Range;

pub(super) use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{FieldDescriptorProto, field_descriptor_proto::Label};
use prost_reflect::{EnumDescriptor, Kind, MessageDescriptor};

use super::fault::Fault;
use super::limits::require;
use super::link::{Linked, well_known};
use super::repair::declared_name;
use super::wire::WireType;
use crate::error::{Error, excerpt};

#[derive(PartialEq)]
pub(super) struct Model {
    pub(super) package: String,
    pub(super) messages: Vec<Message>,
    pub(super) enums: Vec<Enum>,
    top_level: Vec<usize>,
    by_name: Indexes,
}

type Indexes = HashMap<String, usize>;

#[derive(PartialEq)]
pub(super) struct Message {
    pub(super) name: String,
    /// The length of the package at the start of `name`.
    package_bytes: usize,
    /// The message indexes; `None` in a referenced file.
    pub(super) path: Option<Vec<u32>>,
    /// With the extensions, in the order of their numbers.
    pub(super) fields: Vec<Field>,
    /// Has both the names and the JSON names.
    pub(super) by_name: Indexes,
    pub(super) required: usize,
    /// Sorted and disjoint.
    pub(super) extension_ranges: Vec<Range<u32>>,
    pub(super) is_map_entry: bool,
    pub(super) form: Form,
    nested: Vec<usize>,
    nested_without_maps: Vec<usize>,
}

/// How a message appears in JSON.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Form {
    Object,
    /// As its only field: the wrappers, `Struct` and `ListValue`.
    Transparent,
    Any,
    Duration,
    FieldMask,
    Timestamp,
    Value,
}

#[derive(PartialEq)]
pub(super) struct Field {
    /// For an extension, its full name in brackets.
    pub(super) name: String,
    pub(super) number: u32,
    pub(super) kind: Type,
    /// The index of its message or enum type in the model.
    pub(super) target: usize,
    /// The wire type of one value.
    pub(super) wire: WireType,
    pub(super) shape: Shape,
    pub(super) oneof: Option<String>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Shape {
    /// Singular, and not written if it has the default value.
    Implicit,
    Optional,
    /// With its index among the required fields of the message.
    Required(usize),
    Repeated,
    Packed,
    Map,
}

#[derive(PartialEq)]
pub(super) struct Enum {
    pub(super) name: String,
    pub(super) names: HashMap<i32, String>,
    pub(super) numbers: HashMap<String, i32>,
}

impl Model {
    pub(super) fn new(linked: &Linked) -> Result<Model, Error> {
        let file = &linked.file;
        let pool = file.parent_pool();
        let by_name: Indexes = pool.all_messages().map(|it| it.full_name().to_owned()).zip(0..).collect();
        let mut types = by_name.clone();
        types.extend(pool.all_enums().map(|it| it.full_name().to_owned()).zip(0..));
        Ok(Model {
            package: file.package_name().to_owned(),
            messages: pool.all_messages().map(|it| Message::new(&it, linked, &types)).collect::<Result<_, _>>()?,
            enums: pool.all_enums().map(|it| Enum::new(&it)).collect(),
            top_level: file.messages().map(|it| by_name[it.full_name()]).collect(),
            by_name,
        })
    }

    pub(super) fn at(&self, path: &[u32]) -> Option<&Message> {
        let nth = |list: &[usize], index: u32| list.get(index as usize).map(|it| &self.messages[*it]);
        let (first, rest) = path.split_first()?;
        rest.iter().try_fold(nth(&self.top_level, *first)?, |outer, index| {
            // No record is a map entry, so such an index is from a client that does not count them, like JavaScript's.
            nth(&outer.nested, *index).filter(|it| !it.is_map_entry).or_else(|| nth(&outer.nested_without_maps, *index))
        })
    }

    pub(super) fn named(&self, name: &str) -> Option<&Message> {
        self.by_name.get(name).map(|index| &self.messages[*index])
    }

    /// The message that the type URL of an `Any` names.
    pub(super) fn at_url(&self, url: &str) -> Option<&Message> {
        self.named(url.rsplit_once('/')?.1)
    }

    /// The messages in the text of the schema itself.
    pub(super) fn declared(&self) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(|it| it.path.is_some() && !it.is_map_entry)
    }

    pub(super) fn type_name(&self, field: &Field) -> String {
        match field.kind {
            _ if field.shape == Shape::Map => "a map".to_owned(),
            Type::Message => excerpt(&self.messages[field.target].name),
            Type::Group => format!("group {}", excerpt(&self.messages[field.target].name)),
            Type::Enum => excerpt(&self.enums[field.target].name),
            scalar => scalar_name(scalar),
        }
    }

    pub(super) fn footprint(&self) -> usize {
        // A name is stored at most twice, and the constants cover its element in tables that are half empty.
        let named = |name: &String| 256 + 2 * name.len();
        let messages = self.messages.iter().map(|it| {
            let names = it.by_name.keys().chain(it.fields.iter().flat_map(|it| &it.oneof)).chain([&it.name]);
            1_024 + 16 * it.extension_ranges.len() + names.map(named).sum::<usize>()
        });
        let enums = self.enums.iter().map(|it| 512 + it.numbers.keys().chain([&it.name]).map(named).sum::<usize>());
        named(&self.package) + messages.chain(enums).sum::<usize>()
    }
}

pub(super) fn scalar_name(kind: Type) -> String {
    kind.as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase()
}

impl Message {
    fn new(message: &MessageDescriptor, linked: &Linked, types: &Indexes) -> Result<Message, Error> {
        let proto3 = linked.proto3.contains(message.parent_file().name());
        let (mut fields, mut required) = (Vec::new(), 0);
        for it in message.fields() {
            let proto = it.field_descriptor_proto();
            let mut field = Field::new(it.name(), proto, &it.kind(), proto3, types)?;
            field.oneof = it
                .containing_oneof()
                .filter(|_| !proto.proto3_optional())
                .map(|it| declared_name(it.name()).to_owned());
            let has_presence = !proto3 || proto.proto3_optional() || proto.oneof_index.is_some() || field.is_message();
            if it.is_required() {
                field.shape = Shape::Required(required);
                required += 1;
            } else if it.is_map() {
                field.shape = Shape::Map;
            } else if !it.is_list() && !has_presence && !message.is_map_entry() {
                field.shape = Shape::Implicit;
            }
            fields.push(field);
        }
        for it in message.extensions() {
            let proto3 = linked.proto3.contains(it.parent_file().name());
            fields.push(Field::new(it.json_name(), it.field_descriptor_proto(), &it.kind(), proto3, types)?);
        }
        fields.sort_by_key(|it| it.number);
        let distinct = fields.is_sorted_by(|a, b| a.number < b.number);
        require(distinct, message.full_name(), "has two extensions with the same number")?;
        let json_name = |(field, index): (&Field, _)| {
            Some((declared_name(message.get_field(field.number)?.json_name()).to_owned(), index))
        };
        let mut by_name: Indexes = fields.iter().zip(0..).filter_map(json_name).collect();
        by_name.extend(fields.iter().map(|it| it.name.clone()).zip(0..));
        let mut extension_ranges: Vec<_> = message.extension_ranges().collect();
        extension_ranges.sort_unstable_by_key(|it| it.start);
        let path = message.path().iter().skip(1).step_by(2).map(|index| *index as u32);
        let index = |it: MessageDescriptor| types[it.full_name()];
        Ok(Message {
            name: message.full_name().to_owned(),
            package_bytes: message.package_name().len(),
            path: (message.parent_file() == linked.file).then(|| path.collect()),
            fields,
            by_name,
            required,
            extension_ranges,
            is_map_entry: message.is_map_entry(),
            form: Form::of(message),
            nested: message.child_messages().map(index).collect(),
            nested_without_maps: message.child_messages().filter(|it| !it.is_map_entry()).map(index).collect(),
        })
    }

    pub(super) fn name_in_package(&self) -> &str {
        self.name[self.package_bytes..].trim_start_matches('.')
    }

    #[inline]
    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        // Most messages number their fields from 1 without gaps.
        let direct = self.fields.get((number as usize).wrapping_sub(1)).filter(|it| it.number == number);
        direct.or_else(|| self.fields.binary_search_by_key(&number, |it| it.number).ok().map(|it| &self.fields[it]))
    }
}

impl Form {
    fn of(message: &MessageDescriptor) -> Form {
        let file = message.parent_file();
        match message.full_name().strip_prefix("google.protobuf.").filter(|_| well_known(file.name()).is_some()) {
            Some("Any") => Form::Any,
            Some("Duration") => Form::Duration,
            Some("FieldMask") => Form::FieldMask,
            Some("Timestamp") => Form::Timestamp,
            Some("Value") => Form::Value,
            Some("Struct" | "ListValue") => Form::Transparent,
            Some(_) if file.name().ends_with("/wrappers.proto") => Form::Transparent,
            _ => Form::Object,
        }
    }

    /// Checks the documented range of a timestamp (the years 1 to 9999) or a duration (10,000 years).
    pub(super) fn check_time(self, seconds: i64, nanos: i32) -> Result<(), Fault> {
        let valid = match self {
            Form::Timestamp => (-62_135_596_800..=253_402_300_799).contains(&seconds) && nanos >= 0,
            _ => seconds.unsigned_abs() <= 315_576_000_000 && seconds.signum() * i64::from(nanos) >= 0,
        };
        if valid && nanos.unsigned_abs() < 1_000_000_000 {
            return Ok(());
        }
        Err(Fault::new(format!("the time of {seconds} seconds and {nanos} nanoseconds is out of range")))
    }
}

impl Field {
    fn new(
        name: &str,
        proto: &FieldDescriptorProto,
        kind: &Kind,
        proto3: bool,
        types: &Indexes,
    ) -> Result<Field, Error> {
        let is_group = proto.r#type() == Type::Group;
        require(!is_group || kind.as_message().is_some_and(|it| !it.is_map_entry()), name, "is a malformed group")?;
        // The pool's own `is_packed` misses the option if the file came from text.
        let packed = proto.options.as_ref().and_then(|it| it.packed).unwrap_or(proto3)
            && kind.wire_type() != WireType::LengthDelimited;
        Ok(Field {
            name: name.to_owned(),
            number: proto.number() as u32,
            kind: proto.r#type(),
            target: types.get(proto.type_name().trim_start_matches('.')).copied().unwrap_or_default(),
            wire: if is_group { WireType::StartGroup } else { kind.wire_type() },
            shape: match proto.label() {
                Label::Repeated if packed => Shape::Packed,
                Label::Repeated => Shape::Repeated,
                _ => Shape::Optional,
            },
            oneof: None,
        })
    }

    pub(super) fn is_repeated(&self) -> bool {
        matches!(self.shape, Shape::Repeated | Shape::Packed | Shape::Map)
    }

    /// Whether the field has a value although the payload lacks it. An extension is no part of its message until it is set.
    pub(super) fn has_default_value(&self) -> bool {
        (self.shape == Shape::Implicit || self.is_repeated()) && !self.name.starts_with('[')
    }

    pub(super) fn is_required(&self) -> bool {
        matches!(self.shape, Shape::Required(_))
    }

    pub(super) fn is_message(&self) -> bool {
        matches!(self.kind, Type::Message | Type::Group)
    }

    pub(super) fn is_numeric(&self) -> bool {
        !matches!(self.wire, WireType::LengthDelimited | WireType::StartGroup)
    }

    /// Whether a value of that wire type is a packed list, which parsers accept whatever the option `packed` says.
    #[inline]
    pub(super) fn arrives_packed(&self, wire: WireType) -> Result<bool, Fault> {
        match wire {
            _ if wire == self.wire => Ok(false),
            WireType::LengthDelimited if self.is_repeated() && self.is_numeric() => Ok(true),
            _ => Err(self.wrong_wire_type(wire)),
        }
    }

    #[cold]
    fn wrong_wire_type(&self, wire: WireType) -> Fault {
        Fault::new(format!("the wire type is {}, and {} needs {}", wire as u8, scalar_name(self.kind), self.wire as u8))
    }

    pub(super) fn missing(&self) -> Fault {
        Fault::new("the required field is missing").in_field(&self.name)
    }
}

impl Enum {
    fn new(descriptor: &EnumDescriptor) -> Enum {
        let values = &descriptor.enum_descriptor_proto().value;
        Enum {
            name: descriptor.full_name().to_owned(),
            // The first of several aliases names the number.
            names: values.iter().rev().map(|it| (it.number(), declared_name(it.name()).to_owned())).collect(),
            numbers: values.iter().map(|it| (declared_name(it.name()).to_owned(), it.number())).collect(),
        }
    }

    pub(super) fn is_null(&self) -> bool {
        self.name == "google.protobuf.NullValue"
    }
}
