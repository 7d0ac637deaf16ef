//! Interprets options one at a time, so that an undefined or invalid one does not affect the others.

use std::collections::BTreeSet;

use prost_reflect::prost::Message;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, ReflectMessage};

use crate::error::excerpt;
use crate::protobuf::limits::Limits;
use crate::protobuf::source::Source;
use crate::protobuf::text::{WRAPPED_VALUE, scan_text, tokens};
use crate::protobuf::tree::{self, candidates, children};

/// Replaces the texts of an element's options with their values. Returns whether it has omitted any.
pub(super) fn interpret(
    element: &mut DynamicMessage,
    name: &str,
    definitions: &DescriptorPool,
    visible: &BTreeSet<String>,
    source: &mut Source,
) -> bool {
    if !element.has_field_by_name("options") {
        return false;
    }
    let options = tree::options(element);
    let texts: Vec<UninterpretedOption> =
        children(options, "uninterpreted_option").flat_map(|it| it.transcode_to()).collect();
    options.clear_field_by_name("uninterpreted_option");
    let standard = options.descriptor();
    let kind = definitions.get_message_by_name(standard.full_name()).unwrap_or(standard);
    let is_visible = |full_name: &String| {
        definitions.get_extension_by_name(full_name).is_some_and(|it| visible.contains(it.parent_file().name()))
    };
    let mut omitted = Vec::new();
    for option in &texts {
        let (mut path, mut is_defined) = (Vec::new(), true);
        for part in &option.name {
            let spelled = &part.name_part;
            if part.is_extension {
                let found = candidates(name, spelled).find(is_visible);
                is_defined &= found.is_some();
                path.push(format!("[{}]", found.as_ref().unwrap_or(spelled)));
            } else {
                is_defined &= !path.is_empty() || kind.get_field_by_name(spelled).is_some();
                path.push(spelled.clone());
            }
        }
        let text = format!("{}: {}{}", path.join(" { "), value(option), " }".repeat(path.len().saturating_sub(1)));
        if is_defined {
            let Err(cause) = merge(options, &kind, &text) else { continue };
            source.add_flaw(name, &format!("has the invalid option {}: {}", excerpt(&text), excerpt(&cause)));
        }
        // Printers differ in the optional punctuation.
        omitted.push(Vec::from_iter(tokens(&text).filter(|it| !matches!(*it, " " | "," | ";" | ":"))).join(" "));
    }
    if !omitted.is_empty() {
        omitted.sort_unstable();
        source.omitted.insert(format!("'{name}' has the undefined options {}", omitted.join(", ")));
    }
    !omitted.is_empty()
}

/// In the text format.
fn value(option: &UninterpretedOption) -> String {
    match option {
        UninterpretedOption { positive_int_value: Some(it), .. } => it.to_string(),
        UninterpretedOption { negative_int_value: Some(it), .. } => it.to_string(),
        UninterpretedOption { double_value: Some(it), .. } => format!("{it:?}"),
        UninterpretedOption { string_value: Some(it), .. } => format!("\"{}\"", it.escape_ascii()),
        UninterpretedOption { aggregate_value: Some(it), .. } => {
            it.strip_prefix(WRAPPED_VALUE).map_or_else(|| format!("{{ {it} }}"), str::to_owned)
        }
        _ => option.identifier_value().to_owned(),
    }
}

fn merge(options: &mut DynamicMessage, kind: &MessageDescriptor, text: &str) -> Result<(), String> {
    let text = scan_text(text, &mut Limits::default()).map_err(|it| it.to_string())?;
    let parsed = DynamicMessage::parse_text_format(kind.clone(), &text).map_err(|it| it.to_string())?;
    options.merge(&*parsed.encode_to_vec()).map_err(|it| it.to_string())
}
