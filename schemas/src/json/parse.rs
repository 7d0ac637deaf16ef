//! Builds the graph of the subschemas that the root uses, and checks the form of their keywords.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use boon::Draft;
use serde_json::Value;

use super::graph::{Assertions, BOUNDS, Graph, Id, Node, Types};
use super::resolve::{Location, Resolver};
use super::value::{order, quote};
use crate::error::{Error, excerpt};

const MAX_SUBSCHEMAS: usize = 30_000;
/// A `$ref` can point into a `const`, so the graph can hold many copies of one value.
const MAX_GRAPH_BYTES: usize = 64 << 20;

pub(super) fn graph(root: &Value, dependencies: &[(&str, Value)]) -> Result<Graph, Error> {
    let (resolver, root) = Resolver::new(root, dependencies)?;
    let places = vec![resolver.child(&root, &Value::Bool(true)), resolver.child(&root, &Value::Bool(false))];
    let mut parser = Parser { resolver, root: root.clone(), places, ids: HashMap::new(), unsupported: None };
    let root = parser.enqueue("the schema", root)?;
    let (mut nodes, mut sizes, mut total) = (Vec::new(), Vec::new(), 0);
    while let Some(place) = parser.places.get(nodes.len()).cloned() {
        let node = parser.node(&place)?;
        let size = node.footprint();
        total += size;
        if parser.ids.len() > MAX_SUBSCHEMAS || total > MAX_GRAPH_BYTES {
            return Err(Error::invalid(format!(
                "the schema exceeds the limit of {MAX_SUBSCHEMAS} subschemas or {MAX_GRAPH_BYTES} bytes of memory"
            )));
        }
        sizes.push(size);
        nodes.push(node);
    }
    nodes.shrink_to_fit();
    Ok(Graph { root, targets: targets(&nodes, &parser.places)?, nodes, sizes, unsupported: parser.unsupported })
}

/// Shortens each chain of plain references to one step, so that its length costs no stack.
fn targets(nodes: &[Node], places: &[Location<'_>]) -> Result<Vec<Id>, Error> {
    let alias = |node: &Node| {
        let plain = node.assertions == Assertions::default() && node.edges().len() == node.all_of.len();
        (plain && node.all_of.len() <= 1).then(|| node.all_of.first().copied().unwrap_or(Id::ANY))
    };
    let aliases: Vec<_> = nodes.iter().map(alias).collect();
    let mut targets: Vec<_> = aliases.iter().enumerate().map(|(index, it)| it.unwrap_or(Id(index))).collect();
    // Each round doubles the distance that one step covers.
    for _ in 0..=nodes.len().ilog2() {
        targets = targets.iter().map(|it| targets[it.0]).collect();
    }
    match targets.iter().find(|it| **it != Id::ANY && aliases[it.0].is_some()) {
        Some(id) => {
            Err(Error::invalid(format!("{} is in a cycle that has only references", quote(places[id.0].value))))
        }
        None => Ok(targets),
    }
}

struct Parser<'a> {
    resolver: Resolver<'a>,
    root: Location<'a>,
    /// The source of each node, including those that are not built yet.
    places: Vec<Location<'a>>,
    ids: HashMap<*const Value, Id>,
    unsupported: Option<String>,
}

impl<'a> Parser<'a> {
    fn enqueue(&mut self, name: &str, place: Location<'a>) -> Result<Id, Error> {
        match place.value {
            Value::Bool(true) => Ok(Id::ANY),
            Value::Bool(false) => Ok(Id::NEVER),
            Value::Object(_) => Ok(*self.ids.entry(place.value).or_insert_with(|| {
                self.places.push(place);
                Id(self.places.len() - 1)
            })),
            other => Err(malformed(name, other, "an object or a boolean")),
        }
    }

    fn child(&mut self, at: &Location<'a>, name: &str, value: &'a Value) -> Result<Id, Error> {
        self.enqueue(name, self.resolver.child(at, value))
    }

    fn single(&mut self, at: &Location<'a>, keyword: &str) -> Result<Option<Id>, Error> {
        get(at, keyword).map(|it| self.child(at, keyword, it)).transpose()
    }

    fn list(&mut self, at: &Location<'a>, keyword: &str) -> Result<Vec<Id>, Error> {
        let may_be_empty = !matches!(keyword, "anyOf" | "oneOf");
        let items =
            typed(at, keyword, "an array of schemas", |it| it.as_array().filter(|it| may_be_empty || !it.is_empty()))?;
        items.into_iter().flatten().map(|it| self.child(at, &format!("an item of {keyword}"), it)).collect()
    }

