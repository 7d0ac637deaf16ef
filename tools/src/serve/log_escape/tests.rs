use super::*;

fn logged(events: impl FnOnce()) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    let builder = tracing_subscriber::fmt().with_ansi(false).without_time().with_target(false).with_level(false);
    let subscriber = builder.fmt_fields(EscapedFields).with_writer(file.reopen().unwrap()).finish();
    tracing::subscriber::with_default(subscriber, events);
    std::fs::read_to_string(file.path()).unwrap()
}

#[test]
fn messages_fields_and_spans_are_escaped_alike() {
    let name = "a\r\n\u{1b}\u{202e}é";
    let line = logged(|| {
        let _span = tracing::info_span!("span", %name).entered();
        tracing::info!(plain = %name, quoted = name, count = 3, "group {name}");
    });
    let name = r"a\r\n\u{1b}\u{202e}é";
    assert_eq!(line, format!("span{{name={name}}}: group {name} plain={name} quoted=\"{name}\" count=3\n"));
}

#[test]
fn a_long_field_is_truncated_and_the_next_one_is_kept() {
    let long = "\u{1b}".repeat(32_000);
    let line = logged(|| tracing::info!(%long, partition = 7, "lost"));
    assert!(line.len() < MAX_FIELD_BYTES + 100 && line.ends_with("...(truncated) partition=7\n"), "{line}");
    let line = logged(|| tracing::info!(a = %long, b = %long, c = %long, "{long}"));
    assert!(line.len() < MAX_LINE_BYTES + 100 && line.ends_with("...(truncated)\n"), "{line}");
}

#[test]
fn a_panic_message_is_one_indented_line() {
    assert_eq!(panic_report("worker", "a.rs:1:2", "x\ny"), "thread 'worker' panicked at a.rs:1:2:\n  x\\ny\n");
    assert!(panic_report("worker", "a.rs:1:2", &"é".repeat(100_000)).len() < MAX_LINE_BYTES + 100);
}
