use super::*;

#[test]
fn a_panic_in_the_log_of_a_broker_is_told_with_its_place_and_reason() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("node-2.log");
    let told = |text: &str| {
        std::fs::write(&log, text).unwrap();
        panics(&log, 2)
    };
    assert_eq!(told("INFO serving\nINFO stopped\n"), None);
    let panic = "thread 'main' panicked at src/log.rs:7:9:\n";
    let first = "node 2 panicked: thread 'main' panicked at src/log.rs:7:9: it is torn";
    assert_eq!(told(&format!("INFO serving\n{panic}it is torn\n")), Some(first.to_owned()));
    assert_eq!(
        told(&format!("{panic}it is torn\nINFO on\n{panic}again\n")),
        Some(format!("{first}; further panics: 1"))
    );
}
