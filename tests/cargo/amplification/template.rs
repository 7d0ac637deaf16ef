//! A request's shape with a scenario's values, from which each case is generated.

use std::collections::HashMap;
use std::fmt;

use jackdaw_broker::api::{self, Row};
use jackdaw_protocol::guard::shape::{Field, Holds, Scalar};
use serde_json::Value as Json;

use crate::scenario::{self, COMMON, Fields, Padding, Request, Scenario};
use crate::shapes::{self, Shape};
use crate::wire::{self, Format, Value};

/// A broker may connect to the value of a string with such a name, so its default is the test's own listener.
const ADDRESS_NAMES: [&str; 6] = ["host", "servers", "address", "endpoint", "url", "uri"];

/// How a plain request is inflated.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Case {
    pub(crate) long: Vec<(Text, Padding)>,
    pub(crate) many: Option<Many>,
}

/// A string or bytes field.
#[derive(Clone, PartialEq)]
pub(crate) struct Text {
    pub(crate) path: String,
    pub(crate) pattern: String,
}

#[derive(Clone, PartialEq)]
pub(crate) struct Many {
    pub(crate) path: String,
    pub(crate) count: usize,
    pub(crate) is_distinct: bool,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let many = self.many.iter().map(|Many { path, count, is_distinct }| {
            format!("{count} {} {path}", if *is_distinct { "distinct" } else { "repeated" })
        });
        let long = self.long.iter().map(|(text, Padding(length, _))| format!("{} of {length}", text.path));
        write!(f, "[{}]", many.chain(long).collect::<Vec<_>>().join(", "))
    }
}

/// Whether `path` is `outer` or a part of it.
pub(crate) fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

pub(crate) struct Template {
    pub(crate) row: &'static Row,
    pub(crate) version: i16,
    pub(crate) request: Request,
    /// Only the arrays of the tested request are inflated.
    pub(crate) is_tested: bool,
    format: Format,
    client_id: Node,
    body: Vec<Node>,
}

struct Node {
    path: String,
    field: Field,
    is_nullable: bool,
    /// `Some` if the plain request omits the content: whether it is null rather than empty.
    omitted_as_null: Option<bool>,
    content: Content,
}

enum Content {
    Number(Scalar, Json),
    Text(String),
    Struct(Vec<Node>),
    /// The last entry is the model of further ones.
    Array {
        entries: Vec<Node>,
        count: usize,
    },
    Embedded(Format, Vec<Node>),
}

impl Template {
    pub(crate) fn named(name: &str) -> Template {
        Template::new(scenario::request(name), false)
    }

    /// All requests of one case.
    pub(crate) fn sequence(row: &Row, version: i16, scenario: &Scenario) -> Vec<Template> {
        let mut tested = scenario::request(scenario.like.as_deref().unwrap_or(row.name));
        (tested.api, tested.version, tested.until) = (row.name.to_owned(), Some(version), None);
        tested.fields.extend(scenario.fields.clone());
        let named = |name: &String| Template::named(name);
        let (given, then) = (scenario.given.iter().map(named), scenario.then.iter().map(named));
        given.chain([Template::new(tested, true)]).chain(then).collect()
    }

    fn new(request: Request, is_tested: bool) -> Template {
        let row = shapes::row_named(&request.api);
        let version = request.version.unwrap_or(row.max);
        let shape = Shape::of_request(row, version);
        let resolver = Resolver { version, scopes: vec![&COMMON.fields, &request.fields] };
        let client_id = resolver.fields("", &[shapes::field(-1, "client_id", Holds::String)]).remove(0);
        let body = resolver.fields("", shape.fields);
        Template { row, version, request, is_tested, format: shape.format, client_id, body }
    }

    fn nodes(&self) -> Vec<&Node> {
        let (mut nodes, mut next) = (Vec::from_iter(self.body.iter().chain([&self.client_id])), 0);
        while let Some(&node) = nodes.get(next) {
            if let Content::Struct(parts) | Content::Embedded(_, parts) | Content::Array { entries: parts, .. } =
                &node.content
            {
                nodes.extend(parts);
            }
            next += 1;
        }
        nodes
    }

    /// The texts that can become long.
    pub(crate) fn texts(&self) -> Vec<Text> {
        let text = |node: &Node| match &node.content {
            Content::Text(pattern) if !pattern.starts_with(['$', '=']) => {
                Some(Text { path: node.path.clone(), pattern: pattern.clone() })
            }
            _ => None,
        };
        self.nodes().into_iter().filter_map(text).collect()
    }

