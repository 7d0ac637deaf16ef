//! A schema as a graph of subschemas, in the terms of draft 2020-12 and with all references resolved.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Number, Value};

use super::value;

/// The index of a subschema in [`Graph::nodes`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Id(pub usize);

impl Id {
    /// The schema `true`.
    pub(super) const ANY: Id = Id(0);
    /// The schema `false`.
    pub(super) const NEVER: Id = Id(1);
}

/// A set of JSON types. `number` has one bit for integers and one for fractions.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Types(pub u8);

impl Types {
    pub(super) const NONE: Types = Types(0);
    const NULL: Types = Types(1);
    const BOOLEAN: Types = Types(2);
    const INTEGER: Types = Types(4);
    pub(super) const NUMBER: Types = Types(4 | 8);
    pub(super) const STRING: Types = Types(16);
    pub(super) const ARRAY: Types = Types(32);
    pub(super) const OBJECT: Types = Types(64);
    pub(super) const ALL: Types = Types(127);
    pub(super) const NAMED: [(&str, Types); 7] = [
        ("null", Types::NULL),
        ("boolean", Types::BOOLEAN),
        ("integer", Types::INTEGER),
        ("number", Types::NUMBER),
        ("string", Types::STRING),
        ("array", Types::ARRAY),
        ("object", Types::OBJECT),
    ];

    pub(super) fn of(value: &Value) -> Types {
        match value {
            Value::Null => Types::NULL,
            Value::Bool(_) => Types::BOOLEAN,
            Value::Number(it) if it.as_f64().is_some_and(|it| it.fract() == 0.0) => Types::INTEGER,
            Value::Number(_) => Types::NUMBER,
            Value::String(_) => Types::STRING,
            Value::Array(_) => Types::ARRAY,
            Value::Object(_) => Types::OBJECT,
        }
    }

    pub(super) fn and(self, other: Types) -> Types {
        Types(self.0 & other.0)
    }

    pub(super) fn contains(self, other: Types) -> bool {
        self.and(other) == other
    }

    pub(super) fn overlaps(self, other: Types) -> bool {
        self.and(other) != Types::NONE
    }

    pub(super) fn names(self) -> Vec<&'static str> {
        let listed = |it| self.contains(it) && !(it == Types::INTEGER && self.contains(Types::NUMBER));
        Types::NAMED.into_iter().filter(|it| listed(it.1)).map(|it| it.0).collect()
    }
}

impl Default for Types {
    fn default() -> Types {
        Types::ALL
    }
}

/// A keyword that bounds a number or a size.
#[derive(PartialEq)]
pub(super) struct Bound {
    pub keyword: &'static str,
    /// The keyword in a reason of incompatibility.
    pub kind: &'static str,
    pub applies_to: Types,
    pub upper: bool,
}

pub(super) static BOUNDS: [Bound; 10] = [
    Bound { keyword: "maximum", kind: "MAXIMUM", applies_to: Types::NUMBER, upper: true },
    Bound { keyword: "minimum", kind: "MINIMUM", applies_to: Types::NUMBER, upper: false },
    Bound { keyword: "exclusiveMaximum", kind: "EXCLUSIVE_MAXIMUM", applies_to: Types::NUMBER, upper: true },
    Bound { keyword: "exclusiveMinimum", kind: "EXCLUSIVE_MINIMUM", applies_to: Types::NUMBER, upper: false },
    Bound { keyword: "maxLength", kind: "MAX_LENGTH", applies_to: Types::STRING, upper: true },
    Bound { keyword: "minLength", kind: "MIN_LENGTH", applies_to: Types::STRING, upper: false },
    Bound { keyword: "maxItems", kind: "MAX_ITEMS", applies_to: Types::ARRAY, upper: true },
    Bound { keyword: "minItems", kind: "MIN_ITEMS", applies_to: Types::ARRAY, upper: false },
    Bound { keyword: "maxProperties", kind: "MAX_PROPERTIES", applies_to: Types::OBJECT, upper: true },
    Bound { keyword: "minProperties", kind: "MIN_PROPERTIES", applies_to: Types::OBJECT, upper: false },
];

