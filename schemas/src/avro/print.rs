//! The text of a schema, with the keys in the order of Java's `Schema.toString`.

use super::syntax::{Json, Members, sorted};
use super::{Attributes, Field, Kind, MAX_DEPTH, Schema, Type, TypeId, split_name};

/// Java's code generator adds this property to strings and maps. It only selects a Java class.
const JAVA_STRING: &str = "avro.java.string";

#[derive(Clone, Copy, PartialEq)]
enum Style {
    Original,
    /// With properties, aliases and the keys of defaults sorted.
    Normalized,
    /// Normalized, without docs and [`JAVA_STRING`].
    Lookup,
}

impl Schema {
    pub(crate) fn canonical(&self) -> String {
        self.print(Style::Original, self.first_own)
    }

    pub(crate) fn resolved(&self) -> String {
        self.print(Style::Original, 0)
    }

    pub(crate) fn normalized(&self) -> String {
        self.print(Style::Normalized, self.first_own)
    }

    pub(crate) fn registration_key(&self) -> String {
        self.print(Style::Normalized, 0)
    }

    pub(crate) fn lookup_key(&self) -> String {
        self.print(Style::Lookup, 0)
    }

    /// Named types before `first_defined` appear only by name.
    fn print(&self, style: Style, first_defined: TypeId) -> String {
        let is_known = (0..self.types.len()).map(|id| id < first_defined).collect();
        Printer { types: &self.types, style, is_known }.any(self.root, "", 0).to_string()
    }
}

struct Printer<'a> {
    types: &'a [Type],
    style: Style,
    is_known: Vec<bool>,
}

impl Printer<'_> {
    /// `depth` counts levels of JSON. A definition beyond the limit could not be parsed, so the name replaces it.
    fn any(&mut self, id: TypeId, namespace: &str, depth: usize) -> Json {
        let ty = &self.types[id];
        if ty.is_named() {
            let by_name = depth > MAX_DEPTH || std::mem::replace(&mut self.is_known[id], true);
            return if by_name { relative(&ty.name, namespace).into() } else { self.definition(ty, namespace, depth) };
        }
        let mut out = vec![member("type", ty.kind.keyword())];
        match &ty.kind {
            Kind::Union(branches) => {
                return Json::Array(branches.iter().map(|it| self.any(*it, namespace, depth + 1)).collect());
            }
            Kind::Array(items) => out.push(member("items", self.any(*items, namespace, depth + 1))),
            Kind::Map(values) => out.push(member("values", self.any(*values, namespace, depth + 1))),
            _ => {}
        }
        out.extend(self.properties(&ty.attributes));
        if out.len() == 1 { ty.kind.keyword().into() } else { Json::Object(out) }
    }

    fn definition(&mut self, ty: &Type, enclosing: &str, depth: usize) -> Json {
        let (namespace, name) = split_name(&ty.name);
        let keyword = if matches!(ty.kind, Kind::Record { is_error: true, .. }) { "error" } else { ty.kind.keyword() };
        let mut out = vec![member("type", keyword), member("name", name)];
        out.extend((namespace != enclosing).then(|| member("namespace", namespace)));
        out.extend(self.doc(&ty.attributes));
        match &ty.kind {
            Kind::Record { fields, .. } => {
                let fields = fields.iter().map(|it| self.field(it, namespace, depth + 2)).collect();
                out.push(member("fields", Json::Array(fields)));
            }
            Kind::Enum { symbols, default } => {
                out.push(member("symbols", Json::Array(symbols.iter().cloned().map(Json::String).collect())));
                out.extend(default.as_deref().map(|it| member("default", it)));
            }
            Kind::Fixed(size) => out.push(member("size", Json::Number(size.to_string()))),
            _ => {}
        }
        out.extend(self.properties(&ty.attributes));
        out.extend(self.aliases(&ty.attributes, namespace));
        Json::Object(out)
    }

    fn field(&mut self, field: &Field, namespace: &str, depth: usize) -> Json {
        let mut out =
            vec![member("name", field.name.as_str()), member("type", self.any(field.ty, namespace, depth + 1))];
        out.extend(self.doc(&field.attributes));
        if let Some(default) = &field.default {
            out.push(member("default", self.default(default, &self.types[field.ty].kind)));
        }
        out.extend(field.order.map(|it| member("order", it)));
        out.extend(self.aliases(&field.attributes, ""));
        out.extend(self.properties(&field.attributes));
        Json::Object(out)
    }

    fn default(&self, value: &Json, kind: &Kind) -> Json {
        match (value, kind) {
            _ if self.style == Style::Original => value.clone(),
            // JavaScript and Go clients rewrite 1.0 as 1.
            (Json::Number(digits), Kind::Float | Kind::Double) => digits.parse().map_or(value.clone(), Json::double),
            _ => value.sorted(),
        }
    }

    fn doc(&self, attributes: &Attributes) -> Option<(String, Json)> {
        attributes.doc.as_deref().filter(|_| self.style != Style::Lookup).map(|it| member("doc", it))
    }

    fn aliases(&self, attributes: &Attributes, namespace: &str) -> Option<(String, Json)> {
        let mut aliases: Vec<&str> = attributes.aliases.iter().map(|it| relative(it, namespace)).collect();
        if self.style != Style::Original {
            aliases.sort_unstable();
        }
        (!aliases.is_empty()).then(|| member("aliases", Json::Array(aliases.into_iter().map(Json::from).collect())))
    }

    fn properties(&self, Attributes { properties, .. }: &Attributes) -> Members {
        let mut out = if self.style == Style::Original { properties.clone() } else { sorted(properties) };
        out.retain(|(key, _)| self.style != Style::Lookup || key != JAVA_STRING);
        out
    }
}

fn member(key: &str, value: impl Into<Json>) -> (String, Json) {
    (key.into(), value.into())
}

/// The shortest spelling of a full name inside a namespace.
fn relative<'a>(full: &'a str, enclosing: &str) -> &'a str {
    let (namespace, name) = split_name(full);
    let is_keyword =
        Kind::primitive(name).is_some() || matches!(name, "record" | "enum" | "array" | "map" | "union" | "fixed");
    if namespace == enclosing && !namespace.is_empty() && !is_keyword { name } else { full }
}
