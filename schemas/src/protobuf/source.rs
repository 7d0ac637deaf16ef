//! Reads one file, as text or as a descriptor in Base64.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use super::limits::{Limits, MAX_NESTING, at_most, violation};
use super::maps::{self, CountedEntries};
use super::text::{self, NO_EDITIONS};
use super::wire;
use crate::error::{Error, excerpt};

/// The fields of `FileDescriptorProto` for the package, messages, enums, services, extensions and options.
const BODY_FIELDS: [u32; 6] = [2, 4, 5, 6, 7, 8];
/// Its fields for the imports and the syntax.
const HEADER_FIELDS: [u32; 4] = [3, 10, 11, 12];

/// A file without its name and comments.
#[derive(Default)]
pub(super) struct Source {
    /// Only the imports and the syntax.
    pub(super) header: FileDescriptorProto,
    /// The rest stays encoded, because `FileDescriptorProto` drops custom options.
    pub(super) body: Vec<u8>,
    pub(super) is_text: bool,
    pub(super) counted_entries: CountedEntries,
    /// Its first mistake that only a stored schema may have.
    pub(super) flaw: Option<Error>,
    /// Describes what a repair has removed from `body`. Such a file cannot be printed, so its own text is stored.
    pub(super) omitted: BTreeSet<String>,
    /// Whether the pool must skip its checks for proto3: of similar field names, and of the first value of an enum.
    pub(super) links_as_proto2: bool,
}

impl Source {
    pub(super) fn read(text: &str, limits: &mut Limits) -> Result<Source, Error> {
        if text.trim().is_empty() {
            return Err(Error::invalid("the schema is empty"));
        }
        // Every statement has a semicolon or a brace, so no text is mistaken for Base64.
        let decoded = BASE64_STANDARD_NO_PAD.decode(text.trim().trim_end_matches('='));
        let is_text = decoded.is_err();
        let descriptor = match decoded {
            Ok(descriptor) => {
                scan_descriptor(&select(&descriptor, &[&BODY_FIELDS[..], &HEADER_FIELDS].concat())?, 0, limits)?;
                descriptor
            }
            Err(_) => text::parse(text, limits)?,
        };
        let mut source = Source::split(&descriptor)?;
        let file = Source::check_body(&source.body, limits)?;
        maps::collect_counted(file.package(), &file.message_type, is_text, &mut source.counted_entries);
        Ok(Source { is_text, flaw: limits.flaw.take(), ..source })
    }

    pub(super) fn check_body(body: &[u8], limits: &mut Limits) -> Result<FileDescriptorProto, Error> {
        let file = FileDescriptorProto::decode(body).map_err(malformed)?;
        limits.check_file(&file).map(|()| file)
    }

    pub(super) fn is_proto3(&self) -> bool {
        self.header.syntax() == "proto3"
    }

    pub(super) fn add_flaw(&mut self, name: &str, mistake: &str) {
        self.flaw.get_or_insert_with(|| violation(name, mistake));
    }

    /// Records a flaw that a repair has removed.
    pub(super) fn omit_flaw(&mut self, name: &str, mistake: &str) {
        self.add_flaw(name, mistake);
        self.omitted.insert(format!("'{name}' {mistake}"));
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
        Ok(Source { header, body: select(descriptor, &BODY_FIELDS)?, ..Source::default() })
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
