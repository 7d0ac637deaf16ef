//! YAML as a tree of bounded size, whose nodes know their file and line.
//!
//! Scalars stay text, so `no` and `1.10` are names. Errors about a node's shape do not repeat its value, which may be a password.

use std::collections::{BTreeMap, HashMap};
use std::fmt::{self, Display};
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle};

const MAX_BYTES: usize = 32 << 20;
const MAX_DEPTH: usize = 32;
/// The most values in a file, with its aliases expanded.
const MAX_VALUES: usize = 2_000_000;
/// A scalar counts once more for each so many bytes.
const BYTES_PER_VALUE: usize = 32;
/// The longest string of Kafka's protocol.
const MAX_TEXT_BYTES: usize = i16::MAX as usize;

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
}

enum Value {
    Null,
    Text(String),
    List(Vec<Node>),
    Map(BTreeMap<String, Node>),
}

impl Node {
    pub(super) fn text(&self) -> Result<&str, String> {
        match &*self.value {
            Value::Text(text) if text.len() <= MAX_TEXT_BYTES => Ok(text),
            Value::Text(_) => Err(self.at.message(format!("the value is longer than {MAX_TEXT_BYTES} bytes"))),
            Value::Null => Err(self.at.message("the value is missing; write \"\" for an empty one")),
            _ => Err(self.at.message("expected a single value, not a list or a mapping")),
        }
    }

    pub(super) fn list(&self) -> Result<&[Node], String> {
        match &*self.value {
            Value::List(items) => Ok(items),
            _ => Err(self.at.message("expected a list, such as [a, b]")),
        }
    }

    /// The items of a list, or else this value alone.
    pub(super) fn one_or_more(&self) -> &[Node] {
        if let Value::List(items) = &*self.value { items } else { std::slice::from_ref(self) }
    }

    pub(super) fn map(&self) -> Result<&BTreeMap<String, Node>, String> {
        match &*self.value {
            Value::Map(entries) => Ok(entries),
            _ => Err(self.at.message("expected a mapping, with lines such as `key: value`")),
        }
    }

    /// A field of a mapping. As in Kubernetes, a null field is missing.
    pub(super) fn get(&self, name: &str) -> Result<Option<&Node>, String> {
        Ok(self.map()?.get(name).filter(|node| !matches!(*node.value, Value::Null)))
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

/// A list or a mapping whose end has not been read.
struct Open {
    at: Location,
    anchor: usize,
    values_before: usize,
    children: Vec<Node>,
}

/// The documents of a file that are not empty.
pub(super) fn parse(file: &str, text: &str) -> Result<Vec<Node>, String> {
    if text.len() > MAX_BYTES {
        return Err(format!("{file} is larger than {} MiB: split it into several files", MAX_BYTES >> 20));
    }
    // Each of several concatenated files may have a byte order mark.
    let (file, text) = (Rc::<str>::from(file), text.replace("\n\u{feff}", "\n"));
    let location = |line| Location { file: Rc::clone(&file), line };
    let (mut documents, mut open, mut values) = (Vec::new(), Vec::<Open>::new(), 0);
    let mut anchors = HashMap::<usize, (Node, usize)>::new();
    for event in Parser::new_from_str(&text) {
        let (event, span) =
            event.map_err(|it| location(it.marker().line()).message(format!("invalid YAML: {}", it.info())))?;
        let at = location(span.start.line());
        let (node, anchor, values_before) = match event {
            Event::Scalar(.., Some(tag)) | Event::SequenceStart(_, Some(tag)) | Event::MappingStart(_, Some(tag))
                if !tag.is_yaml_core_schema() || matches!(tag.suffix.as_str(), "binary" | "null") =>
            {
                return Err(at.message("unsupported YAML tag: quote a value that begins with `!`"));
            }
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                check_depth(open.len() + 1, &at)?;
                open.push(Open { at, anchor, values_before: values, children: Vec::new() });
                values += 1;
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(Open { at, anchor, values_before, children }) = open.pop() else { continue };
                let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or(0);
                let value = if event == Event::MappingEnd { mapping(&children)? } else { Value::List(children) };
                (Node { at, value: Rc::new(value), depth }, anchor, values_before)
            }
            Event::Scalar(text, style, anchor, tag) => {
                let count = 1 + text.len() / BYTES_PER_VALUE;
                values += count;
                let is_null = style == ScalarStyle::Plain
                    && tag.is_none()
                    && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
                let value = if is_null { Value::Null } else { Value::Text(text.into_owned()) };
                (Node { at, value: Rc::new(value), depth: 0 }, anchor, values - count)
            }
            Event::Alias(anchor) => {
                let (node, count) = anchors.get(&anchor).ok_or_else(|| at.message("the alias refers to itself"))?;
                check_depth(open.len() + node.depth, &at)?;
                values += count;
                (Node { at, ..node.clone() }, anchor, values - count)
            }
            _ => continue,
        };
        if values > MAX_VALUES {
            return Err(node
                .at
                .message(format!("the file has over {MAX_VALUES} values with its aliases expanded: split it")));
        }
        // The parser numbers anchors from 1.
        if anchor > 0 {
            anchors.insert(anchor, (node.clone(), values - values_before));
        }
        open.last_mut().map_or(&mut documents, |parent| &mut parent.children).push(node);
    }
    documents.retain(|node| !matches!(*node.value, Value::Null));
    Ok(documents)
}

fn check_depth(depth: usize, at: &Location) -> Result<(), String> {
    if depth > MAX_DEPTH {
        Err(at.message(format!("the values are nested deeper than {MAX_DEPTH} levels")))
    } else {
        Ok(())
    }
}

/// Pairs keys with values, and resolves the merge key `<<`.
fn mapping(children: &[Node]) -> Result<Value, String> {
    let mut entries = BTreeMap::new();
    for [key, value] in children.as_chunks().0 {
        let name = key.text()?;
        if let Some(first) = entries.insert(name.to_owned(), Node { at: key.at.clone(), ..value.clone() }) {
            let line = first.at.line;
            return Err(key
                .at
                .message(format!("`{name}` is also on line {line}: remove one, or put `---` between documents")));
        }
    }
    for merged in entries.remove("<<").iter().flat_map(Node::one_or_more) {
        for (name, value) in merged.map()? {
            entries.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }
    Ok(Value::Map(entries))
}
