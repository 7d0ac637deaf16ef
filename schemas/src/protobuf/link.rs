//! Resolves the names and options of a file against its references and the built-in files.

use std::collections::{BTreeSet, HashMap, HashSet};

use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::limits::{Limits, MAX_NAME_BYTES, at_most, require};
use super::repair::{Repair, declared_name};
use super::source::{Source, imports};
use super::text::qualify_meta;
use super::tree;
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};

/// A schema has no file name, and clients know this one from Confluent.
const FILE_NAME: &str = "default";
/// Files in proto3, each after a line `# PATH`. The package is the directory.
const BUILT_IN: &str = include_str!("built_in.txt");
const META: &str = "confluent/meta.proto";
/// Each one is searched for among the built-in files.
const TOKENS_PER_MISSING_IMPORT: usize = 20;

pub(super) struct Linked {
    pub(super) file: FileDescriptor,
    /// Has the imports as declared. Those of `file` include what they import publicly.
    pub(super) source: Source,
    /// The imports that exist, each once.
    pub(super) header: FileDescriptorProto,
    /// The encoded descriptor, for clients.
    pub(super) descriptor: Vec<u8>,
    /// The names of the files in proto3. The pool has some repaired ones as proto2.
    pub(super) proto3: HashSet<String>,
    pub(super) is_repaired: bool,
}

