use super::*;

#[test]
fn the_mark_of_a_clean_stop_tells_the_broker_epoch_if_it_has_one() {
    assert_eq!(decode_clean_shutdown(&encode_clean_shutdown(17)), 17);
    assert_eq!(decode_clean_shutdown(&encode_clean_shutdown(-1)), -1);
    assert_eq!(decode_clean_shutdown(br#"{ "brokerEpoch" : 5 , "version": 0 }"#), 5);
    for odd in [&b""[..], b"{}", b"{\"brokerEpoch\":x}", b"\"brokerEpoch\"", b"{\"brokerEpoch\":-7}", b"\xff"] {
        assert_eq!(decode_clean_shutdown(odd), -1);
    }
}

#[test]
fn mark_keeps_its_bytes_and_its_epoch_survives_corruption_elsewhere() {
    let stored = r#"{"version":0,"brokerEpoch":17,"incarnationId":"00000000-0000-0000-0000-000000000009"}"#;
    assert_eq!(encode_startup(17, Uuid::from_u128(9)), stored.as_bytes());
    assert_eq!(encode_clean_shutdown(17), br#"{"version":0,"brokerEpoch":17}"#);
    for mark in [stored, &stored[..29], &stored[..50], &format!("\u{feff}{stored}\r\n\0")] {
        assert_eq!(decode_clean_shutdown(mark.as_bytes()), 17, "{mark}");
    }
}

#[test]
fn ids_are_printed_as_kafka_prints_them() {
    // From Kafka's own documentation of an id and its bytes: the metadata topic's id is ...0001.
    let metadata = Uuid::from_u128(1);
    assert_eq!(encode_uuid(metadata), "AAAAAAAAAAAAAAAAAAAAAQ");
    for id in [Uuid::nil(), metadata, Uuid::max(), Uuid::new_v4()] {
        assert_eq!(decode_uuid(&encode_uuid(id)), Some(id));
    }
    assert_eq!(decode_uuid("AAAAAAAAAAAAAAAAAAAAA="), None);
    assert_eq!(decode_uuid("AAAAAAAAAAAAAAAAAAAAAQ=="), None);
    assert_eq!(decode_uuid("AAAAAAAAAAAAAAAAAAAAAf"), Some(metadata), "unused bits are ignored");
    assert_eq!(decode_uuid("short"), None);
}

#[test]
fn offset_checkpoints_have_kafkas_text() {
    let bytes = encode_offsets([("orders", 0, 17), ("a.b", 3, 0)]);
    assert_eq!(bytes, b"0\n2\norders 0 17\na.b 3 0\n");
    let back = decode_offsets(&bytes).unwrap();
    assert_eq!(back[&("orders".to_owned(), 0)], 17);
    assert_eq!([&bytes[..5], &bytes[..2], b"1\n2\n", b""].map(announced_lines), [Some(2), None, None, None]);
    for bad in ["", "1\n0\n", "0\n3\na 0 1\n", "0\n1\na 0\n", "0\n1\na 0 -4\n", "0\n1\na 0 1 2\n"] {
        assert!(decode_offsets(bad.as_bytes()).is_err(), "{bad:?}");
    }
}

#[test]
fn meta_properties_of_kafka_are_understood() {
    let text =
        "#\n#Tue Nov 03 10:00:00 UTC 2026\ncluster.id=abc\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\nnode.id=7\nversion=1\n";
    let meta = decode_meta(text.as_bytes(), Uuid::nil()).unwrap();
    assert_eq!((meta.cluster_id.as_str(), meta.node_id, meta.directory_id), ("abc", 7, Uuid::from_u128(1)));
    assert_eq!(decode_meta(&encode_meta(&meta), Uuid::nil()).unwrap(), meta);
    let old = decode_meta(b"version=0\nbroker.id=3\ncluster.id=x\n", Uuid::from_u128(9)).unwrap();
    assert_eq!((old.node_id, old.directory_id), (3, Uuid::from_u128(9)));
    assert!(decode_meta(b"version=1\nnode.id=x\ncluster.id=c\n", Uuid::nil()).is_err());
}
