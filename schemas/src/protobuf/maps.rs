//! The positions of map entries, on which the indexes of the nested messages after them depend.
//!
//! Most clients count the nested messages of a descriptor, where protoc puts an entry at the position of its field. Java's
//! count the `message` declarations of the text. So both the position of an entry and its spelling must be kept.

use std::collections::BTreeMap;

use prost_reflect::prost_types::{DescriptorProto, UninterpretedOption};

use super::tree::join;

/// The entries that were submitted as messages and precede an ordinary message, each with the number of those before it.
pub(super) type CountedEntries = BTreeMap<String, usize>;

/// In a file from text, these are the entries that `map<>` implies.
fn is_compiled_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
}

pub(super) fn is_entry(message: &DescriptorProto) -> bool {
    let declares = |option: &UninterpretedOption| {
        matches!(&option.name[..], [it] if it.name_part == "map_entry") && option.identifier_value() == "true"
    };
    is_compiled_entry(message) || message.options.iter().flat_map(|it| &it.uninterpreted_option).any(declares)
}

pub(super) fn collect_counted(scope: &str, messages: &[DescriptorProto], is_text: bool, out: &mut CountedEntries) {
    let (mut before, ordinary) = (0, messages.iter().filter(|it| !is_entry(it)).count());
    for message in messages {
        let name = join(scope, message.name());
        if !is_entry(message) {
            collect_counted(&name, &message.nested_type, is_text, out);
            before += 1;
        } else if before < ordinary && !(is_text && is_compiled_entry(message)) {
            out.insert(name, before);
        }
    }
}

/// Confluent prints all fields first, whatever their order in the source, and compiles such a text with the entries last.
pub(super) fn move_leading_entries_last(messages: &mut [DescriptorProto]) {
    let leading = messages.iter().take_while(|it| is_compiled_entry(it)).count();
    if !messages[leading..].iter().any(is_compiled_entry) {
        messages.rotate_left(leading);
    }
    messages.iter_mut().for_each(|it| move_leading_entries_last(&mut it.nested_type));
}
