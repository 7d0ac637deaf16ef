//! Finds the target of a `$ref` in a schema and its dependencies. A URL is only a name, and is never fetched.

use std::collections::HashMap;
use std::ptr;
use std::rc::Rc;

use boon::Draft;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use url::Url;

use crate::error::{Error, excerpt};

/// Every relative `$id` and `$ref` copies its base URL, so these two limits bound that work.
const MAX_URL_BYTES: usize = 1_024;
const MAX_RESOURCES: usize = 10_000;

/// A document, or a subschema with an `$id`: the scope of fragments.
pub(super) struct Resource<'a> {
    pub draft: Draft,
    pub root: &'a Value,
    url: Url,
    document: *const Value,
}

#[derive(Clone)]
pub(super) struct Location<'a> {
    pub value: &'a Value,
    pub resource: Rc<Resource<'a>>,
}

#[derive(PartialEq, Eq, Hash)]
enum Name<'a> {
    Dependency(&'a str),
    /// An `$id` in the given document.
    Local(*const Value, Url),
    Global(Url),
    /// An anchor in the given resource.
    Anchor(*const Value, String),
}

#[derive(Default)]
pub(super) struct Resolver<'a> {
    resources: HashMap<*const Value, Rc<Resource<'a>>>,
    /// `None` marks a name that is defined twice. Generators repeat ids, which is harmless until one is referenced.
    names: HashMap<Name<'a>, Option<Location<'a>>>,
    /// The number of definitions of each dynamic anchor. `$recursiveAnchor` has the empty name.
    dynamic: HashMap<&'a str, usize>,
}

impl<'a> Resolver<'a> {
    /// Also returns the place of `root`.
    pub(super) fn new(root: &'a Value, dependencies: &'a [(&'a str, Value)]) -> Result<(Self, Location<'a>), Error> {
        let mut resolver = Resolver::default();
        let origin = Url::parse("schema://registry/").expect("the URL is valid");
        let root =
            resolver.index(root, &Rc::new(Resource { draft: Draft::V7, root, url: origin.clone(), document: root }))?;
        for (name, document) in dependencies {
            let name = split(name).0;
            let url = join(&root.resource.url, name).or_else(|| join(&origin, name)).unwrap_or_else(|| origin.clone());
            let outer = Resource { draft: root.resource.draft, root: document, url: url.clone(), document };
            let place = resolver.index(document, &Rc::new(outer))?;
            resolver.names.insert(Name::Global(url), Some(place.clone()));
            resolver.names.insert(Name::Dependency(name.trim_start_matches("./")), Some(place));
        }
        Ok((resolver, root))
    }

    /// Records the ids and anchors in `value`.
    fn index(&mut self, value: &'a Value, outer: &Rc<Resource<'a>>) -> Result<Location<'a>, Error> {
        let text = |keyword| value.get(keyword).and_then(Value::as_str);
        let draft = text("$schema").and_then(Draft::from_url).unwrap_or(outer.draft);
        let is_document = ptr::eq(value, outer.document);
        let id = text(if draft == Draft::V4 { "id" } else { "$id" });
        let id = id.filter(|_| is_document || draft >= Draft::V2019_09 || text("$ref").is_none());
        let (address, fragment) = split(id.unwrap_or_default());
        let mut place = Location { value, resource: outer.clone() };
        if is_document || !address.is_empty() {
            if self.resources.len() == MAX_RESOURCES {
                return Err(Error::invalid(format!("the schema exceeds the limit of {MAX_RESOURCES} uses of $id")));
            }
            let own = join(&outer.url, address).filter(|_| !address.is_empty());
            let url = own.as_ref().unwrap_or(&outer.url).clone();
            place.resource = Rc::new(Resource { draft, root: value, url, document: outer.document });
            self.resources.insert(value, place.resource.clone());
            if let Some(url) = own {
                self.define(Name::Local(outer.document, url.clone()), &place);
                self.names.entry(Name::Global(url)).or_insert(Some(place.clone()));
            }
        }
        for anchor in [Some(fragment), text("$anchor"), text("$dynamicAnchor")].into_iter().flatten() {
            if !anchor.is_empty() {
                self.define(Name::Anchor(place.resource.root, anchor.to_owned()), &place);
            }
        }
        if let Some(anchor) = dynamic_anchor(value) {
            *self.dynamic.entry(anchor).or_default() += 1;
        }
        for (keyword, member) in value.as_object().into_iter().flatten() {
            let children = match (keyword.as_str(), member) {
                ("const" | "default" | "enum" | "examples", _) => continue,
                (
                    "$defs" | "definitions" | "dependencies" | "dependentSchemas" | "patternProperties" | "properties",
                    Value::Object(members),
                ) => members.values().collect(),
                (_, Value::Array(items)) => items.iter().collect(),
                _ => vec![member],
            };
            for child in children.into_iter().filter(|it| it.is_object()) {
                self.index(child, &place.resource)?;
            }
        }
        Ok(place)
    }

    fn define(&mut self, name: Name<'a>, place: &Location<'a>) {
        let definition = self.names.entry(name).or_insert(Some(place.clone()));
        definition.take_if(|it| !ptr::eq(it.value, place.value));
    }

    pub(super) fn child(&self, parent: &Location<'a>, value: &'a Value) -> Location<'a> {
        Location { value, resource: self.resources.get(&ptr::from_ref(value)).unwrap_or(&parent.resource).clone() }
    }

