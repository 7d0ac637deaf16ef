//! Properties of generated schemas and payloads.

use jackdaw_test_seeds::seeds;
use rand::prelude::*;

use super::*;
use crate::avro::binary::{write_bytes, write_integer};
use crate::avro::{Kind, TypeId};

const PRIMITIVES: [&str; 8] = ["null", "boolean", "int", "long", "float", "double", "string", "bytes"];

/// Each seed has one schema. `noise` changes some decisions, which yields a relative of that schema.
fn schema(seed: u64, depth: usize, noise: &mut Option<StdRng>) -> Value {
    let mut rng = SmallRng::seed_from_u64(seed);
    let children: [u64; 3] = rng.random();
    let [kind, count, flags, renamed] = [if depth < 3 { 22 } else { 11 }, 3, 64, 2].map(|limit: usize| {
        let changed = noise.as_mut().and_then(|it| it.random_ratio(1, 5).then(|| it.random_range(0..limit)));
        changed.unwrap_or(rng.random_range(0..limit))
    });
    let name = format!("N{seed}");
    let mut child = |index: usize| schema(children[index], depth + 1, noise);
    let ty = match kind {
        0..8 => return json!(PRIMITIVES[kind]),
        8 => return json!({"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": count}),
        9 => json!({"type": "fixed", "size": count}),
        10 => with(enumeration(&["A", "B", "C"][..=count]), "default", json!((flags < 32).then_some("A"))),
        11 => return array(child(0)),
        12 => return json!({"type": "map", "values": child(0)}),
        13..17 => {
            let mut names = std::collections::HashSet::new();
            let branches = (0..=count).map(child).chain([json!("null")]).filter(|it| !it.is_array());
            return branches
                .filter(|it| names.insert(it.get("name").or(it.get("type")).unwrap_or(it).to_string()))
                .collect();
        }
        _ => {
            let field = |index| match flags >> (2 * index) & 3 {
                0 => json!({"name": format!("f{index}"), "type": child(index), "default": null}),
                1 => json!({"name": format!("g{index}"), "type": child(index), "aliases": [format!("f{index}")]}),
                2 if index == 2 => {
                    json!({"name": "next", "type": ["null", format!("{name}_{renamed}")], "default": null})
                }
                _ => json!({"name": format!("f{index}"), "type": child(index)}),
            };
            json!({"type": "record", "fields": (0..=count).map(field).collect::<Value>()})
        }
    };
    with(with(ty, "name", json!(format!("{name}_{renamed}"))), "aliases", json!([format!("{name}_0")]))
}

