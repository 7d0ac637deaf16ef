//! Schemas of all formats with a payload, and records of `_schemas`. A zero byte separates the two parts of the input.

use jackdaw_schemas::framing::{FIRST_MESSAGE, Framed};
use jackdaw_schemas::registry::Registry;
use jackdaw_schemas::{Budget, Format, Schema};

const EXAMPLES: [(Format, &str); 3] = [
    (
        Format::Avro,
        r#"{"type":"record","name":"a.R","fields":[{"name":"text","type":"string"},{"name":"next","type":["null","R"],"default":null},
        {"name":"list","type":{"type":"array","items":"long"}},{"name":"map","type":{"type":"map","values":"double"},"default":{}},
        {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2},"default":"a"}]}"#,
    ),
    (
        Format::Json,
        r##"{"properties":{"text":{"pattern":"^a+"},"next":{"anyOf":[{"$ref":"#"},{"enum":[null]}]},
        "list":{"items":{"multipleOf":1},"uniqueItems":true}},"required":["text"],"additionalProperties":false}"##,
    ),
    (
        Format::Protobuf,
        r#"syntax="proto3"; package a; import "google/protobuf/timestamp.proto"; enum E { A=0; } message R { string text=1;
        oneof o { R next=2; E e=3; } repeated sint64 list=4; map<string,double> map=5; google.protobuf.Timestamp at=6; }"#,
    ),
];
const VALUE: &str = r#"{"text":"a","next":{"text":"ab","list":[]},"list":[1,-2],"map":{"k":1.5}}"#;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let key = br#"{"keytype":"SCHEMA","subject":":.c:s","version":1}"#;
    let mut seeds = vec![[key, &br#"{"id":1,"schema":"x","metadata":{"tags":[1]},"deleted":true}"#[..]].join(&0)];
    for (format, text) in EXAMPLES {
        let schema = Schema::parse(format, text, &[]).expect("the example is valid");
        let payload = schema.encode(FIRST_MESSAGE, VALUE).unwrap_or_else(|_| VALUE.into());
        seeds.extend(
            [text.to_owned()].into_iter().chain(schema.serialized()).map(|it| [it.as_bytes(), &payload].join(&0)),
        );
    }
    seeds
}

pub(crate) fn run(input: &[u8]) {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let (text, payload) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let mut registry = Registry::default();
    _ = registry.apply(0, text, Some(payload));
    assert_eq!(Registry::from_backup(&registry.to_backup()).map(|it| it.version_count()), Ok(registry.version_count()));
    _ = Framed::parse(payload, None).map(|it| it.payload(Format::Protobuf));

    let text = String::from_utf8_lossy(text);
    for schema in Format::ALL.into_iter().filter_map(|format| Schema::parse(format, &text, &[]).ok()) {
        let stored = Schema::parse(schema.format(), &schema.canonical(), &[]).expect("the stored text parses");
        assert_eq!(stored.lookup_key(), schema.lookup_key());
        let budget = || Budget::for_bytes(input.len());
        _ = stored.incompatibilities(&schema, &mut budget());
        let is_valid = |it: &Schema, payload: &[u8]| it.check(FIRST_MESSAGE, payload, &mut budget()).is_ok();
        assert_eq!(is_valid(&stored, payload), is_valid(&schema, payload));
        let json = schema.decode(FIRST_MESSAGE, payload).unwrap_or_else(|_| String::from_utf8_lossy(payload).into());
        if let Ok(encoded) = schema.encode(FIRST_MESSAGE, &json) {
            assert!(is_valid(&schema, &encoded));
        }
    }
}