/// The keywords that have no subschemas.
#[derive(Default, PartialEq)]
pub(super) struct Assertions {
    pub types: Types,
    /// `enum` and `const`, sorted by [`value::order`].
    pub values: Option<Vec<Value>>,
    pub bounds: Vec<(&'static Bound, f64)>,
    pub multiple_of: Option<Number>,
    pub pattern: Option<String>,
    pub unique_items: bool,
    pub min_contains: Option<usize>,
    pub max_contains: Option<usize>,
    pub required: BTreeSet<String>,
    pub dependent_required: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Default, PartialEq)]
pub(super) struct Node {
    pub assertions: Assertions,
    pub has_default: bool,
    pub properties: BTreeMap<String, Id>,
    pub pattern_properties: BTreeMap<String, Id>,
    pub additional_properties: Option<Id>,
    pub unevaluated_properties: Option<Id>,
    pub property_names: Option<Id>,
    pub dependent_schemas: BTreeMap<String, Id>,
    pub prefix_items: Vec<Id>,
    pub items: Option<Id>,
    pub unevaluated_items: Option<Id>,
    pub contains: Option<Id>,
    /// Since draft 2020-12, `unevaluatedItems` skips the items that match `contains`.
    pub contains_evaluates: bool,
    /// Includes the target of `$ref`.
    pub all_of: Vec<Id>,
    pub any_of: Vec<Id>,
    pub one_of: Vec<Id>,
    pub not: Option<Id>,
    pub condition: Option<Id>,
    pub then: Option<Id>,
    pub otherwise: Option<Id>,
}

impl Node {
    pub(super) fn is_combined(&self) -> bool {
        !(self.all_of.is_empty() && self.any_of.is_empty() && self.one_of.is_empty())
    }

    /// All subschemas, each with a number for its keyword and with its property name, if any.
    pub(super) fn edges(&self) -> Vec<(usize, &str, Id)> {
        let maps = [&self.properties, &self.pattern_properties, &self.dependent_schemas];
        let lists = [
            self.additional_properties.as_slice(),
            self.unevaluated_properties.as_slice(),
            self.property_names.as_slice(),
            &self.prefix_items,
            self.items.as_slice(),
            self.unevaluated_items.as_slice(),
            self.contains.as_slice(),
            &self.all_of,
            &self.any_of,
            &self.one_of,
            self.not.as_slice(),
            self.condition.as_slice(),
            self.then.as_slice(),
            self.otherwise.as_slice(),
        ];
        let mut edges = Vec::new();
        for (keyword, map) in maps.into_iter().enumerate() {
            edges.extend(map.iter().map(|(name, id)| (keyword, name.as_str(), *id)));
        }
        for (keyword, list) in lists.into_iter().enumerate() {
            edges.extend(list.iter().map(|id| (maps.len() + keyword, "", *id)));
        }
        edges
    }

    /// The bytes that this subschema occupies without its children, at most.
    pub(super) fn footprint(&self) -> usize {
        let Assertions { values, pattern, required, dependent_required, .. } = &self.assertions;
        let names = required.iter().chain(pattern).chain(dependent_required.values().flatten());
        2 * size_of::<Node>()
            + names.map(|it| 96 + it.len()).sum::<usize>()
            + dependent_required.keys().map(|it| 512 + it.len()).sum::<usize>()
            + values.iter().flatten().map(value::footprint).sum::<usize>()
            + self.edges().iter().map(|it| if it.1.is_empty() { 16 } else { 128 + it.1.len() }).sum::<usize>()
    }
}

#[derive(PartialEq)]
pub(super) struct Graph {
    pub root: Id,
    pub nodes: Vec<Node>,
    /// For each node, the end of its chain of plain references; the node itself if it has other keywords.
    pub targets: Vec<Id>,
    /// The footprint of each node, which also measures the work of comparing it.
    pub sizes: Vec<usize>,
    /// Why records cannot be validated.
    pub unsupported: Option<String>,
}

impl Graph {
    pub(super) fn footprint(&self) -> usize {
        self.sizes.iter().sum()
    }
}