/// A value as a reader sees it, apart from what cannot affect resolution.
enum Datum {
    Primitive(&'static str),
    Binary { is_text: bool },
    Fixed(String, usize),
    Symbol(String, String),
    Collection(&'static str, Vec<Datum>),
    Record(String, Vec<(String, Datum)>),
}

/// Appends a random value to `out`.
fn datum(schema: &Schema, id: TypeId, rng: &mut StdRng, out: &mut Vec<u8>) -> Datum {
    let ty = &schema.types[id];
    let mut number = |limit: usize| {
        let number = rng.random_range(0..limit);
        write_integer(out, number as i64);
        number
    };
    match &ty.kind {
        Kind::Null => {}
        Kind::Boolean => out.push(rng.random_range(0..2)),
        Kind::Int => write_integer(out, rng.random::<i32>().into()),
        Kind::Long => write_integer(out, rng.random::<i64>() >> rng.random_range(0..64)),
        Kind::Float => out.extend(f32::from_bits(rng.random()).max(f32::NEG_INFINITY).to_le_bytes()),
        Kind::Double => out.extend(f64::from_bits(rng.random()).max(f64::NEG_INFINITY).to_le_bytes()),
        Kind::String | Kind::Bytes => {
            let is_text = matches!(ty.kind, Kind::String) || rng.random();
            write_bytes(
                out,
                if is_text { ["A", "NaN", "1.5", "é\""].choose(rng).unwrap().as_bytes() } else { b"\xfe" },
            );
            return Datum::Binary { is_text };
        }
        Kind::Fixed(size) => {
            out.extend((0..*size).map(|_| rng.random::<u8>()));
            return Datum::Fixed(ty.name.clone(), *size);
        }
        Kind::Enum { symbols, .. } => return Datum::Symbol(ty.name.clone(), symbols[number(symbols.len())].clone()),
        Kind::Union(branches) => return datum(schema, branches[number(branches.len())], rng, out),
        Kind::Array(item) | Kind::Map(item) => {
            let mut items = Vec::new();
            for _ in 0..number(3) {
                if matches!(ty.kind, Kind::Map(_)) {
                    write_bytes(out, ["f0", "f1", "null", "map"].choose(rng).unwrap().as_bytes());
                }
                items.push(datum(schema, *item, rng, out));
            }
            out.extend((!items.is_empty()).then_some(0));
            return Datum::Collection(ty.kind.keyword(), items);
        }
        Kind::Record { fields, .. } => {
            return Datum::Record(
                ty.name.clone(),
                fields.iter().map(|it| (it.name.clone(), datum(schema, it.ty, rng, out))).collect(),
            );
        }
    }
    Datum::Primitive(ty.kind.keyword())
}

/// Where the rules of Java and Confluent accept a pair although reading can fail or change a value.
#[derive(Debug, PartialEq)]
enum Exception {
    /// Bytes that are not UTF-8 are read as a string.
    BytesAsString,
    /// A new field's default does not have the field's type.
    InvalidDefault,
}

/// The specification's schema resolution, for one value. Logical types take no part in it.
fn reads(schema: &Schema, id: TypeId, datum: &Datum, exceptions: &mut Vec<Exception>) -> bool {
    let ty = &schema.types[id];
    let is_called = |name: &String| ty.name == *name || ty.attributes.aliases.contains(name);
    match (&ty.kind, datum) {
        (Kind::Union(branches), _) => branches.iter().any(|it| reads(schema, *it, datum, exceptions)),
        (_, Datum::Primitive(name)) => {
            ty.name == *name || PRIMITIVES[2..6].iter().skip_while(|it| *it != name).any(|it| ty.name == *it)
        }
        (Kind::Bytes, Datum::Binary { .. }) => true,
        (Kind::String, Datum::Binary { is_text }) => {
            exceptions.extend((!is_text).then_some(Exception::BytesAsString));
            true
        }
        (Kind::Fixed(size), Datum::Fixed(name, length)) => is_called(name) && size == length,
        (Kind::Enum { symbols, default }, Datum::Symbol(name, symbol)) => {
            is_called(name) && (symbols.contains(symbol) || default.is_some())
        }
        (Kind::Array(item), Datum::Collection("array", items)) | (Kind::Map(item), Datum::Collection("map", items)) => {
            items.iter().all(|it| reads(schema, *item, it, exceptions))
        }
        (Kind::Record { fields, .. }, Datum::Record(name, values)) if is_called(name) => fields.iter().all(|field| {
            if let Some((_, value)) =
                values.iter().find(|(it, _)| *it == field.name || field.attributes.aliases.contains(it))
            {
                return reads(schema, field.ty, value, exceptions);
            }
            // Every generated default is null.
            if !reads(schema, field.ty, &Datum::Primitive("null"), exceptions) {
                exceptions.push(Exception::InvalidDefault);
            }
            field.default.is_some()
        }),
        _ => false,
    }
}

#[test]
fn a_backward_compatible_schema_reads_old_records() {
    let (mut verdicts, mut exceptions) = ([0; 2], Vec::new());
    for seed in seeds(4_000) {
        let rng = &mut StdRng::seed_from_u64(seed);
        let (old, new) = (schema(seed, 0, &mut None), schema(seed, 0, &mut Some(StdRng::seed_from_u64(seed))));
        if old == new {
            continue;
        }
        let (writer, reader) = (parse(&old), parse(&new));
        let is_compatible = reader.incompatibilities(&writer, &mut Budget::for_comparisons()).unwrap().is_empty();
        verdicts[usize::from(is_compatible)] += 1;
        for _ in 0..if is_compatible { 20 } else { 0 } {
            let datum = datum(&writer, writer.root, rng, &mut Vec::new());
            assert!(reads(&reader, reader.root, &datum, &mut exceptions), "seed {seed}: {new} cannot read {old}");
        }
    }
    assert!(verdicts.iter().all(|it| *it > 300), "{verdicts:?}");
    assert!(exceptions.contains(&Exception::BytesAsString) && exceptions.contains(&Exception::InvalidDefault));
}

#[test]
fn encoding_a_decoded_payload_restores_it() {
    for seed in seeds(1_000) {
        let (schema, rng) = (parse(&schema(seed, 0, &mut None)), &mut StdRng::seed_from_u64(seed));
        for _ in 0..10 {
            let mut payload = Vec::new();
            datum(&schema, schema.root, rng, &mut payload);
            assert_eq!(check(&schema, &payload), Ok(()), "seed {seed}");
            let json = decode(&schema, &payload).unwrap();
            serde_json::from_str::<&serde_json::value::RawValue>(&json).unwrap();
            assert_eq!(encode(&schema, &json), Ok(payload), "seed {seed}: {json}");
        }
    }
}

fn mutated(original: &[u8], rng: &mut StdRng) -> Vec<u8> {
    let mut bytes = original.to_vec();
    let start = rng.random_range(0..=bytes.len());
    let end = bytes.len().min(start + rng.random_range(0..3));
    let byte = if rng.random() { rng.random() } else { *b"\"\\/.,-0e[]{}".choose(rng).unwrap() };
    bytes.splice(start..end, vec![byte; rng.random_range(0..3)]);
    bytes
}

#[test]
fn printed_schemas_are_fixed_points_also_after_mutations() {
    for seed in seeds(500) {
        let (text, rng) = (schema(seed, 0, &mut None).to_string(), &mut StdRng::seed_from_u64(seed));
        let mutants = (0..5).map(|_| String::from_utf8_lossy(&mutated(text.as_bytes(), rng)).into_owned());
        for schema in mutants.chain([text.clone()]).flat_map(|it| Schema::parse(&it, &[])) {
            for print in [Schema::canonical, Schema::normalized] {
                assert_eq!(Schema::parse(&print(&schema), &[]).map(|it| print(&it)), Ok(print(&schema)), "seed {seed}");
            }
        }
    }
}

#[test]
fn mutated_payloads_and_json_are_handled_consistently() {
    for seed in seeds(1_000) {
        let (schema, rng) = (parse(&schema(seed, 0, &mut None)), &mut StdRng::seed_from_u64(seed));
        let mut payload = Vec::new();
        datum(&schema, schema.root, rng, &mut payload);
        let json = decode(&schema, &payload).unwrap();
        for _ in 0..10 {
            let mutant = mutated(&payload, rng);
            let (checked, decoded) = (check(&schema, &mutant), decode(&schema, &mutant));
            assert!(checked.is_ok() == decoded.is_ok() || decoded == Err(Error::TooExpensive), "seed {seed}");
            if let Ok(encoded) = encode(&schema, &String::from_utf8_lossy(&mutated(json.as_bytes(), rng))) {
                assert_eq!(check(&schema, &encoded), Ok(()), "seed {seed}");
            }
        }
    }
}
