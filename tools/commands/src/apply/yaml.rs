//! YAML as a tree of bounded size, whose nodes know their file and line.
//!
//! Scalars stay text, so `no` and `1.10` are names. Errors about a node's shape do not repeat its value, which may be a password.
//! An ambiguous value is an error only when it is read, so a document of another kind may have one.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use jackdaw_security::encoding::{Decoded, Undecodable};
use libyaml_safer::{EventData, Parser, ScalarStyle};

use super::json;

const MAX_BYTES: usize = 32 << 20;
const MAX_DEPTH: usize = 100;
/// The most values in a file, with its aliases expanded.
const MAX_VALUES: usize = 2_000_000;
/// A scalar counts once more for each so many bytes.
const BYTES_PER_VALUE: usize = 32;
/// The longest string of Kafka's protocol.
const MAX_TEXT_BYTES: usize = i16::MAX as usize;

const UNSUPPORTED_TAG: &str = "unsupported YAML tag: quote a value that begins with `!`";

/// A line of a file.
#[derive(Clone, Debug)]
pub(super) struct Location {
    pub(super) file: Rc<str>,
    pub(super) line: usize,
}

impl Location {
    pub(super) fn message(&self, text: impl Display) -> String {
        format!("{self}: {text}")
    }
}

impl Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// A value. In a mapping, it has the line of its key.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) at: Location,
    value: Rc<Value>,
    depth: usize,
    /// Whether this is a scalar without quotes or a tag.
    is_plain: bool,
}

impl PartialEq for Node {
    fn eq(&self, other: &Node) -> bool {
        self.value == other.value
    }
}

#[derive(PartialEq)]
enum Value {
    /// The error that reading this value returns.
    Invalid(String),
    Null,
    Text(String),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

impl Node {
    fn value(&self) -> Result<&Value, String> {
        match &*self.value {
            Value::Invalid(message) => Err(message.clone()),
            value => Ok(value),
        }
    }

    pub(super) fn text(&self) -> Result<&str, String> {
        match self.value()? {
            Value::Text(text) if text.len() <= MAX_TEXT_BYTES => Ok(text),
            Value::Text(_) => Err(self.at.message(format!("the value is longer than {MAX_TEXT_BYTES} bytes"))),
            Value::Null => Err(self.at.message("the value is missing; write \"\" for an empty one")),
            _ => Err(self.at.message("expected a single value, not a list or a mapping")),
        }
    }

    /// The text, with an unquoted number or boolean as kubectl reads it: `86400000` for Helm's `8.64e+07`, `true` for `yes`.
    pub(super) fn typed_text(&self) -> Result<String, String> {
        let text = self.text()?;
        Ok(self.is_plain.then(|| canonical(text)).flatten().unwrap_or_else(|| text.to_owned()))
    }

    pub(super) fn list(&self) -> Result<&[Node], String> {
        match self.value()? {
            Value::List(items) => Ok(items),
            _ => Err(self.at.message("expected a list, such as [a, b]")),
        }
    }

    /// The items of a list, or else this value alone.
    pub(super) fn one_or_more(&self) -> &[Node] {
        if let Value::List(items) = &*self.value { items } else { std::slice::from_ref(self) }
    }

    pub(super) fn map(&self) -> Result<&BTreeMap<String, Node>, String> {
        match self.value()? {
            Value::Map(entries) => Ok(entries),
            _ => Err(self.at.message("expected a mapping, with lines such as `key: value`")),
        }
    }

    /// A field of a mapping. As in Kubernetes, a null field is missing.
    pub(super) fn get(&self, name: &str) -> Result<Option<&Node>, String> {
        Ok(self.map()?.get(name).filter(|node| !matches!(*node.value, Value::Null)))
    }

    /// A field of a field, and so on.
    pub(super) fn find(&self, path: &[&str]) -> Result<Option<&Node>, String> {
        path.iter().try_fold(Some(self), |node, name| node.map_or(Ok(None), |node| node.get(name)))
    }

