//! `jackdaw user`: users with passwords come and go while the broker runs.

use std::io::{Read, Write};
use std::process::{Command, Output, Stdio};

use jackdaw_security::sasl::Mechanism;
use jackdaw_test_support::Broker;
use jackdaw_test_support::broker::binary;

use crate::sasl::{enter, password, start};

pub(crate) fn user(broker: &Broker, arguments: &[&str], typed: &str) -> Output {
    let mut command = Command::new(binary());
    command.arg("user").args(arguments).args(["-b", &broker.address().to_string()]);
    let mut running = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    running.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
    running.wait_with_output().unwrap()
}

#[test]
fn a_user_that_is_added_logs_in_by_both_hashes_until_it_is_removed() {
    let broker = start(&[]);
    let said = |arguments: &[&str], typed: &str| {
        let output = user(&broker, arguments, typed);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let may_enter = |secret: &str| {
        [Mechanism::ScramSha256, Mechanism::ScramSha512]
            .map(|mechanism| enter(&broker, &password(mechanism, "bob", secret)).is_ok())
    };
    let added = "added user bob: SCRAM-SHA-256\nadded user bob: SCRAM-SHA-512\n";
    assert_eq!(said(&["add", "bob"], "first\n"), added);
    assert_eq!(may_enter("first"), [true, true]);
    assert_eq!(
        said(&["add", "bob", "--mechanism", "SCRAM-SHA-512", "--iterations", "8192"], "second\n"),
        "updated user bob: SCRAM-SHA-512\n"
    );
    assert_eq!(may_enter("second"), [false, true]);
    let listed = said(&["list", "--json"], "");
    assert!(listed.contains("bob") && listed.contains("8192") && !listed.contains("second"), "{listed}");
    assert_eq!(said(&["remove", "bob", "--mechanism", "SCRAM-SHA-512"], ""), "removed user bob: SCRAM-SHA-512\n");
    assert_eq!(may_enter("first"), [true, false]);
    said(&["remove", "bob"], "");
    assert_eq!(may_enter("first"), [false, false]);
    let gone = user(&broker, &["remove", "bob"], "");
    assert!(!gone.status.success() && String::from_utf8_lossy(&gone.stderr).contains("there is no such user"));
}

#[test]
fn who_gives_up_at_the_question_for_a_password_sees_again_what_he_types() {
    let broker = start(&[]);
    let command = format!("{} user add bob -b {}", binary().display(), broker.address());
    // On a terminal of its own; its shell goes on, and tells how the terminal is left.
    let on_a_terminal = ["-qec", &format!("trap : INT; {command}; stty -a"), "/dev/null"];
    let mut running =
        Command::new("script").args(on_a_terminal).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut typed, mut shown) = (running.stdin.take().unwrap(), running.stdout.take().unwrap());
    let mut said = Vec::new();
    while !said.ends_with(b"password of bob: ") {
        let mut byte = [0];
        shown.read_exact(&mut byte).unwrap_or_else(|_| panic!("no question: {}", String::from_utf8_lossy(&said)));
        said.extend(byte);
    }
    typed.write_all(b"\x03").unwrap();
    let mut rest = String::new();
    shown.read_to_string(&mut rest).unwrap();
    assert!(rest.contains(" echo ") && !rest.contains("-echo "), "{rest}");
    running.wait().unwrap();
}
