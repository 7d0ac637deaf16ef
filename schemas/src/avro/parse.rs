//! From the text of a schema and its dependencies to a graph of types.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::fault::{Result, fault};
use super::syntax::{Dialect, Json, sorted};
use super::{Attributes, Decimal, Field, Kind, Schema, Time, Type, TypeId, split_name};
use crate::dependency::Dependency;
use crate::error::{Error, excerpt};

/// The keys that are not properties.
const TYPE_KEYS: &[&str] =
    &["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];
const FIELD_KEYS: &[&str] = &["type", "name", "doc", "aliases", "default", "order"];
/// Each full name repeats its namespace. Together, the repetitions may be this many times as long as the text.
const MAX_NAME_EXPANSION: usize = 16;

impl Schema {
    pub(crate) fn parse(text: &str, dependencies: &[Dependency<'_>]) -> std::result::Result<Schema, Error> {
        let (schema, must_verify) = Parser::default().run(text, dependencies)?;
        if must_verify {
            let reparsed = Parser::default().run(&schema.canonical(), dependencies);
            reparsed.map_err(|it| fault!("in the canonical form: {}", Error::from(it)))?;
        }
        Ok(schema)
    }
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    /// Named types, and primitives without properties.
    by_name: HashMap<String, TypeId>,
    /// Placeholders for names that were used before the end of their definition.
    undefined: BTreeSet<TypeId>,
    /// The canonical text is what a registry stores, and it might not parse: it is shorter, and it defines each type at its
    /// first use, which may be too deep or out of scope.
    must_verify: bool,
    remaining_name_bytes: usize,
}

impl Parser {
    fn run(mut self, text: &str, dependencies: &[Dependency<'_>]) -> Result<(Schema, bool)> {
        for Dependency { name, text } in dependencies {
            self.document(text).map_err(|it| fault!("in the reference {}: {}", excerpt(name), Error::from(it)))?;
        }
        let first_own = self.types.len();
        let root = self.document(text)?;
        self.types.shrink_to_fit();
        Ok((Schema { types: self.types, root, first_own }, self.must_verify))
    }

    fn document(&mut self, text: &str) -> Result<TypeId> {
        self.remaining_name_bytes = MAX_NAME_EXPANSION * text.len();
        let root = self.any(&Json::parse(text, Dialect::Schema)?, "")?;
        let Some(&id) = self.undefined.first() else { return Ok(root) };
        Err(fault!("the type {} is not defined: define it or add a reference", excerpt(&self.types[id].name)))
    }

    fn any(&mut self, json: &Json, namespace: &str) -> Result<TypeId> {
        match (json, json.string_at("type")) {
            (Json::String(name), _) => self.reference(name, namespace),
            (Json::Array(branches), _) => self.union(branches, namespace),
            (_, Some(keyword @ ("record" | "error" | "enum" | "fixed"))) => self.named(json, keyword, namespace),
            (_, Some(keyword)) => self.unnamed(json, keyword, namespace),
            (Json::Object(_), None) => Err(fault!("a type needs \"type\" with a string, such as \"record\"")),
            _ => Err(fault!("a type is a string, an object or an array, not {}", json.summary())),
        }
    }

    fn add(&mut self, ty: Type) -> TypeId {
        self.types.push(ty);
        self.types.len() - 1
    }

    fn defined(&self, name: &str) -> Option<TypeId> {
        self.by_name.get(name).copied().filter(|id| !self.undefined.contains(id))
    }

    /// The type of that name, which is a placeholder unless the name is defined or primitive.
    fn intern(&mut self, name: &str) -> TypeId {
        if let Some(&id) = self.by_name.get(name) {
            return id;
        }
        let id = self.add(Type { name: name.into(), ..Type::default() });
        self.by_name.insert(name.into(), id);
        match Kind::primitive(name) {
            Some(kind) => self.types[id].kind = kind,
            None => _ = self.undefined.insert(id),
        }
        id
    }

    fn qualify(&mut self, name: &str, namespace: &str) -> Result<String> {
        if namespace.is_empty() || name.contains('.') {
            return Ok(name.into());
        }
        let remaining = self.remaining_name_bytes.checked_sub(namespace.len());
        self.remaining_name_bytes =
            remaining.ok_or_else(|| fault!("the namespace {} is too long for so many names", excerpt(namespace)))?;
        Ok([namespace, name].join("."))
    }

    fn reference(&mut self, name: &str, namespace: &str) -> Result<TypeId> {
        if Kind::primitive(name).is_some() {
            return Ok(self.intern(name));
        }
        let full = self.qualify(name, namespace)?;
        Ok(self.defined(&full).or_else(|| self.defined(name)).unwrap_or_else(|| self.intern(&full)))
    }

    fn union(&mut self, items: &[Json], namespace: &str) -> Result<TypeId> {
        let (mut branches, mut positions) = (Vec::new(), HashMap::new());
        for item in items {
            if matches!(item, Json::Array(_)) {
                return Err(fault!("a union cannot directly contain a union: merge them"));
            }
            let id = self.any(item, namespace)?;
            append(&mut positions, &self.types[id].name, "union branch")?;
            branches.push(id);
        }
        Ok(self.add(Type { kind: Kind::Union(branches), name: "union".into(), positions, ..Type::default() }))
    }

    fn unnamed(&mut self, json: &Json, keyword: &str, namespace: &str) -> Result<TypeId> {
        let mut inner =
            |key| self.any(json.get(key).ok_or_else(|| fault!("the {keyword} has no \"{key}\""))?, namespace);
        let kind = match keyword {
            "array" => Kind::Array(inner("items")?),
            "map" => Kind::Map(inner("values")?),
            _ => match Kind::primitive(keyword) {
                Some(kind) => kind,
                // As in Java, the other members of `{"type": "Address"}` are ignored.
                None => return self.reference(keyword, namespace),
            },
        };
        let (decimal, time, attributes) =
            (Decimal::of(&kind, json), Time::of(&kind, json), properties(json, TYPE_KEYS));
        Ok(self.add(Type { kind, name: keyword.into(), positions: HashMap::new(), decimal, time, attributes }))
    }

    fn named(&mut self, json: &Json, keyword: &str, enclosing: &str) -> Result<TypeId> {
        let name = json.string_at("name").ok_or_else(|| fault!("the {keyword} has no \"name\""))?;
        let name = self.qualify(name, json.string_at("namespace").unwrap_or(enclosing))?;
        let (namespace, simple) = split_name(&name);
        let name = if namespace.is_empty() { simple } else { &name };
        // Older releases of Java accepted any namespace, and connectors have registered some with hyphens.
        validate_name(simple)?;
        if Kind::primitive(name).is_some() {
            return Err(fault!("{name} is the name of a primitive type: rename the {keyword}"));
        }
        // A name takes at least three bytes of text, so a short namespace cannot exceed the expansion.
        self.must_verify |= self.by_name.contains_key(name) || namespace.len() > 3 * MAX_NAME_EXPANSION;

        let mut attributes = attributes(json, TYPE_KEYS, &mut |alias| {
            validate_name(split_name(alias).1)?;
            self.qualify(if namespace.is_empty() { alias.trim_start_matches('.') } else { alias }, namespace)
        })?;
        let needs = |what| fault!("the {keyword} {} needs {what}", excerpt(name));
        let mut positions = HashMap::new();
        let kind = match keyword {
            "fixed" => Kind::Fixed(json.size_at("size").ok_or_else(|| needs("\"size\" with a number of bytes"))?),
            "enum" => {
                let symbols = json
                    .get("symbols")
                    .and_then(strings)
                    .ok_or_else(|| needs("\"symbols\" with an array of strings"))?;
                attributes.properties.retain(|(key, _)| key != "default");
                enumeration(&symbols, json.string_at("default"), &mut positions)?
            }
            _ => {
                let Some(Json::Array(items)) = json.get("fields") else {
                    return Err(needs("\"fields\" with an array"));
                };
                let mut fields = Vec::new();
                for item in items {
                    let name = item.string_at("name").ok_or_else(|| needs("a \"name\" in each field"))?;
                    validate_name(name)?;
                    append(&mut positions, name, "field")?;
                    fields.push(self.field(item, name, namespace).map_err(|it| it.in_field(name))?);
                }
                Kind::Record { fields, is_error: keyword == "error" }
            }
        };
        self.define(Type {
            decimal: Decimal::of(&kind, json),
            time: None,
            kind,
            name: name.into(),
            positions,
            attributes,
        })
    }

    fn field(&mut self, json: &Json, name: &str, namespace: &str) -> Result<Field> {
        let ty = self.any(json.get("type").ok_or_else(|| fault!("the field has no \"type\""))?, namespace)?;
        let order = json.get("order").map(|it| it.as_str().map_or_else(|| it.summary(), str::to_lowercase));
        let order = match order.as_deref() {
            None | Some("ascending") => None,
            Some("descending") => Some("descending"),
            Some("ignore") => Some("ignore"),
            Some(other) => return Err(fault!("\"order\" is {}, not ascending, descending or ignore", excerpt(other))),
        };
        let default = json.get("default").map(|default| match (&self.types[ty].kind, default) {
            (Kind::Float | Kind::Double, Json::String(text)) => {
                text.trim().parse().map_or(default.clone(), Json::double)
            }
            _ => default.clone(),
        });
        let attributes = attributes(json, FIELD_KEYS, &mut |alias| Ok(alias.into()))?;
        Ok(Field { name: name.into(), ty, default, order, attributes })
    }

    /// A repeated, equal definition is harmless, because the canonical text has only the first one.
    fn define(&mut self, ty: Type) -> Result<TypeId> {
        let id = self.intern(&ty.name);
        if self.undefined.remove(&id) {
            self.types[id] = ty;
        } else if !self.is_same_definition(&self.types[id], &ty) {
            return Err(fault!("the name {} is defined twice, with different types: rename one", excerpt(&ty.name)));
        }
        Ok(id)
    }

    fn is_same_definition(&self, a: &Type, b: &Type) -> bool {
        let same_type = |a: TypeId, b: TypeId| a == b || self.is_same_definition(&self.types[a], &self.types[b]);
        let same_properties = |a: &Attributes, b: &Attributes| sorted(&a.properties) == sorted(&b.properties);
        let same_field = |a: &Field, b: &Field| {
            (a.order, a.default.as_ref().map(Json::sorted)) == (b.order, b.default.as_ref().map(Json::sorted))
                && same_properties(&a.attributes, &b.attributes)
                && same_type(a.ty, b.ty)
        };
        (&a.name, a.kind.keyword(), &a.positions) == (&b.name, b.kind.keyword(), &b.positions)
            && same_properties(&a.attributes, &b.attributes)
            && match (&a.kind, &b.kind) {
                (Kind::Fixed(a), Kind::Fixed(b)) => a == b,
                (Kind::Array(a), Kind::Array(b)) | (Kind::Map(a), Kind::Map(b)) => same_type(*a, *b),
                (Kind::Union(a), Kind::Union(b)) => a.iter().zip(b).all(|(a, b)| same_type(*a, *b)),
                (Kind::Record { fields: a, .. }, Kind::Record { fields: b, .. }) => {
                    a.iter().zip(b).all(|(a, b)| same_field(a, b))
                }
                _ => true,
            }
    }
}

fn enumeration(symbols: &[&str], default: Option<&str>, positions: &mut HashMap<String, usize>) -> Result<Kind> {
    for symbol in symbols {
        validate_name(symbol)?;
        append(positions, symbol, "symbol")?;
    }
    if let Some(default) = default.filter(|it| !symbols.contains(it)) {
        return Err(fault!("the enum's default {} is not one of its symbols", excerpt(default)));
    }
    Ok(Kind::Enum { symbols: symbols.iter().map(|&it| it.into()).collect(), default: default.map(String::from) })
}

fn properties(json: &Json, reserved: &[&str]) -> Attributes {
    let properties = json.members().iter().filter(|(key, _)| !reserved.contains(&key.as_str())).cloned().collect();
    Attributes { properties, ..Attributes::default() }
}

fn attributes(json: &Json, reserved: &[&str], qualify: &mut dyn FnMut(&str) -> Result<String>) -> Result<Attributes> {
    let listed = json.get("aliases").map_or(Some(Vec::new()), strings);
    let (mut aliases, mut seen) = (Vec::new(), HashSet::new());
    for alias in listed.ok_or_else(|| fault!("\"aliases\" must be an array of strings"))? {
        let alias = qualify(alias)?;
        if seen.insert(alias.clone()) {
            aliases.push(alias);
        }
    }
    Ok(Attributes { doc: json.string_at("doc").map(String::from), aliases, ..properties(json, reserved) })
}

fn strings(json: &Json) -> Option<Vec<&str>> {
    if let Json::Array(items) = json { items.iter().map(Json::as_str).collect() } else { None }
}

fn append(positions: &mut HashMap<String, usize>, name: &str, what: &str) -> Result<()> {
    match positions.insert(name.into(), positions.len()) {
        Some(_) => Err(fault!("the {what} {} occurs twice", excerpt(name))),
        None => Ok(()),
    }
}

/// The specification allows only ASCII, but Java accepts the letters and digits of any script.
fn validate_name(name: &str) -> Result<()> {
    if name.starts_with(|c: char| !c.is_numeric()) && name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        return Ok(());
    }
    Err(fault!("the name {:?} is invalid: use letters, digits and _, and do not begin with a digit", excerpt(name)))
}