    pub(super) fn required(&self, name: &str) -> Result<&Node, String> {
        self.get(name)?.ok_or_else(|| self.at.message(format!("the field `{name}` is missing")))
    }

    /// This mapping, if it has no other fields than these.
    pub(super) fn only(&self, names: &[&str]) -> Result<&Node, String> {
        match self.map()?.iter().find(|(key, _)| !names.contains(&key.as_str())) {
            Some((key, node)) => {
                Err(node.at.message(format!("unsupported field `{key}`: expected {}", names.join(", "))))
            }
            None => Ok(self),
        }
    }

    /// The meaning of this word, in any case.
    pub(super) fn one_of<T: Copy>(&self, words: &[(&str, T)]) -> Result<T, String> {
        let text = self.text()?;
        words.iter().find(|(word, _)| word.eq_ignore_ascii_case(text)).map(|(_, meaning)| *meaning).ok_or_else(|| {
            let words = Vec::from_iter(words.iter().map(|(word, _)| *word));
            self.at.message(format!("unsupported value `{text}`: expected {}", words.join(", ")))
        })
    }
}

/// A boolean of YAML 1.1, or a whole number that is not in decimal digits alone.
fn canonical(text: &str) -> Option<String> {
    match text.to_ascii_lowercase().as_str() {
        "y" | "yes" | "on" => return Some("true".to_owned()),
        "n" | "no" | "off" => return Some("false".to_owned()),
        _ => {}
    }
    let digits = text.replace('_', "");
    let integer = digits.parse::<i64>().ok().or_else(|| match digits.strip_prefix("0x") {
        Some(hex) => i64::from_str_radix(hex, 16).ok(),
        // Helm rounds the largest integer up to 2^63, which the cast undoes.
        None => {
            digits.parse::<f64>().ok().filter(|it| it.fract() == 0.0 && it.abs() <= i64::MAX as f64).map(|it| it as i64)
        }
    });
    integer.filter(|_| !text.starts_with('_')).map(|it| it.to_string())
}

/// A list or a mapping whose end has not been read.
struct Open {
    at: Location,
    anchor: Option<String>,
    values_before: usize,
    invalid: Option<Value>,
    children: Vec<Node>,
}

/// The documents of a file that are not empty.
pub(super) fn parse(file: &str, decoded: &Decoded) -> Result<Vec<Node>, String> {
    if decoded.text.len() > MAX_BYTES {
        return Err(format!("{file} is larger than {} MiB: split it into several files", MAX_BYTES >> 20));
    }
    // Each of several concatenated files may have a byte order mark.
    let (file, text) = (Rc::<str>::from(file), decoded.text.replace("\n\u{feff}", "\n"));
    let (is_json, text) = json::as_yaml_list(&text).map_or((false, text), |list| (true, list));
    // kubectl ends the last line too.
    let text = if text.ends_with('\n') { text } else { text + "\n" };
    let location = |index: u64| Location { file: Rc::clone(&file), line: index as usize + 1 };
    let (mut documents, mut open, mut values) = (Vec::new(), Vec::<Open>::new(), 0);
    let mut anchors = HashMap::<String, (Node, usize)>::new();
    let (mut parser, mut line) = (Parser::new(), 0);
    parser.set_input(text.as_bytes());
    loop {
        // The library panics at a comma directly after a tag, as in `[!a, b]`.
        let event = catch_unwind(AssertUnwindSafe(|| parser.parse()))
            .map_err(|_| location(line).message(UNSUPPORTED_TAG))?
            .map_err(|error| {
                let at = location(error.problem_mark().map_or(line, |mark| mark.line));
                at.message(format!("invalid YAML: {}", error.problem()))
            })?;
        line = event.start_mark.line;
        let at = location(line);
        let (node, anchor, values_before) = match event.data {
            EventData::StreamEnd => break,
            EventData::SequenceStart { anchor, tag, .. } | EventData::MappingStart { anchor, tag, .. } => {
                check_depth(open.len() + 1, &at)?;
                let invalid = unsupported(tag.as_deref(), &at);
                open.push(Open { at, anchor, values_before: values, invalid, children: Vec::new() });
                values += 1;
                continue;
            }
            EventData::SequenceEnd | EventData::MappingEnd => {
                let Some(Open { at, anchor, values_before, invalid, children }) = open.pop() else { continue };
                let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or(0);
                let value = match invalid {
                    Some(invalid) => invalid,
                    None if event.data == EventData::MappingEnd => mapping(&children).unwrap_or_else(Value::Invalid),
                    None => Value::List(children),
                };
                (Node { at, value: Rc::new(value), depth, is_plain: false }, anchor, values_before)
            }
            EventData::Scalar { value: text, style, anchor, tag, .. } => {
                if !decoded.is_intact(&text) {
                    return Err(format!("cannot read {file}: {}", Undecodable { line: at.line }));
                }
                let count = 1 + text.len() / BYTES_PER_VALUE;
                values += count;
                let is_plain = style == ScalarStyle::Plain && tag.is_none();
                let value = match &*text {
                    "" | "~" | "null" | "Null" | "NULL" if is_plain => Value::Null,
                    _ => unsupported(tag.as_deref(), &at).unwrap_or(Value::Text(text)),
                };
                (Node { at, value: Rc::new(value), depth: 0, is_plain }, anchor, values - count)
            }
            EventData::Alias { anchor } => {
                let unknown = || at.message("the alias refers to itself, or to no anchor before it");
                let (node, count) = anchors.get(&anchor).ok_or_else(unknown)?;
                check_depth(open.len() + node.depth, &at)?;
                values += count;
                (Node { at, ..node.clone() }, None, values - count)
            }
            _ => continue,
        };
        if values > MAX_VALUES {
            return Err(node
                .at
                .message(format!("the file has over {MAX_VALUES} values with its aliases expanded: split it")));
        }
        if let Some(anchor) = anchor {
            anchors.insert(anchor, (node.clone(), values - values_before));
        }
        open.last_mut().map_or(&mut documents, |parent| &mut parent.children).push(node);
    }
    if is_json {
        documents = documents.iter().flat_map(Node::one_or_more).cloned().collect();
    }
    documents.retain(|node| !matches!(*node.value, Value::Null));
    Ok(documents)
}

fn unsupported(tag: Option<&str>, at: &Location) -> Option<Value> {
    tag.filter(|tag| matches!(tag.strip_prefix("tag:yaml.org,2002:"), None | Some("binary" | "null")))
        .map(|_| Value::Invalid(at.message(UNSUPPORTED_TAG)))
}

fn check_depth(depth: usize, at: &Location) -> Result<(), String> {
    if depth > MAX_DEPTH {
        Err(at.message(format!("the values are nested deeper than {MAX_DEPTH} levels")))
    } else {
        Ok(())
    }
}

/// Pairs keys with values, and resolves the merge key `<<`.
///
/// kubectl takes the last of a key's different values. That would hide a missing `---` or `-`, and so drop a topic or an ACL.
fn mapping(children: &[Node]) -> Result<Value, String> {
    let mut entries = BTreeMap::<String, Node>::new();
    for [key, value] in children.as_chunks().0 {
        let name = key.text()?;
        let first = entries.entry(name.to_owned()).or_insert_with(|| Node { at: key.at.clone(), ..value.clone() });
        if !Rc::ptr_eq(&first.value, &value.value) && *first != *value {
            let line = first.at.line;
            let message = format!("`{name}` is also on line {line}: remove one, or put `---` between documents");
            first.value = Rc::new(Value::Invalid(key.at.message(message)));
        }
    }
    for merged in entries.remove("<<").iter().flat_map(Node::one_or_more) {
        for (name, value) in merged.map()? {
            entries.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
    Ok(Value::Map(entries))
}