    fn map(&mut self, at: &Location<'a>, keyword: &str) -> Result<BTreeMap<String, Id>, Error> {
        let mut map = BTreeMap::new();
        for (name, member) in typed(at, keyword, "an object", Value::as_object)?.into_iter().flatten() {
            if !(keyword == "dependencies" && member.is_array()) {
                map.insert(name.clone(), self.child(at, &format!("{keyword}/{name}"), member)?);
            }
        }
        Ok(map)
    }

    fn references(&mut self, at: &Location<'a>) -> Result<Vec<Id>, Error> {
        let mut ids = Vec::new();
        for keyword in ["$ref", "$recursiveRef", "$dynamicRef"] {
            let Some(reference) = typed(at, keyword, "a string", Value::as_str)? else { continue };
            let mut target = self.resolver.resolve(&at.resource, reference)?;
            if keyword != "$ref" {
                match self.resolver.dynamic_target(reference, &target, &self.root) {
                    Some(outermost) => target = outermost,
                    None => {
                        let fix = "use $ref, or define the anchor in the root schema";
                        self.unsupported =
                            Some(format!("the {keyword} {} has several targets: {fix}", excerpt(reference)));
                    }
                }
            }
            ids.push(self.enqueue(reference, target)?);
        }
        Ok(ids)
    }

    fn node(&mut self, at: &Location<'a>) -> Result<Node, Error> {
        let has_default = get(at, "default").is_some();
        let references = self.references(at)?;
        // The older drafts ignore the siblings of `$ref`.
        if !references.is_empty() && at.resource.draft < Draft::V2019_09 {
            return Ok(Node { all_of: references, has_default, ..Node::default() });
        }
        let (prefix, rest) =
            if at.value["items"].is_array() { ("items", "additionalItems") } else { ("prefixItems", "items") };
        let mut node = Node {
            assertions: assertions(at)?,
            has_default,
            properties: self.map(at, "properties")?,
            pattern_properties: self.map(at, "patternProperties")?,
            additional_properties: self.single(at, "additionalProperties")?,
            unevaluated_properties: self.single(at, "unevaluatedProperties")?,
            property_names: self.single(at, "propertyNames")?,
            dependent_schemas: self.map(at, "dependencies")?,
            prefix_items: self.list(at, prefix)?,
            items: self.single(at, rest)?,
            unevaluated_items: self.single(at, "unevaluatedItems")?,
            contains: self.single(at, "contains")?,
            contains_evaluates: at.resource.draft >= Draft::V2020_12 && get(at, "contains").is_some(),
            all_of: [references, self.list(at, "allOf")?].concat(),
            any_of: self.list(at, "anyOf")?,
            one_of: self.list(at, "oneOf")?,
            not: self.single(at, "not")?,
            condition: self.single(at, "if")?,
            then: self.single(at, "then")?,
            otherwise: self.single(at, "else")?,
        };
        for (name, id) in self.map(at, "dependentSchemas")? {
            if node.dependent_schemas.insert(name.clone(), id).is_some() {
                let name = excerpt(&name);
                return Err(Error::invalid(format!("{name} is in dependencies and in dependentSchemas: remove one")));
            }
        }
        // If no other subschema evaluates the same value, "unevaluated" means "additional", which has compatibility
        // rules.
        if !node.is_combined()
            && node.condition.is_none()
            && node.dependent_schemas.is_empty()
            && !node.contains_evaluates
        {
            node.additional_properties = node.additional_properties.or(node.unevaluated_properties.take());
            node.items = node.items.or(node.unevaluated_items.take());
        }
        Ok(node)
    }
}

