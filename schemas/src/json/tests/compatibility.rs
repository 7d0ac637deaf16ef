//! The verdict and the reason of each compatibility rule.

use super::*;

/// A kind, a narrow schema and a wide one. The wide one reads the narrow one, and the reverse fails with that kind.
const RULES: &str = r##"
TYPE_NARROWED {"type":"integer"} {"type":"number"}
TYPE_NARROWED {"type":"string"} {"type":["string","null"]}
TYPE_CHANGED {"type":"string"} {"oneOf":[{"type":"null"},{"type":"string"}]}
ENUM_ARRAY_NARROWED {"const":1.0} {"enum":["a",1]}
MAXIMUM_DECREASED {"maximum":1} {"maximum":2}
MIN_LENGTH_INCREASED {"minLength":2} {"minLength":1}
MAX_ITEMS_ADDED {"maxItems":1} {}
MULTIPLE_OF_EXPANDED {"multipleOf":0.3} {"multipleOf":0.1}
PATTERN_ADDED {"pattern":"a"} {}
UNIQUE_ITEMS_ADDED {"uniqueItems":true} {}
REQUIRED_ATTRIBUTE_ADDED {"required":["a"]} {}
PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL {"properties":{"a":{"type":"null"}}} {"properties":{"b":{}}}
PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL {"additionalProperties":false} {"properties":{"a":{}},"additionalProperties":false}
PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL {"properties":{"a":{"const":1}},"patternProperties":{"a":{"type":"number"}}} {"patternProperties":{"a":{"type":"number"}}}
PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL {"additionalProperties":{"const":1}} {"properties":{"a":{}},"additionalProperties":{"const":1}}
ADDITIONAL_PROPERTIES_REMOVED {"additionalProperties":false} {}
ADDITIONAL_ITEMS_NARROWED {"items":[{}],"additionalItems":{"const":1}} {"items":[{}]}
ITEM_ADDED_TO_OPEN_CONTENT_MODEL {"items":[{},{"const":1}]} {"items":[{}]}
DEPENDENCY_ARRAY_EXTENDED {"dependencies":{"a":["b","c"]}} {"dependencies":{"a":["b"]}}
DEPENDENCY_SCHEMA_ADDED {"dependencies":{"a":{"required":["b"]}}} {}
SUM_TYPE_NARROWED {"anyOf":[{"type":"null"},{"type":"array"}]} {"type":["null","array","string"]}
PRODUCT_TYPE_EXTENDED {"allOf":[{"minimum":1},{"maximum":2}]} {"allOf":[{"maximum":2}]}
COMBINED_TYPE_CHANGED {"oneOf":[{"minimum":1},{"maximum":2}]} {"anyOf":[{"maximum":2},{"minimum":1}]}
NOT_TYPE_EXTENDED {"not":{"type":"number"}} {"not":{"type":"integer"}}
CONDITION_CHANGED {"if":{"const":1},"then":false} {}
CONTAINS_CHANGED {"contains":{"const":1}} {"contains":{}}
MAX_ITEMS_DECREASED {"items":{"$ref":"#"},"maxItems":1} {"items":{"items":{"$ref":"#"}},"maxItems":2}
"##;

#[test]
fn widening_is_compatible_and_narrowing_reports_its_kind() {
    for rule in RULES.trim().lines() {
        let words: Vec<_> = rule.split(' ').collect();
        let [narrow, wide] = [words[1], words[2]].map(|it| Schema::parse(it, &[], true).unwrap());
        assert_eq!(reasons(&wide, &narrow), [""; 0], "{rule}");
        let found = reasons(&narrow, &wide).join("\n");
        assert!(found.starts_with(&format!("{} at #/", words[0])), "{rule}: {found}");
    }
}

/// redpanda 4120: a null default and a missing default were confused.
#[test]
fn a_null_default_lets_a_property_become_required() {
    let old = schema(&json!({"additionalProperties": false}));
    let new = |property| schema(&json!({"properties": {"a": property}, "required": ["a"]}));
    assert!(reasons(&new(json!({"default": null})), &old).is_empty());
    assert!(reasons(&new(json!({})), &old)[0].starts_with("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"));
}

/// schema-registry 253: a change of a record inside a union was missed.
#[test]
fn a_change_of_a_referenced_object_in_a_union_is_reported() {
    let root = json!({"oneOf": [{"type": "null"}, {"$ref": "b"}]});
    let [old, new] = ["string", "number"]
        .map(|name| parse(&root, &[("b", json!({"type": "object", "properties": {"a": {"type": name}}}))]).unwrap());
    let expected =
        "TYPE_CHANGED at #/oneOf/1/properties/a: the reader has the types [number], and the writer has [string]";
    assert_eq!(reasons(&new, &old)[1], expected);
}

#[test]
fn a_verdict_that_relies_on_a_failed_assumption_is_discarded() {
    let [old, new] = [2, 1].map(|max| {
        let object = json!({"type": "object", "properties": {"a": {"$ref": "#/list"}, "b": {"maximum": max}}});
        let properties = json!({"a": {"anyOf": [{"$ref": "#/object"}, {"type": "object"}]}, "b": {"$ref": "#/list"}});
        schema(&json!({"object": object, "list": {"items": {"$ref": "#/object"}}, "properties": properties}))
    });
    assert!(reasons(&new, &old)[0].starts_with("MAXIMUM_DECREASED at #/properties/b/items/properties/b"));
}