    pub(super) fn resolve(&self, from: &Resource<'a>, reference: &'a str) -> Result<Location<'a>, Error> {
        let error = |cause| Error::invalid(format!("the $ref {} {cause}", excerpt(reference)));
        let missing = || error("points to a subschema that does not exist");
        let unique =
            |it: &Option<Location<'a>>| it.clone().ok_or_else(|| error("is defined twice: rename one definition"));
        let (address, fragment) = split(reference);
        let mut place = if address.is_empty() {
            Location { value: from.root, resource: self.resources[&ptr::from_ref(from.root)].clone() }
        } else {
            let url = join(&from.url, address);
            let local = url.clone().map(|url| Name::Local(from.document, url));
            let names = [local, Some(Name::Dependency(address.trim_start_matches("./"))), url.map(Name::Global)];
            let found = names.iter().flatten().find_map(|name| self.names.get(name));
            unique(
                found
                    .ok_or_else(|| error("is unknown, and files and URLs are never read: add it to the references"))?,
            )?
        };
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return unique(self.names.get(&Name::Anchor(place.value, fragment.into_owned())).ok_or_else(missing)?);
        }
        for token in fragment.split('/').skip(1) {
            place = self.child(&place, place.value.pointer(&format!("/{token}")).ok_or_else(missing)?);
        }
        Ok(place)
    }

    /// The final target of a dynamic reference that resolves to `initial`, unless it depends on the record.
    pub(super) fn dynamic_target(
        &self,
        reference: &'a str,
        initial: &Location<'a>,
        root: &Location<'a>,
    ) -> Option<Location<'a>> {
        let anchor = dynamic_anchor(initial.value).filter(|it| *it == split(reference).1);
        match anchor.and_then(|it| self.dynamic.get(it)) {
            // The outermost definition overrides the others, and every path begins in the root.
            Some(2..) => {
                let outermost = self.resolve(&root.resource, &reference[split(reference).0.len()..]);
                outermost.ok().filter(|it| dynamic_anchor(it.value) == anchor)
            }
            _ => Some(initial.clone()),
        }
    }
}

fn dynamic_anchor(value: &Value) -> Option<&str> {
    value["$dynamicAnchor"].as_str().or((value["$recursiveAnchor"] == true).then_some(""))
}

fn split(reference: &str) -> (&str, &str) {
    reference.split_once('#').unwrap_or((reference, ""))
}

fn join(base: &Url, address: &str) -> Option<Url> {
    let url = (address.len() <= MAX_URL_BYTES).then(|| base.join(address))?;
    url.ok().filter(|it| it.as_str().len() <= MAX_URL_BYTES)
}
