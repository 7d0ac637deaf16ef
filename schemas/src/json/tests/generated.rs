//! Properties of generated schemas and records.

use jackdaw_test_seeds::seeds;
use rand::prelude::*;

use super::*;

fn name(rng: &mut StdRng) -> &'static str {
    ["a", "b", "ab"].choose(rng).unwrap()
}

fn record(rng: &mut StdRng, depth: u32) -> Value {
    match rng.random_range(0..if depth == 0 { 3 } else { 7 }) {
        0 => [json!(null), json!(true), json!(1.5)].choose(rng).unwrap().clone(),
        1 => rng.random_range(0..4).into(),
        2 => name(rng).into(),
        3 | 4 => (0..rng.random_range(0..4)).map(|_| record(rng, depth - 1)).collect(),
        _ => (0..rng.random_range(0..4)).map(|_| (name(rng), record(rng, depth - 1))).collect(),
    }
}

fn keyword(rng: &mut StdRng, depth: u32) -> (&'static str, Value) {
    let sub = |rng: &mut StdRng| subschema(rng, depth - 1);
    let recursive = |rng: &mut StdRng| if rng.random_ratio(1, 6) { json!({"$ref": "#"}) } else { sub(rng) };
    let (keywords, value): (&[_], _) = match rng.random_range(0..if depth == 0 { 8 } else { 22 }) {
        0 | 1 => (&["type"], graph::Types::NAMED.sample(rng, 3).map(|it| it.0).collect()),
        2 => return (graph::BOUNDS.choose(rng).unwrap().keyword, rng.random_range(0..3).into()),
        3 => (&["multipleOf", "minContains", "maxContains", "const"], rng.random_range(1..3).into()),
        4 => (&["enum"], json!([false, record(rng, 1)])),
        5 => (&["required"], json!([name(rng)])),
        6 => (&["pattern"], name(rng).into()),
        7 => (&["uniqueItems"], true.into()),
        8 => (&["dependencies", "dependentRequired"], json!({name(rng): [name(rng)]})),
        9..=11 => (&["properties", "patternProperties"], json!({name(rng): recursive(rng), name(rng): sub(rng)})),
        12 | 13 => (&["additionalProperties", "items", "contains", "propertyNames"], recursive(rng)),
        14 | 15 => (&["unevaluatedProperties", "unevaluatedItems"], sub(rng)),
        16 => (&["dependentSchemas"], json!({name(rng): sub(rng)})),
        17 | 18 => (&["not", "if", "then", "else"], sub(rng)),
        _ => (&["allOf", "anyOf", "oneOf", "prefixItems"], (0..rng.random_range(1..3)).map(|_| sub(rng)).collect()),
    };
    (keywords.choose(rng).unwrap(), value)
}

fn subschema(rng: &mut StdRng, depth: u32) -> Value {
    match rng.random_range(0..4) {
        0 => rng.random_bool(0.5).into(),
        count => (0..count).map(|_| keyword(rng, depth)).collect(),
    }
}

fn root(rng: &mut StdRng) -> Value {
    let draft = *["http://json-schema.org/draft-07/schema#", DRAFT_2019, DRAFT_2020].choose(rng).unwrap();
    (0..4).map(|_| keyword(rng, 2)).chain([("$schema", draft.into())]).collect()
}

/// Changes one place. The result may be malformed.
fn mutate(rng: &mut StdRng, value: &mut Value) {
    match value {
        Value::Object(members) if !members.is_empty() && rng.random_ratio(4, 5) => {
            let key = members.keys().choose(rng).unwrap().clone();
            if rng.random_ratio(1, 4) { members.retain(|it, _| *it != key) } else { mutate(rng, &mut members[&key]) }
        }
        Value::Object(_) => {
            let (key, member) = keyword(rng, 1);
            value[key] = member;
        }
        Value::Array(items) => items.choose_mut(rng).into_iter().for_each(|it| mutate(rng, it)),
        Value::Number(_) => *value = rng.random_range(1..4).into(),
        Value::String(_) => *value = name(rng).into(),
        _ => *value = subschema(rng, 1),
    }
}

