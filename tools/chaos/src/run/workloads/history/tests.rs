use super::*;

#[test]
fn a_partition_is_silent_until_a_send_to_it_was_acknowledged_after_the_heal() {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&directory.path().join("history.jsonl")).unwrap();
    let sent = |key, ended, acknowledged| recorder.sample(Sample { key, began: 0, ended, acknowledged });
    sent(0, 5, true);
    sent(1, 20, true);
    assert_eq!(recorder.silent_since(10, 2), Some(0), "it was acknowledged before only");
    sent(0, 30, false);
    assert_eq!(recorder.silent_since(10, 2), Some(0), "what failed shows nothing");
    sent(0, 40, true);
    assert_eq!(recorder.silent_since(10, 2), None);
    assert_eq!(recorder.silent_since(10, 3), Some(2), "nothing was ever sent to it");
}

#[test]
fn data_loss_is_reported_after_any_number_of_other_complaints() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&dir.path().join("history.jsonl")).unwrap();
    (0..2 * COMPLAINTS_MAX).for_each(|number| recorder.complain(&format!("client {number} timed out")));
    recorder.complain(&loss::mark("record 7 is missing"));
    assert!(recorder.complaints().contains(&"[DATA_LOSS] record 7 is missing".to_owned()));
}

#[test]
fn a_complaint_is_told_once_with_its_count() {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&directory.path().join("history.jsonl")).unwrap();
    recorder.complain("a");
    recorder.process(7, None).complain("b");
    recorder.complain("a");
    assert_eq!(recorder.complaints(), ["a (2 times)", "process 7: b"]);
}
