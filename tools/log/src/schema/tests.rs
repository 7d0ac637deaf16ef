use serde_json::json;

use super::*;

#[test]
fn every_line_of_the_tables_is_understood() {
    let known = ["bool", "int8", "int16", "uint16", "int32", "int64", "float64", "uuid", "string", "bytes"];
    fn plain(fields: &[Field]) -> Vec<&str> {
        fn of(kind: &Kind) -> Vec<&str> {
            match kind {
                Kind::Plain(name) => vec![name],
                Kind::Array(item) => of(item),
                Kind::Struct { fields, .. } => plain(fields),
            }
        }
        fields.iter().flat_map(|field| of(&field.kind)).collect()
    }
    for line in [tables::METADATA, tables::METADATA_2_8, tables::OFFSETS, tables::TRANSACTIONS, tables::SHARE].concat()
    {
        let shape = Shape::parse(line).unwrap_or_else(|| panic!("{line}"));
        for name in plain(&shape.fields) {
            assert!(known.contains(&name), "{name} in {line}");
        }
    }
}

#[test]
fn a_committed_offset_is_read_at_each_version() {
    let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x03";
    let v1 = b"\0\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06";
    let v3 = b"\0\x03\0\0\0\0\0\0\0\x09\0\0\0\x02\0\x01m\0\0\0\0\0\0\0\x05";
    let v4 = b"\0\x04\0\0\0\0\0\0\0\x09\0\0\0\x02\x02m\0\0\0\0\0\0\0\x05\0";
    let read = |value: &[u8]| {
        let (key, value) = coordinator(Topic::Offsets, key, Some(value)).unwrap();
        assert_eq!(Value::Object(key.fields), json!({"group": "g", "topic": "t", "partition": 3}));
        Value::Object(value.unwrap().fields)
    };
    assert_eq!(read(v1), json!({"offset": 9, "metadata": "", "commitTimestamp": 5, "expireTimestamp": 6}));
    let expected = json!({"offset": 9, "leaderEpoch": 2, "metadata": "m", "commitTimestamp": 5});
    assert_eq!((read(v3), read(v4)), (expected.clone(), expected));
    assert_eq!(coordinator(Topic::Offsets, key, None).unwrap().1, None);
    for end in 0..v4.len() {
        assert!(coordinator(Topic::Offsets, key, Some(&v4[..end])).is_err(), "{end}");
    }
}

#[test]
fn the_unregistration_of_a_controller_is_read() {
    let record = metadata(&[1, 29, 0, 0, 0, 0, 7, 0]).unwrap();
    assert_eq!(record.name, "UnregisterControllerRecord");
    assert_eq!(Value::Object(record.fields), json!({"controllerId": 7}));
}

#[test]
fn a_metadata_record_is_read_in_both_frames() {
    let mut topic = vec![1, 2, 0, 3, b't', b'a'];
    topic.extend_from_slice(Uuid::from_u128(1).as_bytes());
    topic.push(0);
    let expected = json!({"name": "ta", "topicId": "AAAAAAAAAAAAAAAAAAAAAQ"});
    assert_eq!(Value::Object(metadata(&topic).unwrap().fields), expected);
    let mut preview = vec![0, 2, 0, 0, 2, b't', b'a'];
    preview.extend_from_slice(Uuid::from_u128(1).as_bytes());
    assert_eq!(Value::Object(metadata(&preview).unwrap().fields), expected);
    topic.push(0);
    assert_eq!(metadata(&topic), Err(SchemaError::Trailing { name: "TopicRecord".to_owned(), left: 1 }));
    assert_eq!(metadata(&[2, 2, 0]), Err(SchemaError::Frame(2)));
    assert_eq!(metadata(&[1, 99, 0]), Err(SchemaError::UnknownType(99)));
}
