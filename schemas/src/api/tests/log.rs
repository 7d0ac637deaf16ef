//! The records of `_schemas`: their format, those of other registries, and their compaction.

use std::collections::{BTreeMap, BTreeSet};

use rand::prelude::*;
use serde_json::{Value, json};

use super::{Server, avro, record, referring, with};
use crate::registry::{Record, Registry};

const KEY: &str = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
const REORDERED_KEY: &str = r#"{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"}"#;
const VALUE: &str = r#"{"subject":"a","version":1,"id":1,"schema":"\"int\"","deleted":false}"#;

pub(super) fn raw(key: &str, value: Option<&str>) -> Record {
    Record { key: key.into(), value: value.map(Vec::from) }
}

impl Server {
    /// Compacts the first `count` records, removes their tombstones, and reads the log again.
    pub(super) fn compact(&mut self, count: usize) {
        let (mut head, mut keys) = (std::mem::take(self).log, BTreeSet::new());
        let tail = head.split_off(count.min(head.len()));
        let kept =
            Vec::from_iter(head.into_iter().rev().filter(|it| keys.insert(it.key.clone()) && it.value.is_some()));
        kept.into_iter().rev().chain(tail).for_each(|record| drop(self.append(record)));
    }
}

#[test]
fn records_have_the_format_of_other_registries() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    server.send("PUT /config", json!({ "compatibility": "FULL" })).unwrap();
    server.call("DELETE /subjects/a").unwrap();
    let expected = [
        (KEY, VALUE),
        (r#"{"keytype":"CONFIG","subject":null,"magic":0}"#, r#"{"compatibilityLevel":"FULL"}"#),
        (r#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#, r#"{"subject":"a","version":1}"#),
    ];
    assert_eq!(server.log, expected.map(|(key, value)| raw(key, Some(value))));
}

/// karapace 170
#[test]
fn a_soft_deleted_schema_is_served_after_compaction() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    server.call("DELETE /subjects/a/versions/1").unwrap();
    server.compact(usize::MAX);
    assert_eq!(server.call("GET /schemas/ids/1/schema"), Ok(json!("int")));
    assert_eq!(server.call("GET /subjects"), Ok(json!([])));
}

/// redpanda PR 17091
#[test]
fn a_tombstone_needs_no_soft_deletion_before_it() {
    let mut server = Server::default();
    server.append(raw(KEY, Some(VALUE))).unwrap();
    server.append(raw(KEY, None)).unwrap();
    assert_eq!(server.call("GET /schemas/ids/1"), Err(40403));
}

/// schema-registry 2961, 4420; karapace 347
#[test]
fn a_deleted_schema_does_not_return_if_its_keys_differ_in_order() {
    for (written, deleted) in [(REORDERED_KEY, None), (REORDERED_KEY, Some(KEY)), (KEY, Some(REORDERED_KEY))] {
        let mut server = Server::default();
        server.append(raw(written, Some(VALUE))).unwrap();
        if let Some(key) = deleted {
            server.append(raw(key, None)).unwrap();
            server.registry.repairs().into_iter().for_each(|record| server.append(record).unwrap());
        } else {
            server.call("DELETE /subjects/a").unwrap();
            server.call("DELETE /subjects/a?permanent=true").unwrap();
        }
        assert_eq!(server.registry.repairs(), []);
        server.compact(usize::MAX);
        assert_eq!(server.call("GET /schemas/ids/1"), Err(40403));
        assert_eq!(server.register("b", avro("long")), Ok(2));
    }
}