    /// The paths of the arrays.
    pub(crate) fn arrays(&self) -> Vec<String> {
        let arrays = self.nodes().into_iter().filter(|node| matches!(node.content, Content::Array { .. }));
        arrays.map(|node| node.path.clone()).collect()
    }

    /// The request with its header.
    pub(crate) fn encode(&self, generator: &mut Generator) -> Vec<u8> {
        let is_flexible = api::is_flexible(self.row.key, self.version).unwrap();
        let mut frame = wire::header(self.row.key, self.version, is_flexible, &generator.value(&self.client_id, 0));
        let mut body = generator.fields(&self.body, 0);
        body.extend(self.request.tags.iter().map(|(tag, text)| (*tag, Value::Fixed(text.clone().into_bytes()))));
        frame.append(&mut self.format.encode(&Value::Struct(body)));
        frame
    }
}

/// Finds the value of each field of a shape.
struct Resolver<'a> {
    version: i16,
    /// A later one overrides an earlier one.
    scopes: Vec<&'a Fields>,
}

impl<'a> Resolver<'a> {
    fn fields(&self, parent: &str, fields: &[Field]) -> Vec<Node> {
        let resolve = |field: &Field| {
            let path = if parent.is_empty() { field.name.to_owned() } else { format!("{parent}.{}", field.name) };
            self.node(&path, *field, self.find(&path))
        };
        fields.iter().filter(|field| field.is_in(self.version)).map(resolve).collect()
    }

    fn find(&self, path: &str) -> Option<&'a Json> {
        let ends = || std::iter::successors(Some(path), |end| end.split_once('.').map(|(_, rest)| rest));
        self.scopes.iter().rev().copied().find_map(|scope| ends().find_map(|end| scope.get(end)))
    }

    fn node(&self, path: &str, field: Field, given: Option<&'a Json>) -> Node {
        let content = match (field.holds, given) {
            (Holds::Scalar(scalar), _) => Content::Number(scalar, given.cloned().unwrap_or(Json::from(0))),
            (Holds::Bytes, Some(Json::Object(given))) => {
                let Shape { format, fields, version } = Shape::embedded(given["embed"].as_str().unwrap());
                Content::Embedded(format, Resolver { version, scopes: self.scopes.clone() }.fields(path, fields))
            }
            (Holds::String | Holds::Bytes, Some(Json::String(text))) => Content::Text(text.clone()),
            (Holds::String, _) if ADDRESS_NAMES.iter().any(|name| field.name.contains(name)) => {
                Content::Text(if field.name.contains("host") { "$host" } else { "$address" }.to_owned())
            }
            (Holds::String | Holds::Bytes, _) => Content::Text(format!("{}%", field.name)),
            (Holds::Object(fields), _) => {
                let scopes = self.scopes.iter().copied().chain(given.and_then(Json::as_object)).collect();
                Content::Struct(Resolver { version: self.version, scopes }.fields(path, fields))
            }
            _ => self.array(path, field, given),
        };
        let is_nullable = field.is_nullable(self.version);
        let omitted_as_null = match given {
            Some(Json::Null) => Some(is_nullable),
            Some(Json::Array(entries)) if entries.is_empty() => Some(false),
            _ => None,
        };
        Node { path: path.to_owned(), field, is_nullable, omitted_as_null, content }
    }

    fn array(&self, path: &str, array: Field, given: Option<&'a Json>) -> Content {
        let entry = shapes::field(-1, array.name, wire::entry_of(array.holds));
        let listed = given.and_then(Json::as_array).into_iter().flatten();
        let mut entries: Vec<Node> = listed.map(|given| self.node(path, entry, Some(given))).collect();
        if entries.is_empty() {
            entries.push(self.node(path, entry, None));
            if let Content::Number(_, value) = &mut entries[0].content {
                *value = Json::from("%");
            }
        }
        let count = given.and_then(Json::as_u64).map_or(entries.len(), |count| count as usize);
        Content::Array { entries, count }
    }
}

