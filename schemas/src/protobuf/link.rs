//! Resolves the names and options of a file against its references and the built-in files.

use std::collections::{BTreeSet, HashMap};

use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::limits::{Limits, MAX_NAME_BYTES, at_most, require};
use super::source::{Source, imports};
use super::text::qualify_meta;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};

/// A schema has no file name, and clients know this one from Confluent.
const FILE_NAME: &str = "default";
/// Files in proto3, each after a line `# PATH`. The package is the directory.
const BUILT_IN: &str = include_str!("built_in.txt");
const META: &str = "confluent/meta.proto";

pub(super) struct Linked {
    pub(super) file: FileDescriptor,
    /// The imports as declared. Those of `file` include what they import publicly.
    pub(super) header: FileDescriptorProto,
    /// The encoded descriptor, for clients.
    pub(super) descriptor: Vec<u8>,
}

pub(super) fn link(text: &str, dependencies: &[Dependency<'_>]) -> Result<Linked, Error> {
    let mut linker = Linker::default();
    for Dependency { name, text } in dependencies {
        require(*name != FILE_NAME, name, "is the name of the schema itself: rename the reference")?;
        // The JSON mapping relies on the definitions of the well-known types, so a reference cannot replace them.
        if well_known(name).is_none() && !linker.exports.contains_key(*name) {
            let added = linker.add_text(name, text);
            added.map_err(|error| Error::invalid(format!("in the reference {}: {error}", excerpt(name))))?;
        }
    }
    let source = linker.add_text(FILE_NAME, text)?;
    let file = linker.pool.get_file_by_name(FILE_NAME).expect("the file was just added");
    let header = FileDescriptorProto { name: Some(FILE_NAME.to_owned()), ..source.header };
    let descriptor = [header.encode_to_vec(), Source::split(&file.encode_to_vec())?.body].concat();
    Ok(Linked { file, header, descriptor })
}

pub(crate) fn is_built_in(name: &str) -> bool {
    well_known(name).is_some() || built_in_text(name).is_some()
}

/// A file in `google/protobuf`.
pub(super) fn well_known(name: &str) -> Option<FileDescriptor> {
    DescriptorPool::global().get_file_by_name(name)
}

fn built_in_text(name: &str) -> Option<String> {
    let (_, text) = BUILT_IN.split("# ").filter_map(|it| it.split_once('\n')).find(|(path, _)| *path == name)?;
    Some(format!("syntax = 'proto3'; package {}; {text}", name.rsplit_once('/')?.0.replace('/', ".")))
}

#[derive(Default)]
struct Linker {
    pool: DescriptorPool,
    limits: Limits,
    /// The files that an import of each file makes visible. The pool never sees a public import, because it misses
    /// chains of them and takes exponential time for diamonds.
    exports: HashMap<String, BTreeSet<String>>,
}

impl Linker {
    fn add_text(&mut self, name: &str, text: &str) -> Result<Source, Error> {
        // Texts from Confluent's tools can use its options without the import, or in a package like `io.confluent.x`,
        // which shadows their names.
        let (text, uses_meta) = qualify_meta(text);
        let mut source = Source::read(&text, &mut self.limits)?;
        let defined_elsewhere =
            self.pool.get_message_by_name("confluent.Meta").is_some_and(|it| it.parent_file().name() != META);
        let imported = |it: &String| it == META || self.exports.get(it).is_some_and(|files| files.contains(META));
        if uses_meta && !defined_elsewhere && !source.header.dependency.iter().any(imported) {
            source.header.dependency.push(META.to_owned());
        }
        self.add(name, &source)?;
        Ok(source)
    }

    fn add(&mut self, name: &str, source: &Source) -> Result<(), Error> {
        at_most(name.len(), MAX_NAME_BYTES, "bytes in a name")?;
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::from([name.to_owned()]));
        let mut seen = BTreeSet::new();
        for (import, modifier) in imports(&source.header) {
            require(seen.insert(import), import, "is imported twice")?;
            if !self.exports.contains_key(import) {
                self.add_built_in(import)?;
            }
            let files = &self.exports[import];
            self.limits.count_tokens(files.iter().map(|it| it.len().div_ceil(32)).sum())?;
            visible.extend(files.iter().cloned());
            if modifier == Some("public") {
                exported.extend(files.iter().cloned());
            }
        }
        let header = FileDescriptorProto {
            name: Some(name.to_owned()),
            dependency: visible.into_iter().collect(),
            syntax: source.header.syntax.clone(),
            ..FileDescriptorProto::default()
        };
        let descriptor = [&header.encode_to_vec()[..], &source.body].concat();
        let added = self.pool.decode_file_descriptor_proto(&*descriptor);
        added.map_err(|error| Error::invalid(excerpt(&error.to_string())))?;
        self.exports.insert(name.to_owned(), exported);
        Ok(())
    }

    fn add_built_in(&mut self, name: &str) -> Result<(), Error> {
        let source = if let Some(file) = well_known(name) {
            Source::split(&file.encode_to_vec())?
        } else if let Some(text) = built_in_text(name) {
            Source::read(&text, &mut self.limits)?
        } else {
            return Err(Error::invalid(format!(
                "the import {} is missing: add a reference with that name",
                excerpt(name)
            )));
        };
        self.add(name, &source)
    }
}
