use super::*;

fn key(member: &str) -> SessionKey {
    SessionKey { group: "g".into(), member: member.into() }
}

fn open(sessions: &mut Sessions<Owner>, member: &str, connection: u64) -> Result<Owner, SessionError> {
    sessions.open(None, &key(member), connection, 2, |owner| owner)
}

#[test]
fn epochs_count_up_and_a_wrong_one_changes_nothing() {
    let mut sessions = Sessions::default();
    assert_eq!(sessions.resume(&key("a"), 1, 1), Err(SessionError::NotFound));
    let owner = open(&mut sessions, "a", 1).unwrap();
    assert_eq!(sessions.resume(&key("a"), 1, 1), Ok(owner));
    assert_eq!(sessions.resume(&key("a"), 1, 1), Err(SessionError::InvalidEpoch { expected: 2, received: 1 }));
    assert_eq!(sessions.resume(&key("a"), 1, 2), Ok(owner));
    assert_eq!(sessions.close(&key("a")), Ok(owner));
    assert_eq!(sessions.close(&key("a")), Err(SessionError::NotFound));
    assert!(sessions.by_connection.is_empty());
}

#[test]
fn the_epoch_wraps_to_1() {
    let mut sessions = Sessions::default();
    let owner = open(&mut sessions, "a", 1).unwrap();
    sessions.step(&key("a"), 1, i32::MAX).unwrap();
    assert_eq!(sessions.resume(&key("a"), 1, 1), Ok(owner));
}

/// KAFKA-19950.
#[test]
fn a_session_that_was_reopened_on_another_connection_survives_the_first() {
    let mut sessions = Sessions::default();
    let owner = open(&mut sessions, "a", 1).unwrap();
    assert_eq!(open(&mut sessions, "a", 2), Ok(owner));
    assert_eq!(sessions.connection_closed(1), []);
    assert_eq!(sessions.resume(&key("a"), 2, 1), Ok(owner));
    assert_eq!(sessions.connection_closed(2), [owner]);
}

#[test]
fn a_full_cache_evicts_no_session() {
    let mut sessions = Sessions::default();
    let (a, b) = (open(&mut sessions, "a", 1).unwrap(), open(&mut sessions, "b", 2).unwrap());
    assert_ne!(a, b);
    assert_eq!(open(&mut sessions, "c", 3), Err(SessionError::TooManySessions(2)));
    assert_eq!(open(&mut sessions, "a", 1), Ok(a));
    sessions.connection_closed(1);
    assert!(open(&mut sessions, "c", 3).is_ok());
}

#[test]
fn large_sessions_leave_the_reserved_partitions_of_the_others() {
    let mut sessions = Sessions::default();
    open(&mut sessions, "a", 1).unwrap();
    open(&mut sessions, "b", 2).unwrap();
    sessions.resize(&key("a"), MAX_PARTITIONS + RESERVED_PARTITIONS).unwrap();
    assert_eq!(sessions.resize(&key("b"), RESERVED_PARTITIONS), Ok(()));
    assert_eq!(sessions.resize(&key("b"), RESERVED_PARTITIONS + 1), Err(SessionError::TooManyPartitions));
    sessions.connection_closed(1);
    assert_eq!(sessions.resize(&key("b"), RESERVED_PARTITIONS + 1), Ok(()));
}

#[test]
fn a_principal_leaves_partitions_for_others_and_can_shrink_above_its_share() {
    let mut sessions = Sessions::default();
    for name in ["a", "b"] {
        sessions.open(Some(name), &key(name), 1, 2, |owner| owner).unwrap();
    }
    assert_eq!(sessions.resize(&key("a"), MAX_PARTITIONS), Err(SessionError::TooManyPartitions));
    sessions.resize(&key("a"), 440_000).unwrap();
    sessions.resize(&key("b"), 50_000).unwrap();
    assert_eq!(sessions.resize(&key("a"), 440_001), Err(SessionError::TooManyPartitions));
    assert_eq!(sessions.resize(&key("a"), 439_999), Ok(()));
}