fn assertions(at: &Location<'_>) -> Result<Assertions, Error> {
    let mut values = typed(at, "enum", "an array", Value::as_array)?.cloned();
    if let Some(constant) = get(at, "const") {
        values.get_or_insert_with(|| vec![constant.clone()]).retain(|it| order(it, constant, &mut 0).is_eq());
    }
    let expected = "null, boolean, integer, number, string, array or object, or an array of these names";
    let implied = if at.value == false { Types::NONE } else { Types::ALL };
    let mut types = typed(at, "type", expected, types)?.unwrap_or(implied);
    if let Some(values) = &mut values {
        values.sort_unstable_by(|a, b| order(a, b, &mut 0));
        types = types.and(Types(values.iter().fold(0, |all, it| all | Types::of(it).0)));
    }
    let mut bounds = Vec::new();
    for bound in &BOUNDS {
        let limit = match bound.applies_to {
            Types::NUMBER => numeric_bound(at, bound.keyword)?,
            _ => count(at, bound.keyword)?.filter(|it| bound.upper || *it > 0).map(|it| it as f64),
        };
        bounds.extend(limit.map(|it| (bound, it)));
    }
    let mut dependent_required = BTreeMap::<_, BTreeSet<_>>::new();
    for keyword in ["dependencies", "dependentRequired"] {
        for (name, member) in typed(at, keyword, "an object", Value::as_object)?.into_iter().flatten() {
            if keyword == "dependentRequired" || member.is_array() {
                let error = || malformed(&format!("{keyword}/{name}"), member, "an array of strings");
                dependent_required.entry(name.clone()).or_default().extend(names(member).ok_or_else(error)?);
            }
        }
    }
    let positive = |it: &Value| it.as_number().filter(|it| it.as_f64() > Some(0.0)).cloned();
    Ok(Assertions {
        types,
        values,
        bounds,
        multiple_of: typed(at, "multipleOf", "a positive number", positive)?,
        pattern: typed(at, "pattern", "a string", Value::as_str)?.map(str::to_owned),
        unique_items: typed(at, "uniqueItems", "a boolean", Value::as_bool)?.unwrap_or(false),
        min_contains: count(at, "minContains")?,
        max_contains: count(at, "maxContains")?,
        required: typed(at, "required", "an array of strings", names)?.unwrap_or_default(),
        dependent_required,
    })
}

/// Draft 4 marks a bound as exclusive with a boolean. Schemas without `$schema` use both forms.
fn numeric_bound(at: &Location<'_>, keyword: &str) -> Result<Option<f64>, Error> {
    let source = match (keyword, &at.value[keyword]) {
        ("maximum", _) if at.value["exclusiveMaximum"] == true => return Ok(None),
        ("minimum", _) if at.value["exclusiveMinimum"] == true => return Ok(None),
        ("exclusiveMaximum" | "exclusiveMinimum", Value::Bool(false)) => return Ok(None),
        ("exclusiveMaximum", Value::Bool(true)) => "maximum",
        ("exclusiveMinimum", Value::Bool(true)) => "minimum",
        _ => keyword,
    };
    typed(at, source, "a number", Value::as_f64)
}

fn count(at: &Location<'_>, keyword: &str) -> Result<Option<usize>, Error> {
    let convert = |it: &Value| it.as_f64().filter(|it| *it >= 0.0 && it.fract() == 0.0).map(|it| it as usize);
    typed(at, keyword, "a non-negative integer", convert)
}

fn types(value: &Value) -> Option<Types> {
    let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    names.iter().try_fold(0, |all, name| Some(all | Types::NAMED.iter().find(|it| name == it.0)?.1.0)).map(Types)
}

fn names(value: &Value) -> Option<BTreeSet<String>> {
    value.as_array()?.iter().map(|it| it.as_str().map(str::to_owned)).collect()
}

/// The value of a keyword, if the draft defines it.
fn get<'a>(at: &Location<'a>, keyword: &str) -> Option<&'a Value> {
    let value = at.value.get(keyword)?;
    let since = match keyword {
        "const" | "contains" | "propertyNames" => Draft::V6,
        "if" | "then" | "else" => Draft::V7,
        "$recursiveRef" | "dependentRequired" | "dependentSchemas" => Draft::V2019_09,
        "maxContains" | "minContains" | "unevaluatedItems" | "unevaluatedProperties" => Draft::V2019_09,
        // pydantic writes tuples like this, without naming a draft.
        "prefixItems" if at.resource.root.get("$schema").is_none() => Draft::V4,
        "$dynamicRef" | "prefixItems" => Draft::V2020_12,
        _ => Draft::V4,
    };
    (at.resource.draft >= since).then_some(value)
}

fn typed<'a, T>(
    at: &Location<'a>,
    keyword: &str,
    expected: &str,
    convert: impl Fn(&'a Value) -> Option<T>,
) -> Result<Option<T>, Error> {
    get(at, keyword).map(|it| convert(it).ok_or_else(|| malformed(keyword, it, expected))).transpose()
}

fn malformed(name: &str, value: &Value, expected: &str) -> Error {
    Error::invalid(format!("{} is {}, and must be {expected}", excerpt(name), quote(value)))
}
