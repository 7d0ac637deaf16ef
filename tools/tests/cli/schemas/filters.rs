//! `consume --filter` with schemas. `tests/scenarios/filter-verdicts` compares it with the reference libraries.

use super::*;

#[test]
fn a_filter_matches_defaults_that_the_output_omits() {
    let it = Project::new();
    it.file("o.proto", r#"syntax = "proto3"; message Order { int32 id = 1; bool paid = 2; }"#);
    it.ok("schema register orders o.proto");
    it.feed("produce t --value-schema orders", "{\"id\":1}\n{\"id\":2,\"paid\":true}\n").expect(0);
    for option in ["--decode", "--value-schema-file o.proto"] {
        assert_eq!(it.ok(&format!("consume t -e {option} --filter value.paid=false")), "{\"id\":1}\n");
    }
}

#[test]
fn records_that_a_filter_cannot_decode_are_counted_and_fail_the_command() {
    let it = Project::new();
    it.ok("schema register orders v1.avsc");
    it.feed("produce t -p 0", "\0\0\0\0\x01\x02\n\0\0\0\0\x63\x02\n\0\0\0\0\x63\x04\n").expect(0);
    let decoded = it.says("consume t -e --decode --filter value.count<5", 1, "2 records could not be decoded");
    assert!(decoded.out == "{\"count\":1}\n" && decoded.err.contains("at offset 2: schema 99"), "{}", decoded.err);
    let raw = it.says("consume t -e --filter value.count<5", 1, "3 records could not be decoded");
    assert!(raw.err.contains("pass --decode"), "{}", raw.err);
    assert_eq!(it.ok("consume t -e -f %o --filter value!=null"), "012");
}
