//! Each file here is a history that the code of that commit or format has encoded and applied: one command in each line, or the snapshot or
//! the bucket's checkpoint after the commands above it. Files are added, and never changed.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_quorum::{At, Machine};

use super::*;
use crate::metadata::machine::{self, CommandResult, MetadataMachine};
use crate::metadata::{backups, checkpoint, snapshot, stamps};

const HISTORIES: &[&str] = &[include_str!("b94ff0f4.txt"), include_str!("450230f4.txt"), include_str!("format-9.txt")];
const BACKED_UP: Uuid = Uuid::from_u128(4);

fn lines(kind: &'static str) -> impl Iterator<Item = &'static str> {
    HISTORIES.iter().flat_map(|history| history.lines()).filter_map(move |line| line.strip_prefix(kind))
}

fn text(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap()
}

#[test]
fn recorded_commands_encode_identically_and_lead_to_the_recorded_snapshots() {
    for history in HISTORIES {
        let mut machine = MetadataMachine::new(Arc::default());
        for line in history.lines() {
            let image = machine.catalog().image().clone();
            match line.split_once(' ').unwrap() {
                ("command", stored) => {
                    let command = Command(stored.to_owned());
                    assert_eq!(encode(&image, image.version, &decode(&command).unwrap().1).0, stored);
                    let result = machine::result_of(&machine.apply(At::default(), command));
                    assert!(matches!(result, CommandResult::Applied(_)), "{result:?}: {stored}");
                }
                ("snapshot", stored) => {
                    let decoded = snapshot::decode(stored.as_bytes()).unwrap();
                    assert_eq!(text(snapshot::encode(&decoded)), stored);
                    assert_eq!(decoded, image);
                }
                (kind, stored) => assert_eq!((kind, &*text(checkpoint::encode(&image))), ("checkpoint", stored)),
            }
        }
    }
}

#[test]
fn each_recorded_record_encodes_identically_on_its_own() {
    for stored in lines("command ") {
        for raw in serde_json::from_str::<Envelope<&RawValue>>(stored).unwrap().records {
            let record = Record::decode(raw.get().as_bytes()).unwrap();
            assert_eq!(text(record.encode()), raw.get());
            assert_eq!(encode(&Image::default(), 3, &[record]).0, format!(r#"{{"v":0,"base":3,"records":[{raw}]}}"#));
        }
    }
}

#[test]
fn a_backup_is_stored_as_a_tiered_head_and_read_as_a_backup() {
    let record = Record::head_changed(BACKED_UP, Series::Backup(1), Head { generation: 1, end: 10, ..Head::default() });
    let stored: serde_json::Value = serde_json::from_slice(&record.encode()).unwrap();
    assert_eq!((stored["type"].as_str(), stored["partition"].as_i64()), (Some("tiered_head_changed"), Some(-2)));
    assert_eq!(Record::decode(&record.encode()).unwrap(), record);
}

#[test]
fn every_type_of_record_is_recorded() {
    // The error for an unknown type lists the known ones.
    let unknown = br#"{"type":"","v":0}"#;
    let errors = Record::decode(unknown).unwrap_err().to_string();
    let types: Vec<&str> = errors.split('`').skip(1).step_by(2).filter(|name| !name.is_empty()).collect();
    assert!(types.len() >= 24, "{errors}");
    for name in types {
        assert!(lines("command ").any(|it| it.contains(&format!(r#""type":"{name}""#))), "no history has {name}");
    }
}

#[test]
fn stored_forms_do_not_reach_the_image() {
    let images: Vec<Image> = lines("snapshot ").map(|it| snapshot::decode(it.as_bytes()).unwrap()).collect();
    let deleted = Some(Extent { log_start: 5, end: 90, last_epoch: 2 });
    let image = images.iter().find(|it| backups::deleted(&it.tiered, BACKED_UP, 1) == deleted).unwrap();
    assert_eq!(stamps::current(image).unwrap().sequence, 2);
    assert!(image.log_dirs.keys().all(|broker| image.brokers.contains_key(broker)));
    assert_eq!(image.tiered.heads_of(BACKED_UP).count(), 0);
    assert!(is_new_cluster(image) && ELR_VERSION.level(image) == 1);
}

#[test]
fn records_that_are_fields_of_their_command_do_not_share_it() {
    for stored in lines("command ") {
        let (_, records) = decode(&Command(stored.to_owned())).unwrap();
        assert_eq!(records.iter().all(|it| shared_len(it).is_some()), stored.ends_with(r#""v":0}]}"#), "{stored}");
    }
}
