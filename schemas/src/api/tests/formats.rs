//! The forms in which clients send one Protobuf schema with a map, and the message indexes that each relies on.

use serde_json::{Value, json};

use super::Server;
use crate::{Format, Schema};

const MAP: &str = "map<string, string> tags = 1;";
const FIELD: &str = "repeated .Order.TagsEntry tags = 1;";
const ENTRY: &str = "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }";
const NESTED: &str = "message Paid {} message Refunded {}";

fn order(parts: &[&str]) -> String {
    format!("syntax = 'proto3'; message Order {{ {} }}", parts.join(" "))
}

fn proto(text: &str) -> Value {
    json!({ "schemaType": "PROTOBUF", "schema": text })
}

fn descriptor(text: &str) -> String {
    Schema::parse(Format::Protobuf, text, &[]).unwrap().serialized().unwrap()
}

/// The index of `Refunded` among the declarations of the served text, and in the served descriptor.
fn indexes(server: &mut Server, id: i64) -> [usize; 2] {
    let [text, serialized] = ["", "?format=serialized"].map(|query| {
        server.send(&format!("GET /schemas/ids/{id}{query}"), Value::Null).unwrap()["schema"]
            .as_str()
            .unwrap()
            .to_owned()
    });
    let declared = text.split("message ").skip(2).position(|it| it.starts_with("Refunded")).unwrap();
    let path = Schema::parse(Format::Protobuf, &serialized, &[]).unwrap().message_path("Order.Refunded").unwrap();
    [declared, path[1] as usize]
}

#[test]
fn the_served_forms_have_the_message_indexes_of_the_registering_client() {
    let (source, java) = (order(&[MAP, NESTED]), order(&[FIELD, ENTRY, NESTED]));
    for (text, query, expected) in [
        (&java, "", [2, 2]),
        (&java, "?normalize=true", [1, 1]),
        (&descriptor(&source), "", [2, 2]),
        (&descriptor(&source), "?normalize=true", [2, 2]),
        (&source, "", [1, 2]),
        (&source, "?normalize=true", [1, 2]),
        (&order(&[MAP, "\n\n ", NESTED]), "", [1, 1]),
        (&order(&[MAP, "// Confluent prints no comments.\n\n ", NESTED]), "", [1, 2]),
    ] {
        for normalize in [false, true] {
            let mut server = Server::default();
            server.send("PUT /config", json!({ "normalize": normalize })).unwrap();
            for _ in 0..2 {
                assert_eq!(server.send(&format!("POST /subjects/a/versions{query}"), proto(text)).unwrap()["id"], 1);
            }
            assert_eq!(indexes(&mut server, 1), expected, "{text}{query}");
        }
    }
}

/// The first form is what 0.1.0 has stored for the second and third, too.
#[test]
fn each_form_finds_every_other_and_only_other_indexes_add_a_version() {
    let forms = [
        (order(&[MAP, NESTED]), 1),
        (order(&[FIELD, ENTRY, NESTED]), 2),
        (descriptor(&order(&[MAP, NESTED])), 2),
        (order(&[FIELD, NESTED, ENTRY]), 1),
        (order(&[FIELD, NESTED, ENTRY]).replace("TagsEntry", "tagsEntry"), 1),
        (descriptor(&order(&[NESTED, MAP])), 1),
    ];
    for (stored, stored_index) in &forms {
        for (requested, index) in &forms {
            let mut server = Server::default();
            server.register("a", proto(stored)).unwrap();
            for line in ["POST /subjects/a", "POST /subjects/a?normalize=true"] {
                assert_eq!(server.send(line, proto(requested)).unwrap()["id"], 1);
            }
            let id = server.register("a", proto(requested)).unwrap();
            assert_eq!((id == 1, indexes(&mut server, id)[0]), (index == stored_index, *index), "{stored} {requested}");
            assert_eq!(server.send("POST /subjects/a", proto(requested)).unwrap()["id"], id);
        }
    }
}
