//! The compatibility rule of each keyword, with Confluent's names for the kinds of change.

use serde_json::Value;

use super::{Claim, Comparison, Outcome, Subschema};
use crate::error::{Error, excerpt};
use crate::json::graph::{Assertions, Id, Types};
use crate::json::value::{is_multiple, order, quote};

impl Comparison<'_> {
    pub(super) fn keywords(&mut self, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        self.values(&reader.assertions, &writer.assertions, types);
        let types = types.and(reader.assertions.types);
        self.bounds(&reader.assertions, &writer.assertions, types);
        if types.overlaps(Types::OBJECT) {
            self.required(reader, writer);
            let removed = writer.properties.keys().filter(|it| !reader.properties.contains_key(*it));
            for name in reader.properties.keys().chain(removed) {
                if self.failed && self.quiet {
                    return Ok(());
                }
                self.enter(&format_args!("properties/{name}"));
                self.property(name, reader, writer)?;
                self.path.pop();
            }
            self.other_properties(reader, writer)?;
        }
        if types.overlaps(Types::ARRAY) {
            self.items(reader, writer)?;
            self.contains(reader, writer)?;
        }
        self.conditions(reader, writer, types)
    }

    fn values(&mut self, reader: &Assertions, writer: &Assertions, types: Types) {
        if let (Some(ours), Some(theirs)) = (&reader.values, &writer.values) {
            let lacks = |all: &[Value], value| all.binary_search_by(|it| order(it, value, &mut 0)).is_err();
            if let Some(lost) = theirs.iter().find(|it| types.contains(Types::of(it)) && lacks(ours, it)) {
                let kind =
                    if ours.iter().any(|it| lacks(theirs, it)) { "ENUM_ARRAY_CHANGED" } else { "ENUM_ARRAY_NARROWED" };
                return self.report(kind, format_args!("the reader lacks the writer's value {}", quote(lost)));
            }
        }
        if !reader.types.contains(types) {
            let kind = if types.contains(reader.types) { "TYPE_NARROWED" } else { "TYPE_CHANGED" };
            let [ours, theirs] = [reader.types, types].map(|it| it.names().join(", "));
            self.report(kind, format_args!("the reader has the types [{ours}], and the writer has [{theirs}]"));
        } else if reader.values.is_some() && writer.values.is_none() {
            self.added("ENUM_ARRAY_NARROWED", "enum or const");
        }
    }

    fn added(&mut self, kind: &str, keyword: &str) {
        self.report(kind, format_args!("the reader has {keyword}, and the writer does not"));
    }

    fn narrowed(&mut self, kind: &str, keyword: &str) {
        self.report(kind, format_args!("the reader's {keyword} may reject values that the writer allows"));
    }

    fn bounds(&mut self, reader: &Assertions, writer: &Assertions, types: Types) {
        for &(bound, ours) in reader.bounds.iter().filter(|it| types.overlaps(it.0.applies_to)) {
            let (kind, keyword) = (bound.kind, bound.keyword);
            match writer.bounds.iter().find(|it| it.0 == bound) {
                None => self.added(&format!("{kind}_ADDED"), keyword),
                Some(&(_, theirs)) if ours != theirs && (ours < theirs) == bound.upper => self.report(
                    &format!("{kind}_{}", if bound.upper { "DECREASED" } else { "INCREASED" }),
                    format_args!("the reader's {keyword} is {ours}, and the writer's is {theirs}"),
                ),
                Some(_) => {}
            }
        }
        match (reader.multiple_of.as_ref().filter(|_| types.overlaps(Types::NUMBER)), &writer.multiple_of) {
            (Some(_), None) => self.added("MULTIPLE_OF_ADDED", "multipleOf"),
            (Some(ours), Some(theirs)) if !is_multiple(theirs, ours) => self.report(
                if is_multiple(ours, theirs) { "MULTIPLE_OF_EXPANDED" } else { "MULTIPLE_OF_CHANGED" },
                format_args!("the reader's multipleOf is {ours}, and the writer's is {theirs}"),
            ),
            _ => {}
        }
        match (reader.pattern.as_ref().filter(|_| types.overlaps(Types::STRING)), &writer.pattern) {
            (Some(_), None) => self.added("PATTERN_ADDED", "a pattern"),
            (Some(ours), Some(theirs)) if ours != theirs => self.narrowed("PATTERN_CHANGED", "pattern"),
            _ => {}
        }
        if types.overlaps(Types::ARRAY) && reader.unique_items && !writer.unique_items {
            self.added("UNIQUE_ITEMS_ADDED", "uniqueItems");
        }
    }

    fn required(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) {
        for name in reader.assertions.required.difference(&writer.assertions.required) {
            let declared = reader.properties.get(name);
            if declared.is_some_and(|id| reader.schema.graph.nodes[id.0].has_default || reader.at(*id).has_default) {
                continue;
            }
            let known = writer.properties.contains_key(name) || writer.at(writer.additional_properties).id == Id::ANY;
            let kind =
                if known { "REQUIRED_ATTRIBUTE_ADDED" } else { "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL" };
            self.report(
                kind,
                format_args!("the reader requires {} without a default, and the writer may omit it", excerpt(name)),
            );
        }
        for (name, ours) in reader.assertions.dependent_required.iter().filter(|it| !it.1.is_empty()) {
            let kind = match writer.assertions.dependent_required.get(name) {
                None => "DEPENDENCY_ARRAY_ADDED",
                Some(theirs) if ours.is_subset(theirs) => continue,
                Some(theirs) if theirs.is_subset(ours) => "DEPENDENCY_ARRAY_EXTENDED",
                Some(_) => "DEPENDENCY_ARRAY_CHANGED",
            };
            self.report(
                kind,
                format_args!("with {}, the reader requires properties that the writer may omit", excerpt(name)),
            );
        }
    }

    /// The subschemas that certainly apply to a property, and the unsupported patterns, which may apply too.
    fn applicable<'s>(&mut self, name: &Value, object: &'s Subschema<'_>) -> Result<(Vec<Id>, Vec<&'s String>), Error> {
        let mut certain = Vec::from_iter(name.as_str().and_then(|it| object.properties.get(it)).copied());
        let mut unknown = Vec::new();
        for (pattern, id) in &object.pattern_properties {
            match object.schema.compiled.matches(pattern, name, self.budget)? {
                Some(true) => certain.push(*id),
                Some(false) => {}
                None => unknown.push(pattern),
            }
        }
        Ok((certain, unknown))
    }

    fn property(&mut self, name: &str, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let key = Value::from(name);
        let (mut ours, unknown) = self.applicable(&key, &reader)?;
        if ours.is_empty() {
            ours.extend(reader.additional_properties);
        }
        // `other_properties` compares the patterns that both have.
        let unknown = unknown.into_iter().filter(|it| !writer.pattern_properties.contains_key(*it));
        ours.extend(unknown.map(|it| reader.pattern_properties[it]));
        let (mut theirs, unknown) = self.applicable(&key, &writer)?;
        if theirs.is_empty() {
            theirs.push(writer.additional_properties.filter(|_| unknown.is_empty()).unwrap_or(Id::ANY));
        }
        let declared = (reader.properties.contains_key(name), writer.properties.contains_key(name));
        'ours: for id in ours {
            for other in &theirs[1..] {
                if self.reads(reader.at(id), writer.at(*other))? {
                    continue 'ours;
                }
            }
            self.member("PROPERTY", declared, reader.at(id), writer.at(theirs[0]))?;
        }
        Ok(())
    }

    /// Compares a property or an item of a tuple. The side that has not `declared` it passes its content model.
    fn member(&mut self, noun: &str, declared: (bool, bool), reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let (change, sentence) = match declared {
            (true, true) => return self.require(Claim::Reads, reader, writer, Types::ALL),
            _ if self.reads(reader, writer)? => return Ok(()),
            (true, _) if writer.id == Id::ANY => {
                ("ADDED_TO_OPEN", "only the reader declares it, and the writer's open content model allows any value")
            }
            (true, _) => (
                "ADDED_NOT_COVERED_BY_PARTIALLY_OPEN",
                "only the reader declares it, and the writer allows other values",
            ),
            _ if reader.id == Id::NEVER => {
                ("REMOVED_FROM_CLOSED", "only the writer declares it, and the reader's content model is closed")
            }
            _ => (
                "REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN",
                "only the writer declares it, and the reader rejects some values",
            ),
        };
        self.report(&format!("{noun}_{change}_CONTENT_MODEL"), format_args!("{sentence}"));
        Ok(())
    }

    fn additional(&mut self, kind: &str, keyword: &str, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        if reader.id != Id::NEVER && writer.id != Id::ANY {
            return self.descend(&keyword, reader, writer);
        }
        if !self.reads(reader, writer)? {
            self.narrowed(&format!("{kind}_{}", if reader.id == Id::NEVER { "REMOVED" } else { "NARROWED" }), keyword);
        }
        Ok(())
    }

    fn other_properties(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let (ours, theirs) = (reader.at(reader.additional_properties), writer.at(writer.additional_properties));
        self.additional("ADDITIONAL_PROPERTIES", "additionalProperties", ours, theirs)?;
        let removed = writer.pattern_properties.iter().filter(|it| !reader.pattern_properties.contains_key(it.0));
        for (pattern, &id) in reader.pattern_properties.iter().chain(removed) {
            self.enter(&format_args!("patternProperties/{pattern}"));
            match (reader.pattern_properties.contains_key(pattern), writer.pattern_properties.get(pattern)) {
                (true, Some(other)) => self.require(Claim::Reads, reader.at(id), writer.at(*other), Types::ALL)?,
                (false, _) => self.member("PROPERTY", (false, true), ours, writer.at(id))?,
                // A new pattern may overlap with any pattern of the writer.
                (true, None) => {
                    for other in writer.pattern_properties.values().chain([&theirs.id]) {
                        self.member("PROPERTY", (true, false), reader.at(id), writer.at(*other))?;
                    }
                }
            }
            self.path.pop();
        }
        for (name, id) in &reader.dependent_schemas {
            let other = writer.dependent_schemas.get(name).copied();
            if !self.holds(Claim::Reads, reader.at(*id), writer.at(other), Types::OBJECT)? {
                let kind = if other.is_some() { "DEPENDENCY_SCHEMA_CHANGED" } else { "DEPENDENCY_SCHEMA_ADDED" };
                self.narrowed(kind, &format!("dependency of {}", excerpt(name)));
            }
        }
        if !self.holds(
            Claim::Reads,
            reader.at(reader.property_names),
            writer.at(writer.property_names),
            Types::STRING,
        )? {
            self.narrowed("PROPERTY_NAMES_NARROWED", "propertyNames");
        }
        Ok(())
    }

    fn items(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let length = reader.prefix_items.len().max(writer.prefix_items.len());
        if length == 0 {
            return self.descend(&"items", reader.at(reader.items), writer.at(writer.items));
        }
        for index in 0..length {
            let (ours, theirs) = (reader.prefix_items.get(index).copied(), writer.prefix_items.get(index).copied());
            let declared = (ours.is_some(), theirs.is_some());
            self.enter(&format_args!("items/{index}"));
            self.member("ITEM", declared, reader.at(ours.or(reader.items)), writer.at(theirs.or(writer.items)))?;
            self.path.pop();
        }
        self.additional("ADDITIONAL_ITEMS", "additionalItems", reader.at(reader.items), writer.at(writer.items))
    }

    fn contains(&mut self, reader: Subschema<'_>, writer: Subschema<'_>) -> Outcome {
        let Some(id) = reader.contains else { return Ok(()) };
        let (ours, theirs) = (&reader.assertions, &writer.assertions);
        // A wider subschema matches more items, which can exceed a maximum.
        let claim = if ours.max_contains.is_some() { Claim::Same } else { Claim::Reads };
        if writer.contains.is_none()
            || ours.min_contains.unwrap_or(1) > theirs.min_contains.unwrap_or(1)
            || ours.max_contains.unwrap_or(usize::MAX) < theirs.max_contains.unwrap_or(usize::MAX)
            || !self.holds(claim, reader.at(id), writer.at(writer.contains), Types::ALL)?
        {
            self.narrowed("CONTAINS_CHANGED", "`contains`");
        }
        Ok(())
    }

    fn conditions(&mut self, reader: Subschema<'_>, writer: Subschema<'_>, types: Types) -> Outcome {
        // The writer must exclude all that the reader excludes, so the roles are swapped.
        let [ours, theirs] = [reader, writer].map(|it| it.at(it.not.unwrap_or(Id::NEVER)));
        if !self.holds(Claim::Reads, theirs, ours, types)? {
            self.narrowed("NOT_TYPE_EXTENDED", "`not`");
        }
        if let Some(id) = reader.condition {
            if writer.condition.is_some()
                && self.holds(Claim::Same, reader.at(id), writer.at(writer.condition), types)?
            {
                self.descend(&"then", reader.at(reader.then), writer.at(writer.then))?;
                self.descend(&"else", reader.at(reader.otherwise), writer.at(writer.otherwise))?;
            } else {
                self.narrowed("CONDITION_CHANGED", "`if`");
            }
        }
        // The meaning of these two depends on every other keyword.
        for (id, applies_to, kind, keyword) in [
            (reader.unevaluated_properties, Types::OBJECT, "UNEVALUATED_PROPERTIES_CHANGED", "unevaluatedProperties"),
            (reader.unevaluated_items, Types::ARRAY, "UNEVALUATED_ITEMS_CHANGED", "unevaluatedItems"),
        ] {
            if types.overlaps(applies_to)
                && reader.at(id).id != Id::ANY
                && !self.holds(Claim::Same, reader, writer, types)?
            {
                self.narrowed(kind, keyword);
            }
        }
        Ok(())
    }
}
