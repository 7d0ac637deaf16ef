#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::shards::next_epoch;
use super::*;

/// Creates a consumer's session of `size` partitions, with topics by name.
fn consumer(sessions: &Sessions, size: usize, now_ms: i64) -> i32 {
    sessions.create(&Arc::new(()), size, false, false, now_ms)
}

fn follower(sessions: &Sessions, size: usize, now_ms: i64) -> i32 {
    sessions.create(&Arc::new(()), size, false, true, now_ms)
}

fn resume(sessions: &Sessions, id: i32, epoch: i32, now_ms: i64) -> Result<(), SessionError> {
    sessions.resume::<()>(id, epoch, false, now_ms).map(drop)
}

#[test]
fn an_unknown_session_is_not_found() {
    let sessions = Sessions::new(10, 1);
    assert_eq!(resume(&sessions, 77, 1, 0), Err(SessionError::NotFound));
    assert_eq!(resume(&sessions, NO_SESSION, 1, 0), Err(SessionError::NotFound));
}

#[test]
fn a_wrong_epoch_is_rejected_and_the_session_continues() {
    let sessions = Sessions::new(10, 1);
    let id = consumer(&sessions, 1, 0);
    let rejected = Err(SessionError::InvalidEpoch { session_id: NO_SESSION });
    assert_eq!(resume(&sessions, id, 2, 0), rejected);
    assert_eq!(resume(&sessions, id, 1, 0), Ok(()));
    assert_eq!(resume(&sessions, id, 1, 0), rejected, "a repeated request");
    assert_eq!(resume(&sessions, id, 2, 0), Ok(()));
}

#[test]
fn names_and_ids_do_not_mix_in_one_session() {
    let sessions = Sessions::new(10, 1);
    let id = consumer(&sessions, 1, 0);
    assert_eq!(sessions.resume::<()>(id, 1, true, 0), Err(SessionError::TopicIdMismatch));
}

#[test]
fn a_full_cache_rejects_a_new_session_while_all_are_fresh() {
    let sessions = Sessions::new(2, 1);
    assert_ne!(consumer(&sessions, 1, 0), NO_SESSION);
    assert_ne!(consumer(&sessions, 2, 0), NO_SESSION);
    assert_eq!(consumer(&sessions, 9, EVICTION_MS), NO_SESSION);
    assert_eq!(consumer(&Sessions::new(0, 1), 1, 0), NO_SESSION, "no slots, no sessions");
}

#[test]
fn a_session_that_is_idle_for_two_minutes_is_evicted() {
    let sessions = Sessions::new(2, 1);
    let (idle, busy) = (consumer(&sessions, 5, 0), consumer(&sessions, 5, 0));
    resume(&sessions, busy, 1, 1_000).unwrap();
    let now = EVICTION_MS + 1;
    assert_ne!(consumer(&sessions, 1, now), NO_SESSION);
    assert_eq!(resume(&sessions, idle, 1, now), Err(SessionError::NotFound));
    assert_eq!(resume(&sessions, busy, 2, now), Ok(()));
    assert_eq!((sessions.len(), sessions.cached_partitions(), sessions.evictions()), (2, 6, 1));
}

#[test]
fn an_old_session_in_use_is_evicted_only_for_a_larger_one() {
    let sessions = Sessions::new(1, 1);
    let id = consumer(&sessions, 3, 0);
    let now = EVICTION_MS + 1;
    resume(&sessions, id, 1, now).unwrap();
    assert_eq!(consumer(&sessions, 2, now), NO_SESSION);
    assert_ne!(consumer(&sessions, 4, now), NO_SESSION);
}

#[test]
fn a_follower_evicts_a_fresh_consumer_but_no_consumer_evicts_a_fresh_follower() {
    let sessions = Sessions::new(1, 1);
    consumer(&sessions, 9, 0);
    assert_ne!(follower(&sessions, 1, 0), NO_SESSION);
    assert_eq!(consumer(&sessions, 9, 0), NO_SESSION);
    assert_eq!(follower(&sessions, 9, 0), NO_SESSION, "fresh followers do not evict each other");
}

#[test]
fn the_memory_of_all_sessions_is_bounded() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    let id = consumer(&sessions, 6, 0);
    assert_eq!(consumer(&sessions, 5, 0), NO_SESSION);
    assert_eq!(sessions.resize(id, 11, 0), Err(SessionError::NotFound));
    assert_eq!(sessions.cached_partitions(), 0);
}

#[test]
fn abandoned_sessions_are_evicted_for_their_partitions() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    follower(&sessions, 5, 0);
    consumer(&sessions, 5, 0);
    assert_eq!(consumer(&sessions, 6, EVICTION_MS), NO_SESSION);
    assert_ne!(consumer(&sessions, 6, EVICTION_MS + 1), NO_SESSION);
    assert_eq!((sessions.len(), sessions.cached_partitions()), (1, 6));
}

#[test]
fn consumers_are_evicted_for_a_followers_partitions_only_if_those_then_fit() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    consumer(&sessions, 2, 0);
    consumer(&sessions, 7, 0);
    let id = follower(&sessions, 4, 0);
    assert_ne!(id, NO_SESSION);
    assert_eq!((sessions.len(), sessions.cached_partitions()), (2, 6));
    assert_eq!(sessions.resize(id, 9, 0), Ok(()));
    assert_eq!((sessions.len(), sessions.cached_partitions()), (1, 9));
    assert_ne!(consumer(&sessions, 1, 0), NO_SESSION);
    assert_eq!(follower(&sessions, 2, 0), NO_SESSION);
    assert_eq!(resume(&sessions, id, 1, 0), Ok(()));
    assert_eq!((sessions.len(), sessions.cached_partitions()), (2, 10));
}

#[test]
fn epochs_wrap_around_to_one() {
    assert_eq!(next_epoch(0), 1);
    assert_eq!(next_epoch(i32::MAX), 1);
}

#[test]
fn closed_and_evicted_sessions_drop_their_state() {
    let (sessions, state) = (Sessions::new(1, 1), Arc::new(()));
    sessions.close(sessions.create(&state, 1, false, false, 0));
    assert_eq!(Arc::strong_count(&state), 1);
    assert_ne!(sessions.create(&state, 1, false, false, 0), NO_SESSION);
    assert_eq!(Arc::strong_count(&state), 2);
    follower(&sessions, 1, 0);
    assert_eq!(Arc::strong_count(&state), 1);
}
