//! Reads one file, as text or as a descriptor in Base64.

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use super::limits::{Limits, MAX_NESTING, at_most};
use super::text::{self, NO_EDITIONS};
use super::wire;
use crate::error::{Error, excerpt};

/// The fields of `FileDescriptorProto` for the package, messages, enums, services, extensions and options.
const BODY_FIELDS: [u32; 6] = [2, 4, 5, 6, 7, 8];
/// Its fields for the imports and the syntax.
const HEADER_FIELDS: [u32; 4] = [3, 10, 11, 12];

/// A file without its name and comments.
pub(super) struct Source {
    /// Only the imports and the syntax.
    pub(super) header: FileDescriptorProto,
    /// The rest stays encoded, because `FileDescriptorProto` drops custom options.
    pub(super) body: Vec<u8>,
}

impl Source {
    pub(super) fn read(text: &str, limits: &mut Limits) -> Result<Source, Error> {
        let text = text.trim_start_matches('\u{feff}');
        if text.trim().is_empty() {
            return Err(Error::invalid("the schema is empty"));
        }
        // Every statement has a semicolon or a brace, so no text is mistaken for Base64.
        let descriptor = match BASE64_STANDARD_NO_PAD.decode(text.trim().trim_end_matches('=')) {
            Ok(descriptor) => {
                scan_descriptor(&select(&descriptor, &[&BODY_FIELDS[..], &HEADER_FIELDS].concat())?, 0, limits)?;
                descriptor
            }
            Err(_) => text::parse(text, limits)?,
        };
        let source = Source::split(&descriptor)?;
        limits.check_file(&FileDescriptorProto::decode(&*source.body).map_err(malformed)?)?;
        Ok(source)
    }

    pub(super) fn split(descriptor: &[u8]) -> Result<Source, Error> {
        let mut header = FileDescriptorProto::decode(&*select(descriptor, &HEADER_FIELDS)?).map_err(malformed)?;
        match header.syntax() {
            "" | "proto2" => header.syntax = None,
            "proto3" => {}
            "editions" => return Err(Error::invalid(NO_EDITIONS)),
            other => return Err(Error::invalid(format!("the syntax {} is not proto2 or proto3", excerpt(other)))),
        }
        header.public_dependency.sort_unstable();
        header.weak_dependency.sort_unstable();
        Ok(Source { header, body: select(descriptor, &BODY_FIELDS)? })
    }
}

/// The imports of a [`Source::header`], each with its modifier as the text spells it.
pub(super) fn imports(header: &FileDescriptorProto) -> impl Iterator<Item = (&str, Option<&'static str>)> {
    let modifiers = [(&header.public_dependency, "public"), (&header.weak_dependency, "weak")];
    header.dependency.iter().zip(0..).map(move |(name, index)| {
        (name.as_str(), modifiers.iter().find(|(indexes, _)| indexes.binary_search(&index).is_ok()).map(|it| it.1))
    })
}

fn malformed<E>(_: E) -> Error {
    Error::invalid("the schema is neither .proto text nor a FileDescriptorProto in Base64")
}

fn select(mut descriptor: &[u8], numbers: &[u32]) -> Result<Vec<u8>, Error> {
    let mut selected = Vec::new();
    while !descriptor.is_empty() {
        let (number, wire) = wire::read_tag(&mut descriptor).map_err(malformed)?;
        let raw = wire::read_value(&mut descriptor, number, wire).map_err(malformed)?;
        if numbers.contains(&number) {
            wire::write_field(number, wire, raw, &mut selected);
        }
    }
    Ok(selected)
}

/// The types of custom options are not known yet, so all that looks like a message counts as one.
fn scan_descriptor(bytes: &[u8], depth: usize, limits: &mut Limits) -> Result<(), Error> {
    // A field, its options and their strings are levels here, but not in the text.
    at_most(depth.saturating_sub(8), MAX_NESTING, "levels of nesting")?;
    wire::fields(bytes).try_for_each(|(_, _, raw)| {
        limits.count_tokens(2)?;
        scan_descriptor(raw.bytes, depth + 1, limits)
    })
}
