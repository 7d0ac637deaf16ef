use super::*;

#[test]
fn the_report_names_file_offsets_and_cause() {
    let error = StorageError::Corrupt { path: Path::new("/d/t-3/0.log").into(), position: 77, reason: "why".into() };
    let range = DamagedRange { topic: "t".into(), partition: 3, from: 10, to: Some(20), quarantined: true, error };
    let text = report(&[range.clone(), DamagedRange { to: None, quarantined: false, ..range }]);
    for wanted in
        ["partition t-3", "offsets from 10 to 19\n", "offsets from 10 on\n", "/d/t-3/0.log, from byte 77 on", "why"]
    {
        assert!(text.contains(wanted), "{wanted} is not in {text}");
    }
}
