#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn file(frames: &[(u64, &str)]) -> Vec<u8> {
    let mut bytes = Vec::new();
    frames.iter().for_each(|(sync, text)| frame::encode(*sync, text.as_bytes(), &mut bytes));
    bytes
}

const TRUNCATES: [(u64, &str); 4] =
    [(1, r#"{"truncate":1}"#), (2, r#"{"truncate":2}"#), (3, r#"{"truncate":3}"#), (4, r#"{"truncate":4}"#)];

fn shown(bytes: &[u8]) -> Vec<String> {
    let text = |span: JournalSpan| match span.content {
        SpanContent::Record { record: Record::Truncate { from }, .. } => from.to_string(),
        SpanContent::Record { record, .. } => format!("{record:?}"),
        SpanContent::Unknown { .. } => "unknown".to_owned(),
        SpanContent::Torn => "torn".to_owned(),
        SpanContent::Corrupt => "corrupt".to_owned(),
    };
    journal(bytes).into_iter().map(text).collect()
}

#[test]
fn spans_cover_the_journal_whichever_byte_is_corrupt() {
    let intact = file(&TRUNCATES);
    assert_eq!(shown(&intact), ["1", "2", "3", "4"]);
    for at in 0..intact.len() {
        let mut broken = intact.clone();
        broken[at] ^= 0x40;
        let spans = journal(&broken);
        assert_eq!((spans[0].at, spans.last().unwrap().end), (0, intact.len()));
        assert!(spans.windows(2).all(|pair| pair[0].end == pair[1].at), "bit in byte {at}");
    }
}

#[test]
fn invalid_synced_frame_is_corrupt_and_an_incomplete_last_frame_is_torn() {
    let intact = file(&TRUNCATES);
    let length = intact.len() / 4;
    let mut broken = intact.clone();
    broken[length + 25] ^= 1;
    assert_eq!(shown(&broken), ["1", "corrupt", "3", "4"]);
    assert_eq!(shown(&intact[..3 * length + 7]), ["1", "2", "3", "torn"]);
    assert_eq!(shown(&file(&[(1, "{}")])), ["unknown"]);
    assert!(journal(&[]).is_empty());
}

#[test]
fn invalid_snapshot_and_identity_files_are_rejected() {
    assert!(snapshot(b"").is_err() && snapshot(&file(&TRUNCATES)).is_err());
    assert!(identity(b"{}").is_err());
}