pub(super) fn link(text: &str, dependencies: &[Dependency<'_>]) -> Result<Linked, Error> {
    if let Ok(linked) = Linker::default().link(text, dependencies) {
        return Ok(linked);
    }
    let repairing = |definitions| Linker { repair: Some(Repair::new(definitions)), ..Linker::default() };
    let mut first = repairing(DescriptorPool::new());
    let linked = first.link(text, dependencies)?;
    // Only now are the definitions of custom options known.
    if first.repair.is_some_and(|it| it.has_omitted_options) && first.pool.all_extensions().next().is_some() {
        return repairing(first.pool).link(text, dependencies);
    }
    Ok(linked)
}

pub(crate) fn is_built_in(name: &str) -> bool {
    well_known(name).is_some() || built_in_text(name).is_some()
}

/// A file in `google/protobuf`.
pub(super) fn well_known(name: &str) -> Option<FileDescriptor> {
    DescriptorPool::global().get_file_by_name(name)
}

/// The built-in file that defines a message or an enum.
pub(super) fn built_in_file_of(full_name: &str) -> Option<String> {
    if full_name.starts_with("google.protobuf.") {
        let pool = DescriptorPool::global();
        let of_message = pool.get_message_by_name(full_name).map(|it| it.parent_file());
        return Some(of_message.or_else(|| Some(pool.get_enum_by_name(full_name)?.parent_file()))?.name().to_owned());
    }
    let (package, name) = full_name.rsplit_once('.').filter(|it| matches!(it.0, "google.type" | "confluent.type"))?;
    let (directory, heads) = (package.replace('.', "/"), [format!("message {name} "), format!("enum {name} ")]);
    let mut files = built_in_files().filter(|(path, _)| path.starts_with(&directory));
    files.find(|(_, text)| heads.iter().any(|it| text.contains(it))).map(|(path, _)| path.to_owned())
}

fn built_in_files() -> impl Iterator<Item = (&'static str, &'static str)> {
    BUILT_IN.split("# ").filter_map(|it| it.split_once('\n'))
}

fn built_in_text(name: &str) -> Option<String> {
    let (_, text) = built_in_files().find(|(path, _)| *path == name)?;
    Some(format!("syntax = 'proto3'; package {}; {text}", name.rsplit_once('/')?.0.replace('/', ".")))
}

#[derive(Default)]
struct Linker {
    pool: DescriptorPool,
    limits: Limits,
    /// The files that an import of each file makes visible. The pool never sees a public import, because it misses
    /// chains of them and takes exponential time for diamonds.
    exports: HashMap<String, BTreeSet<String>>,
    proto3: HashSet<String>,
    repair: Option<Repair>,
}

impl Linker {
    fn link(&mut self, text: &str, dependencies: &[Dependency<'_>]) -> Result<Linked, Error> {
        for Dependency { name, text } in dependencies {
            require(*name != FILE_NAME, name, "is the name of the schema itself: rename the reference")?;
            // The JSON mapping relies on the definitions of the well-known types, so a reference cannot replace them.
            if well_known(name).is_none() && !self.exports.contains_key(*name) {
                let added = self.add_text(name, text);
                added.map_err(|error| Error::invalid(format!("in the reference {}: {error}", excerpt(name))))?;
            }
        }
        let source = self.add_text(FILE_NAME, text)?;
        let file = self.pool.get_file_by_name(FILE_NAME).expect("the file was just added");
        let (header, is_repaired) = (self.header_for_clients(&source), self.repair.is_some());
        let mut descriptor = [header.encode_to_vec(), Source::split(&file.encode_to_vec())?.body].concat();
        if is_repaired {
            descriptor = tree::map_strings(&descriptor, |it| declared_name(it).to_owned())?;
        }
        Ok(Linked { file, source, header, descriptor, proto3: std::mem::take(&mut self.proto3), is_repaired })
    }

    /// Clients cannot load a descriptor with a missing or repeated import.
    fn header_for_clients(&self, source: &Source) -> FileDescriptorProto {
        let mut seen = HashSet::from([FILE_NAME]);
        let kept =
            Vec::from_iter(imports(&source.header).filter(|it| self.exports.contains_key(it.0) && seen.insert(it.0)));
        let indexes = |modifier: &str| -> Vec<i32> {
            kept.iter().zip(0..).filter(|(it, _)| it.1 == Some(modifier)).map(|it| it.1).collect()
        };
        FileDescriptorProto {
            name: Some(FILE_NAME.to_owned()),
            dependency: kept.iter().map(|it| it.0.to_owned()).collect(),
            public_dependency: indexes("public"),
            weak_dependency: indexes("weak"),
            syntax: source.header.syntax.clone(),
            ..FileDescriptorProto::default()
        }
    }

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
        if let Some(mut repair) = self.repair.take() {
            let (visible, _) = self.import(name, &source)?;
            repair.file(name, &mut source, visible)?;
            self.repair = Some(repair);
        }
        self.add(name, &source)?;
        Ok(source)
    }

    /// Returns the files that are visible in a file, and those that it exports.
    fn import(&mut self, name: &str, source: &Source) -> Result<(BTreeSet<String>, BTreeSet<String>), Error> {
        at_most(name.len(), MAX_NAME_BYTES, "bytes in a name")?;
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::from([name.to_owned()]));
        for (import, modifier) in imports(&source.header) {
            if !self.exports.contains_key(import) {
                self.add_built_in(import)?;
            }
            // A file that only defines options is often not registered.
            let Some(files) = self.exports.get(import) else {
                self.limits.count_tokens(TOKENS_PER_MISSING_IMPORT)?;
                continue;
            };
            self.limits.count_tokens(files.iter().map(|it| it.len().div_ceil(32)).sum())?;
            visible.extend(files.iter().cloned());
            if modifier == Some("public") {
                exported.extend(files.iter().cloned());
            }
        }
        Ok((visible, exported))
    }

    fn add(&mut self, name: &str, source: &Source) -> Result<(), Error> {
        let (visible, exported) = self.import(name, source)?;
        let header = FileDescriptorProto {
            name: Some(name.to_owned()),
            dependency: visible.into_iter().collect(),
            syntax: source.header.syntax.clone().filter(|_| !source.links_as_proto2),
            ..FileDescriptorProto::default()
        };
        let descriptor = [&header.encode_to_vec()[..], &source.body].concat();
        if let Err(error) = self.pool.decode_file_descriptor_proto(&*descriptor) {
            let missing = source.header.dependency.iter().filter(|it| !self.exports.contains_key(*it));
            let missing = excerpt(&Vec::from_iter(missing.map(String::as_str)).join(", "));
            let cause = excerpt(&error.to_string());
            return Err(Error::invalid(if missing.is_empty() {
                cause
            } else {
                format!("{cause}, and the import {missing} is missing: add a reference with that name")
            }));
        }
        self.proto3.extend(source.is_proto3().then(|| name.to_owned()));
        self.exports.insert(name.to_owned(), exported);
        Ok(())
    }

    /// Ignores any other name.
    fn add_built_in(&mut self, name: &str) -> Result<(), Error> {
        let source = if let Some(file) = well_known(name) {
            Source::split(&file.encode_to_vec())?
        } else if let Some(text) = built_in_text(name) {
            Source::read(&text, &mut self.limits)?
        } else {
            return Ok(());
        };
        self.add(name, &source)
    }
}
