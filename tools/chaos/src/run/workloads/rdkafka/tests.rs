use super::*;

/// What is complained of when the helper is this script.
fn complaints(script: &str, stop: bool) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&directory.path().join("history.jsonl")).unwrap();
    let mut shell = Command::new("sh");
    let mut child =
        shell.args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("sh can be run");
    let was_told = listen(&mut child, 7, None, &recorder, &AtomicBool::new(stop));
    recorder.complaints().into_iter().chain(finish(child, was_told)).collect()
}

#[test]
fn a_helper_that_ends_without_being_told_to_is_complained_of() {
    assert_eq!(complaints("echo values 1; read answer; test $answer = stop", true), Vec::<String>::new());
    assert_eq!(complaints("echo values 1; read answer; exit 0", false), ["exited unexpectedly (exit status: 0)"]);
    assert_eq!(complaints("echo values 1; read answer; exit 3", true), ["exited unexpectedly (exit status: 3)"]);
}

#[test]
fn what_a_helper_complains_of_is_told() {
    assert_eq!(
        complaints("echo complain it hurts; echo values 1; read answer", true),
        ["process 7, librdkafka: it hurts"]
    );
}