/// Generates the values of one request.
pub(crate) struct Generator<'a> {
    pub(crate) long: &'a [(Text, Padding)],
    pub(crate) many: Option<&'a Many>,
    /// The values of `$NAME`, as they are on the wire.
    pub(crate) variables: &'a HashMap<String, Vec<u8>>,
    pub(crate) case_number: usize,
    pub(crate) member: usize,
    /// Counts the entries of all arrays.
    pub(crate) entries: usize,
}

impl Generator<'_> {
    fn fields(&mut self, nodes: &[Node], index: usize) -> Vec<(i32, Value)> {
        nodes.iter().map(|node| (node.field.tag, self.value(node, index))).collect()
    }

    /// `index` is the value of `%`.
    fn value(&mut self, node: &Node, index: usize) -> Value {
        let text = if matches!(node.field.holds, Holds::Bytes) { Value::Bytes } else { Value::String };
        match (&node.content, node.omitted_as_null.filter(|_| !self.inflates(node))) {
            (Content::Number(scalar, value), _) => Value::Fixed(self.number(*scalar, value, index)),
            (Content::Text(_), Some(is_null)) => text((!is_null).then(Vec::new)),
            (Content::Text(pattern), None) => text(Some(self.text(pattern, index))),
            (Content::Embedded(format, nodes), _) => {
                text(Some(format.encode(&Value::Struct(self.fields(nodes, index)))))
            }
            (Content::Struct(_), Some(true)) => Value::NullableStruct(None),
            (Content::Struct(nodes), _) => {
                let value = Value::Struct(self.fields(nodes, index));
                if node.is_nullable { Value::NullableStruct(Some(Box::new(value))) } else { value }
            }
            (Content::Array { .. }, Some(is_null)) => Value::Array((!is_null).then(Vec::new)),
            (Content::Array { entries, count }, None) => {
                let many = self.many.filter(|many| many.path == node.path);
                let (count, is_distinct) = many.map_or((*count, true), |many| (many.count, many.is_distinct));
                self.entries += count;
                let entry = |position: usize| {
                    let index = if is_distinct { index + position } else { index };
                    self.value(&entries[position.min(entries.len() - 1)], index)
                };
                Value::Array(Some((0..count).map(entry).collect()))
            }
        }
    }

    fn inflates(&self, node: &Node) -> bool {
        let long = self.long.iter().map(|(text, _)| &text.path);
        long.chain(self.many.map(|many| &many.path)).any(|path| is_within(path, &node.path))
    }

    fn number(&self, scalar: Scalar, value: &Json, index: usize) -> Vec<u8> {
        let number = match value {
            Json::String(text) => {
                let (base, offset) = text.strip_suffix('%').map_or((text.as_str(), 0), |base| (base, index));
                let base = match base {
                    "" => 0,
                    // The distinct entries of two cases must not overlap.
                    "#" => self.case_number as i128 * 10_000,
                    _ => self.variable(base).iter().fold(0, |number, byte| (number << 8) | i128::from(*byte)),
                };
                base.wrapping_add(offset as i128)
            }
            Json::Bool(value) => i128::from(*value),
            _ if scalar == Scalar::Float64 => i128::from(value.as_f64().unwrap().to_bits()),
            _ => i128::from(value.as_i64().unwrap_or_else(|| panic!("{value} is not a number"))),
        };
        number.to_be_bytes()[16 - scalar.width()..].to_vec()
    }

    pub(crate) fn text(&self, pattern: &str, index: usize) -> Vec<u8> {
        if pattern.starts_with('$') {
            return self.variable(pattern).to_vec();
        }
        let mut text = Vec::with_capacity(pattern.len() + 8);
        for byte in pattern.trim_start_matches('=').as_bytes() {
            match byte {
                b'#' => text.extend_from_slice(self.case_number.to_string().as_bytes()),
                b'@' => text.extend_from_slice(self.member.to_string().as_bytes()),
                b'%' if index == 0 => {}
                b'%' => text.extend_from_slice(index.to_string().as_bytes()),
                _ => text.push(*byte),
            }
        }
        // In an array of many entries, only the first is long.
        if let Some((_, Padding(length, filler))) = self.long.iter().find(|(it, _)| index == 0 && it.pattern == pattern)
        {
            text.append(&mut vec![*filler as u8; length.saturating_sub(text.len())]);
        }
        text
    }

    fn variable(&self, name: &str) -> &[u8] {
        self.variables.get(name).unwrap_or_else(|| panic!("{name} has no value"))
    }
}
