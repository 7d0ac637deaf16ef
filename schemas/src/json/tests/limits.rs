//! Hostile schemas and records end quickly, and ordinary ones stay within their budget.

use super::*;

/// `length` definitions, each of which `link` builds from a reference to the next.
fn chain(length: usize, link: fn(Value) -> Value, last: Value) -> Schema {
    let links = (1..=length).map(|next| link(json!({"$ref": format!("#/d/{next}")})));
    schema(&json!({"$ref": "#/d/0", "d": Value::from_iter(links.chain([last]))}))
}

fn nested(depth: usize, open: &str, core: &str, close: &str) -> String {
    [&open.repeat(depth), core, &close.repeat(depth)].concat()
}

#[test]
fn deep_or_large_input_is_rejected() {
    let any = schema(&json!(true));
    let deep = nested(10_000, r#"{"not":"#, "{}", "}");
    assert_fails(Schema::parse(&deep, &[], true), "recursion limit");
    assert_fails(check(&any, &deep), "recursion limit");
    assert_eq!(decode(deep.as_bytes()).unwrap(), deep);
    let deepest = nested(126, r#"{"not":"#, "{}", "}");
    assert_eq!(Schema::parse(&deepest, &[], true).unwrap().normalized(), deepest);
    assert_fails(crate::Schema::parse(crate::Format::Json, &" ".repeat(100_000_000), &[]), "the limit is");
    assert_fails(check(&any, " ".repeat(MAX_PAYLOAD_BYTES + 1)), "the limit is");
    assert_fails(check(&any, format!("[{}0]", "0,".repeat(MAX_VALUES))), "250000 values");
    assert_fails(parse(&json!({"allOf": vec![json!({}); 30_000]}), &[]), "30000 subschemas");
}

#[test]
fn cycles_and_long_chains_do_not_overflow_the_stack() {
    assert_fails(parse(&json!({"$ref": "#"}), &[]), "cycle");
    assert_fails(parse(&json!({"$ref": "a"}), &[("a", json!({"$ref": "b"})), ("b", json!({"$ref": "a"}))]), "cycle");
    assert_fails(check(&chain(5_000, |next| next, json!({"type": "null"})), 1), "want null");
    let links: [fn(Value) -> Value; 4] = [
        |next| json!({"properties": {"a": next}}),
        |next| json!({"anyOf": [next]}),
        |next| json!({"not": next}),
        |next| json!({"dependencies": {"a": next}}),
    ];
    for link in links {
        let [old, new] = [1, 2].map(|max| chain(400, link, json!({"maximum": max})));
        assert_eq!(new.incompatibilities(&old, &mut Budget::for_comparisons()), Err(Error::TooExpensive));
    }
    for link in &links[1..] {
        assert_fails(check(&schema(&link(json!({"$ref": "#"}))), r#"{"a":1}"#), "$ref cycle");
    }
}

#[test]
fn exponential_validation_exhausts_the_budget() {
    let fan_out = chain(60, |next| json!({"allOf": [next, next]}), json!({"type": "integer"}));
    assert_eq!(check(&fan_out, 1), Err(Error::TooExpensive));
    let branch = json!({"type": "array", "items": {"$ref": "#"}});
    assert_eq!(
        check(&schema(&json!({"anyOf": [branch, branch]})), nested(100, "[", "1", "]")),
        Err(Error::TooExpensive)
    );
}

#[test]
fn comparisons_are_memoized_and_bounded() {
    let [old, new] = [1, 2].map(|max| chain(60, |next| json!({"items": [next, next]}), json!({"maximum": max})));
    assert_eq!((reasons(&new, &old).len(), reasons(&old, &new).len()), (0, 1));
    let union =
        |range: std::ops::Range<u32>| schema(&json!({"oneOf": Value::from_iter(range.map(|it| json!({"const": it})))}));
    let compare = |reader, writer| union(reader).incompatibilities(&union(writer), &mut Budget::new(5_000_000));
    assert_eq!(compare(0..1_001, 0..1_000), Ok(vec![]));
    assert_eq!(compare(0..1_000, 1_000..2_000), Err(Error::TooExpensive));
    assert_eq!(compare(0..2, 2..100).unwrap().len(), crate::limits::MAX_REASONS);
}

#[test]
fn a_deep_record_of_a_tagged_recursive_union_is_valid() {
    let branch = |tag| json!({"type": "object", "properties": {"arg": {"$ref": "#"}, "op": {"const": tag}}});
    let expression = schema(&json!({"oneOf": [branch("abs"), branch("neg"), {"type": "number"}]}));
    check(&expression, nested(127, r#"{"arg":"#, "1", r#","op":"neg"}"#)).unwrap();
    assert_fails(check(&expression, r#"{"arg":null,"op":"neg"}"#), "arg: null");
}

#[test]
fn large_enums_and_unique_items_are_not_quadratic() {
    let values = Value::from_iter((0..20_000).map(|it| it * 7_919 % 20_000));
    check(&schema(&json!({"uniqueItems": true, "items": {"enum": values}})), values).unwrap();
}

#[test]
fn patterns_are_bounded_in_time_and_memory() {
    let pattern = |text: &str| schema(&json!({"pattern": text}));
    let record = json!("a".repeat(50_000) + "!");
    assert_fails(check(&pattern("^(a+)+$"), &record), "does not match");
    assert_eq!(check(&pattern("a[ab]{3000}c"), &record), Err(Error::TooExpensive));
    check(&pattern("^[ab]{1,3000}"), &record).unwrap();
    check(&pattern(&nested(24, "(", "a", ")+")), &record).unwrap();
    assert!(pattern("[ab]*a[ab]{20}c").footprint() > 2 << 20);
    for huge in ["((a{9999}){9999}){9999}", "a{250000}b{0,50000}", &r"(?i)\p{Any}".repeat(500), &"a".repeat(20_000)] {
        assert_fails(check(&pattern(huge), json!("a")), "rewrite the pattern");
    }
    let many = (0..200).map(|it| json!({"pattern": format!("[ab]{{20}}{it}")}));
    assert_fails(check(&schema(&json!({"anyOf": Value::from_iter(many)})), json!("a")), "too much memory");
}

#[test]
fn an_ordinary_record_takes_a_tenth_of_its_budget() {
    let item = json!({"required": ["n"], "properties": {"n": {"oneOf": [{"type": "null"}, {"minimum": 1}]}}});
    let schema = schema(&json!({"properties": {"id": {"pattern": r"^[A-Z]{2}-\d+$"}, "items": {"items": item}}}));
    let record = br#"{"id":"AB-1234","items":[{"n":1},{"n":2}]}"#;
    schema.check(record, &mut Budget::new(20 * record.len() as u64)).unwrap();
}
