use super::*;

fn entry(reason: Reason) -> Entry {
    Entry {
        topic: Arc::from("a.b-c"),
        partition: 3,
        topic_id: Uuid::nil(),
        reason,
        severity: Severity::Unconfirmed,
        time_ms: 1_700_000_000_000,
        first_offset: 5,
        end_offset: 9,
        kept_from: 7,
        high_watermark: 2,
        log_bytes: 300,
    }
}

#[test]
fn a_description_is_read_back_for_every_reason() {
    for (reason, _) in REASONS {
        assert_eq!(Entry::decode(&entry(reason).encode()), Ok(entry(reason)));
    }
}

#[test]
fn an_incomplete_description_is_an_error() {
    let bytes = entry(Reason::Diverged).encode();
    for len in 0..bytes.len() - 1 {
        assert!(Entry::decode(&bytes[..len]).is_err(), "{len} bytes");
    }
}