#[test]
fn validation_agrees_with_boon_on_the_whole_schema() {
    let mut verdicts = [0; 2];
    for seed in seeds(600) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let root = root(rng);
        let (ours, mut compiler, mut theirs) = (schema(&root), boon::Compiler::new(), boon::Schemas::new());
        compiler.add_resource("schema:root", root.clone()).unwrap();
        let index = compiler.compile("schema:root", &mut theirs).unwrap();
        for record in (0..20).map(|_| record(rng, 2)) {
            let valid = theirs.validate(&record, index).is_ok();
            assert_eq!(check(&ours, &record).is_ok(), valid, "seed {seed}: {record} with {root}");
            verdicts[usize::from(valid)] += 1;
        }
    }
    assert!(verdicts.iter().all(|it| *it > 2_000), "{verdicts:?}");
}

/// Confluent's rules are looser in two cases, which the property therefore avoids: it has no defaults, and no `oneOf`
/// whose branches can overlap.
#[test]
fn a_compatible_reader_accepts_the_records_of_the_writer() {
    let exceptions = [
        (json!({"required": ["a"], "properties": {"a": {"default": 1}}}), json!({}), "{}"),
        (json!({"oneOf": [{"type": "integer"}, {"type": "number"}]}), json!({"type": "integer"}), "1"),
    ];
    for (new, old, record) in exceptions {
        assert!(reasons(&schema(&new), &schema(&old)).is_empty() && check(&schema(&new), record).is_err());
    }
    let mut verdicts = [0; 2];
    for seed in seeds(400) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let first = root(rng);
        let mut second = first.clone();
        mutate(rng, &mut second);
        let [Ok(first), Ok(second)] = [first, second].map(|it| parse(&disjoint(it), &[])) else { continue };
        for (new, old) in [(&first, &second), (&second, &first)] {
            let compatible = reasons(new, old).is_empty();
            verdicts[usize::from(compatible)] += 1;
            for record in (0..30).map(|_| record(rng, 2)).filter(|it| compatible && check(old, it).is_ok()) {
                assert_eq!(
                    check(new, &record),
                    Ok(()),
                    "seed {seed}: {record} from {} to {}",
                    old.canonical,
                    new.canonical
                );
            }
        }
    }
    assert!(verdicts.iter().all(|it| *it > 120), "{verdicts:?}");
}

/// Restricts the branches of each `oneOf` to different types.
fn disjoint(mut value: Value) -> Value {
    let branches = value.get_mut("oneOf").and_then(Value::as_array_mut).into_iter().flatten();
    for (branch, types) in branches.zip([["object", "number"], ["array", "string"]]) {
        *branch = json!({"type": types, "allOf": [branch]});
    }
    match value {
        Value::Array(items) => items.into_iter().map(disjoint).collect(),
        Value::Object(members) => members.into_iter().map(|(key, it)| (key, disjoint(it))).collect(),
        scalar => scalar,
    }
}

#[test]
fn corrupt_texts_never_panic_and_printed_texts_are_fixed_points() {
    for seed in seeds(400) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let [text, payload] = [root(rng), record(rng, 3)].map(|value| {
            let mut bytes = format!("{value:#}").into_bytes();
            let byte = *b" \"\\#/[{(-09e\xff".choose(rng).unwrap();
            *bytes.choose_mut(rng).unwrap() = byte;
            bytes
        });
        let decoded = decode(&payload);
        let Ok(schema) = Schema::parse(&String::from_utf8_lossy(&text), &[], true) else { continue };
        assert!(schema.check(&payload, &mut Budget::for_bytes(0)).is_err() || decoded.is_ok(), "seed {seed}");
        for print in [Schema::canonical, Schema::normalized] {
            let mut reparsed = Schema::parse(&print(&schema), &[], true).unwrap();
            assert_eq!(print(&reparsed), print(&schema), "seed {seed}");
            // An unused node bypasses the shortcut for equal graphs.
            reparsed.graph.nodes.push(graph::Node::default());
            assert_eq!(reasons(&reparsed, &schema), [""; 0], "seed {seed}: {}", schema.canonical);
        }
    }
}
