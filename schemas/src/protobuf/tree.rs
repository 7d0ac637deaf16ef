//! Edits a file descriptor by reflection, which keeps the custom options that `FileDescriptorProto` would drop.

use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

use crate::error::{Error, excerpt};

/// The members of descriptors that list declarations.
const DECLARATIONS: [&str; 10] = [
    "message_type",
    "nested_type",
    "enum_type",
    "value",
    "field",
    "oneof_decl",
    "extension",
    "extension_range",
    "service",
    "method",
];

pub(super) fn decode(file: &[u8]) -> Result<DynamicMessage, Error> {
    DynamicMessage::decode(FileDescriptorProto::default().descriptor(), file)
        .map_err(|error| Error::invalid(excerpt(&error.to_string())))
}

/// Visits an element and then all declarations in it, each with its full name.
pub(super) fn walk(element: &mut DynamicMessage, scope: &str, visit: &mut dyn FnMut(&mut DynamicMessage, &str)) {
    let name = join(scope, &string(element, "name"));
    visit(element, &name);
    for member in DECLARATIONS {
        children(element, member).for_each(|it| walk(it, &name, visit));
    }
}

pub(super) fn join(scope: &str, name: &str) -> String {
    [scope, name].join(if scope.is_empty() || name.is_empty() { "" } else { "." })
}

/// The full names that `name` can have in `scope`, from the innermost one outwards.
pub(super) fn candidates<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |absolute| ("", absolute));
    let outer = scope.rmatch_indices('.').map(move |(end, _)| &scope[..end]);
    [scope].into_iter().chain(outer).chain([""]).map(move |it| join(it, name))
}

fn list<'a>(element: &'a mut DynamicMessage, member: &str) -> Option<&'a mut Vec<Value>> {
    if element.has_field_by_name(member) { element.get_field_by_name_mut(member)?.as_list_mut() } else { None }
}

pub(super) fn children<'a>(
    element: &'a mut DynamicMessage,
    member: &'static str,
) -> impl Iterator<Item = &'a mut DynamicMessage> {
    list(element, member).into_iter().flatten().filter_map(Value::as_message_mut)
}

pub(super) fn retain(element: &mut DynamicMessage, member: &str, keeps: &mut dyn FnMut(&DynamicMessage) -> bool) {
    if let Some(list) = list(element, member) {
        list.retain(|it| it.as_message().is_some_and(&mut *keeps));
    }
}

/// Creates them if the element has none.
pub(super) fn options(element: &mut DynamicMessage) -> &mut DynamicMessage {
    element
        .get_field_by_name_mut("options")
        .and_then(Value::as_message_mut)
        .expect("every declaration can have options")
}

/// Empty if the element lacks the member.
pub(super) fn string(element: &DynamicMessage, member: &str) -> String {
    element.get_field_by_name(member).and_then(|it| it.as_str().map(str::to_owned)).unwrap_or_default()
}

pub(super) fn number(element: &DynamicMessage, member: &str) -> i32 {
    element.get_field_by_name(member).and_then(|it| it.as_i32()).unwrap_or_default()
}

/// Converts every string of an encoded file.
pub(super) fn map_strings(file: &[u8], convert: fn(&str) -> String) -> Result<Vec<u8>, Error> {
    fn visit(value: &mut Value, convert: fn(&str) -> String) {
        match value {
            Value::String(text) => *text = convert(text),
            Value::List(items) => items.iter_mut().for_each(|it| visit(it, convert)),
            Value::Message(message) => message.fields_mut().for_each(|(_, it)| visit(it, convert)),
            _ => {}
        }
    }
    let mut file = decode(file)?;
    file.fields_mut().for_each(|(_, it)| visit(it, convert));
    Ok(file.encode_to_vec())
}
