//! A schema in a local file: its type, and the files that it imports.

use std::collections::HashSet;
use std::fmt::Display;
use std::path::{Component, Path, PathBuf};

use jackdaw_client::registry::{Codec, Encoder, Resolved};
use jackdaw_schemas::{Format, MAX_REFERENCES, MAX_RESOLVED_BYTES, Schema, protobuf_imports};
use jackdaw_security::encoding::Undecodable;
use serde_json::Value;

use crate::input_file;
use crate::output::CliError;

pub struct SchemaFile {
    path: PathBuf,
    pub format: Format,
    pub text: String,
}

impl SchemaFile {
    /// Without a `format`, the extension or else the content determines it.
    pub fn read(path: &Path, format: Option<Format>) -> Result<SchemaFile, CliError> {
        let decoded = input_file::read_with_comments(path)?;
        let text = decoded.text.replace("\r\n", "\n").replace('\r', "\n");
        if !decoded.is_intact(&text)
            && let Some(index) = without_comments(&text).lines().position(|line| !decoded.is_intact(line))
        {
            return Err(input_file::unreadable(path, Undecodable { line: index + 1 }));
        }
        let file = SchemaFile { path: path.to_owned(), format: format.unwrap_or_else(|| detect(path, &text)), text };
        match file.text.trim().len() {
            0 => Err(CliError::Failed(format!("{} is empty, but must contain a schema", path.display()))),
            size if size > MAX_RESOLVED_BYTES => Err(file.error(format!("{size} bytes are too many for a schema"))),
            _ => Ok(file),
        }
    }

    pub fn parse(&self) -> Result<Schema, CliError> {
        self.resolve()?.parse().map_err(|error| self.error(error))
    }

    /// The codec for payloads without a schema id.
    pub fn codec(&self, message: Option<&str>) -> Result<Codec, CliError> {
        Codec::new(&self.resolve()?, message).map_err(|error| self.error(error))
    }

    /// The encoder for payloads without a schema id.
    pub fn encoder(&self, message: Option<&str>) -> Result<Encoder, CliError> {
        Encoder::new(&self.resolve()?, None, message).map_err(|error| self.error(error))
    }

    /// Reads the imports of a Protobuf file.
    pub fn resolve(&self) -> Result<Resolved, CliError> {
        let mut dependencies = Vec::new();
        if self.format == Format::Protobuf {
            self.add_imports(&mut HashSet::new(), &mut dependencies)?;
        }
        Ok(Resolved { format: self.format, text: self.text.clone(), dependencies })
    }

    fn add_imports(&self, seen: &mut HashSet<String>, out: &mut Vec<(String, String)>) -> Result<(), CliError> {
        for name in protobuf_imports(&self.text).map_err(|error| self.error(error))? {
            if !seen.insert(name.clone()) {
                continue;
            }
            if seen.len() > MAX_REFERENCES {
                return Err(self.error(format!("more than {MAX_REFERENCES} files are imported")));
            }
            let missing = || self.error(format!("the import {name:?} is not in this file's directory or one above it"));
            let import = SchemaFile::read(&self.find(Path::new(&name)).ok_or_else(missing)?, Some(Format::Protobuf))?;
            import.add_imports(seen, out)?;
            out.push((name, import.text));
        }
        Ok(())
    }

    /// An import is relative to the root of a source tree, which can be any directory above this file.
    fn find(&self, import: &Path) -> Option<PathBuf> {
        let is_plain = import.components().all(|part| matches!(part, Component::Normal(_)));
        let path = std::path::absolute(&self.path).ok().filter(|_| is_plain && extension(import) == "proto")?;
        path.ancestors().skip(1).map(|root| root.join(import)).find(|candidate| candidate.is_file())
    }

    fn error(&self, reason: impl Display) -> CliError {
        CliError::Failed(format!("{} (read as {}): {reason}", self.path.display(), self.format))
    }
}

fn extension(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}

fn skip_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let delimiters = [("//", "\n"), ("#", "\n"), ("/*", "*/")];
        match delimiters.into_iter().find_map(|(start, end)| text.strip_prefix(start)?.split_once(end)) {
            Some((_, rest)) => text = rest,
            None => return text,
        }
    }
}

fn detect(path: &Path, text: &str) -> Format {
    let text = skip_comments(text);
    match (extension(path).as_str(), serde_json::from_str::<Value>(text)) {
        ("avsc", _) => Format::Avro,
        ("proto", _) => Format::Protobuf,
        (_, Ok(Value::String(_) | Value::Array(_))) => Format::Avro,
        (extension, Ok(schema)) => match schema["type"].as_str() {
            _ if schema.get("$schema").is_some() => Format::Json,
            // Both formats have these types.
            Some("string" | "boolean" | "null" | "array") if extension == "json" => Format::Json,
            None | Some("object" | "integer" | "number") => Format::Json,
            Some(_) => Format::Avro,
        },
        // Avro allows comments anywhere.
        (_, Err(_)) if Schema::parse(Format::Avro, text, &[]).is_ok() => Format::Avro,
        (_, Err(_)) if text.starts_with(['{', '[', '"']) => Format::Json,
        (_, Err(_)) => Format::Protobuf,
    }
}

/// Removes the comments of Avro and Protobuf, except for their line breaks.
fn without_comments(text: &str) -> String {
    let (mut kept, mut rest, mut quote) = (String::new(), text, None);
    while let Some(first) = rest.chars().next() {
        let length = match (quote, rest.get(..2)) {
            (None, Some("//")) => {
                rest = &rest[rest.find('\n').unwrap_or(rest.len())..];
                continue;
            }
            (None, Some("/*")) => {
                let (comment, after) = rest[2..].split_once("*/").unwrap_or((rest, ""));
                kept.extend(comment.matches('\n'));
                rest = after;
                continue;
            }
            (Some(_), Some(pair)) if first == '\\' => pair.len(),
            _ => first.len_utf8(),
        };
        if quote == Some(first) {
            quote = None;
        } else if quote.is_none() && matches!(first, '"' | '\'') {
            quote = Some(first);
        }
        kept.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    kept
}
