#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn passwords() -> Passwords {
    let users = HashMap::from([("alice".to_owned(), Secret::from("geheim")), ("bob".to_owned(), "ü=,".into())]);
    Passwords::new(&users)
}

#[test]
fn who_knows_the_password_is_in() {
    assert_eq!(passwords().check(&message("alice", &"geheim".into())).unwrap(), "alice");
    assert_eq!(passwords().check(&message("bob", &"ü=,".into())).unwrap(), "bob");
    assert_eq!(passwords().check(b"alice\0alice\0geheim").unwrap(), "alice");
}

#[test]
fn an_unknown_user_gets_the_answer_of_a_wrong_password() {
    let wrong = passwords().check(b"\0alice\0bob").unwrap_err();
    assert_eq!(wrong.told.as_deref(), Some("Authentication failed: Invalid username or password"));
    assert_eq!(passwords().check(b"\0eve\0geheim").unwrap_err(), wrong);
    // A client that knows no password learns nothing from another name either.
    assert_eq!(passwords().check(b"eve\0alice\0bob").unwrap_err(), wrong);
}

#[test]
fn the_password_of_an_unknown_user_is_compared_as_that_of_a_known_one() {
    for (user, is_known) in [("alice", true), ("eve", false)] {
        let mut compared = 0;
        let is_right = passwords().is_right(user, "geheim", |_, _| {
            compared += 1;
            true
        });
        assert_eq!((compared, is_right), (1, is_known), "{user}");
    }
}

#[test]
fn what_is_no_message_of_plain_is_refused() {
    for (message, says) in [
        (&b""[..], "got 1"),
        (b"alice\0geheim", "got 2"),
        (b"\0alice\0geheim\0", "got 4"),
        (b"\0\0geheim", "username not specified"),
        (b"\0alice\0", "password not specified"),
        (b"bob\0alice\0geheim", "different from username"),
    ] {
        assert!(passwords().check(message).unwrap_err().why.ends_with(says), "{message:?}");
    }
}