#[test]
fn contradicting_and_malformed_records_are_skipped_and_their_ids_stay_reserved() {
    let mut server = Server::default();
    server.append(raw(KEY, Some(VALUE))).unwrap();
    let second = r#"{"keytype":"SCHEMA","subject":"b","version":1}"#;
    for (key, value) in [
        ("text", VALUE),
        (second, r#"{"id":1,"schema":"\"long\""}"#),
        (second, r#"{"id":7,"schemaType":"XML","schema":"<a/>"}"#),
        (r#"{"keytype":"SCHEMA","subject":"b","version":1,"seq":2,"node":0}"#, VALUE),
    ] {
        assert!(server.append(raw(key, Some(value))).is_err(), "{key} {value}");
    }
    assert_eq!(server.call("GET /subjects"), Ok(json!(["a"])));
    assert_eq!(server.register("b", avro("long")), Ok(8));
}

/// karapace 876
#[test]
fn an_id_that_two_records_claim_keeps_its_first_schema_through_a_deletion() {
    let mut server = Server::default();
    for (subject, schema, is_applied) in
        [("a", "\"int\"", true), ("b", "\"long\"", false), ("a", "\"int\"", true), ("c", " \"int\" ", true)]
    {
        let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1 }).to_string();
        let value = json!({ "id": 1, "schema": schema }).to_string();
        assert_eq!(server.append(raw(&key, Some(&value))).is_ok(), is_applied, "{subject}");
    }
    server.registry.repairs().into_iter().for_each(|record| drop(server.append(record)));
    assert_eq!(server.registry.repairs(), []);
    server.compact(usize::MAX);
    assert_eq!(server.register("b", avro("long")), Ok(2));
    assert_eq!(server.call("DELETE /subjects/a/versions/1"), Err(42205));
    server.send("PUT /mode/b?force=true", json!({ "mode": "IMPORT" })).unwrap();
    server.register("b", with(with(avro("long"), "id", 2), "version", 1)).unwrap();
    server.call("DELETE /subjects/a/versions/1").unwrap();
    server.compact(usize::MAX);
    assert_eq!(server.call("GET /schemas/ids/1/schema"), Ok(json!("int")));
}

#[test]
fn skipped_ids_are_stored_and_apply_to_new_contexts() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    server.registry.skip_ids(7);
    server.send("PUT /config", json!({ "normalize": true })).unwrap();
    server.compact(usize::MAX);
    assert_eq!(["a", ":.new:a"].map(|subject| server.register(subject, avro("long"))), [Ok(1_000_009), Ok(1_000_008)]);
}

#[test]
fn cyclic_references_in_the_log_end_with_an_error() {
    let mut server = Server::default();
    for (id, name, target) in [(1, "A", "B"), (2, "B", "A")] {
        let mut value = with(referring(name, target), "id", id);
        value["references"][0]["version"] = 1.into();
        server.append(raw(&KEY.replace("\"a\"", &format!("{name:?}")), Some(&value.to_string()))).unwrap();
    }
    assert_eq!(server.register("C", referring("C", "A")), Err(42201));
}

#[test]
fn the_first_format_of_a_backup_is_read() {
    let highest = "{\"keytype\":\"NOOP\",\"subject\":\"__jackdaw_highest_id\",\"magic\":0}\t{\"id\":5}";
    let registry = Registry::from_backup(format!("{highest}\n{KEY}\t{VALUE}\n").as_bytes()).unwrap();
    let mut server = Server { registry, ..Server::default() };
    assert_eq!([server.register("a", avro("int")), server.register("a", avro("long"))], [Ok(1), Ok(6)]);
}

/// karapace 876, PR 375
#[test]
fn compaction_and_backups_change_no_state_and_no_id_names_two_schemas() {
    for seed in jackdaw_test_seeds::seeds(20) {
        let (mut random, mut server, mut assigned) = (StdRng::seed_from_u64(seed), Server::default(), BTreeMap::new());
        server.send("PUT /config", json!({ "compatibility": "NONE" })).unwrap();
        for _ in 0..150 {
            let context = *["", ":.x:"].choose(&mut random).unwrap();
            let subject = format!("{context}{}", random.random_range(0..2));
            let (number, permanent) = (random.random_range(1..5), random.random_bool(0.5));
            let _: Result<Value, _> = match random.random_range(0..8) {
                0..2 => {
                    let id = server.register(&subject, record(&format!("R{number}"), "int")).unwrap();
                    assert_eq!(*assigned.entry((context, id)).or_insert(number), number, "seed {seed}");
                    continue;
                }
                2..4 => server.call(&format!("DELETE /subjects/{subject}?permanent={permanent}")),
                4..6 => server.call(&format!("DELETE /subjects/{subject}/versions/{number}?permanent={permanent}")),
                6 => server.send(&format!("PUT /config/{subject}"), json!({ "normalize": permanent })),
                _ => {
                    let before = server.registry.to_backup();
                    server.compact(random.random_range(0..=2 * server.log.len()));
                    assert_eq!(server.registry.to_backup(), before, "seed {seed}");
                    assert_eq!(Registry::from_backup(&before).unwrap().to_backup(), before, "seed {seed}");
                    continue;
                }
            };
        }
    }
}
