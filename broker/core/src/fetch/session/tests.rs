#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::shards::next_epoch;
use super::*;
use crate::metadata::names::MAX_NAME_LENGTH;

const QUIET: ReadSummary =
    ReadSummary { has_records: false, high_watermark: 10, log_start_offset: 0, has_error: false, has_redirect: false };
const DATA: ReadSummary = ReadSummary { has_records: true, ..QUIET };
const ERROR: ReadSummary =
    ReadSummary { has_records: false, high_watermark: -1, log_start_offset: -1, has_error: true, has_redirect: false };

fn key(topic: &str) -> TopicKey {
    TopicKey::Name(topic.into())
}

fn want(topic: &str, partition: i32, offset: i64) -> Wanted {
    let params = Params {
        fetch_offset: offset,
        log_start_offset: -1,
        max_bytes: 1 << 20,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
    };
    Wanted { topic: key(topic), partition, params }
}

fn request(session_id: i32, session_epoch: i32, partitions: Vec<Wanted>) -> Request {
    Request { session_id, session_epoch, by_topic_id: false, privileged: false, partitions, forgotten: vec![] }
}

fn topic(count: i32) -> Vec<Wanted> {
    (0..count).map(|p| want("t", p, 0)).collect()
}

/// Opens a session over `partitions` at `now` with quiet summaries; gives its id, 0 if refused.
fn open(sessions: &Sessions, partitions: Vec<Wanted>, privileged: bool, now: i64) -> i32 {
    let summaries = vec![QUIET; partitions.len()];
    let fetch = sessions.begin(Request { privileged, ..request(0, 0, partitions) }, now).unwrap();
    sessions.finish(fetch, &summaries, now).unwrap().session_id
}

fn partitions_of(fetch: &Fetch) -> Vec<i32> {
    fetch.wanted().iter().map(|wanted| wanted.partition).collect()
}

#[test]
fn a_full_request_gets_everything_and_a_session() {
    let sessions = Sessions::new(10, 1);
    let fetch = sessions.begin(request(0, 0, topic(2)), 0).unwrap();
    assert_eq!(partitions_of(&fetch), [0, 1]);
    let finished = sessions.finish(fetch, &[QUIET, DATA], 0).unwrap();
    assert_ne!(finished.session_id, NO_SESSION);
    assert_eq!(finished.send, Send::All);
    assert_eq!((sessions.len(), sessions.cached_partitions()), (1, 2));
}

#[test]
fn a_final_epoch_gets_everything_and_no_session_and_closes_the_old_one() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(2), false, 0);
    let fetch = sessions.begin(request(id, FINAL_EPOCH, topic(1)), 0).unwrap();
    let finished = sessions.finish(fetch, &[QUIET], 0).unwrap();
    assert_eq!(finished, Finished { session_id: NO_SESSION, send: Send::All });
    assert!(sessions.is_empty());
    assert_eq!(sessions.cached_partitions(), 0);
}

#[test]
fn an_incremental_response_lists_only_what_changed() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(5), false, 0);
    let summaries = [
        QUIET,
        ReadSummary { high_watermark: 11, ..QUIET },
        ReadSummary { log_start_offset: 3, ..QUIET },
        ReadSummary { has_redirect: true, ..QUIET },
        ERROR,
    ];
    let fetch = sessions.begin(request(id, 1, vec![]), 1).unwrap();
    assert!(fetch.is_incremental());
    let finished = sessions.finish(fetch, &summaries, 1).unwrap();
    assert_eq!(finished, Finished { session_id: id, send: Send::Only(vec![1, 2, 3, 4]) });

    let summaries = [QUIET, summaries[1], summaries[2], QUIET, QUIET];
    let fetch = sessions.begin(request(id, 2, vec![]), 2).unwrap();
    let finished = sessions.finish(fetch, &summaries, 2).unwrap();
    assert_eq!(finished.send, Send::Only(vec![3, 4]), "a partition is sent again when its error or redirect went away");
}

#[test]
fn a_follower_is_told_the_high_watermark_again_when_it_has_cut_its_log() {
    let sessions = Sessions::new(10, 1);
    let fetch = sessions.begin(Request { privileged: true, ..request(0, 0, topic(1)) }, 0).unwrap();
    let diverging = ReadSummary { has_redirect: true, ..QUIET };
    let id = sessions.finish(fetch, &[diverging], 0).unwrap().session_id;
    for (epoch, summary, sent) in
        [(1, QUIET, vec![0]), (2, diverging, vec![0]), (3, QUIET, vec![0]), (4, QUIET, vec![])]
    {
        let fetch = sessions.begin(request(id, epoch, vec![]), 0).unwrap();
        assert_eq!(sessions.finish(fetch, &[summary], 0).unwrap().send, Send::Only(sent), "epoch {epoch}");
    }
}

#[test]
fn a_request_updates_adds_and_forgets_partitions() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(3), false, 0);
    let mut change = request(id, 1, vec![want("t", 1, 42), want("u", 7, 5)]);
    change.forgotten = vec![(key("t"), 0), (key("nowhere"), 3)];
    let fetch = sessions.begin(change, 1).unwrap();
    assert_eq!(fetch.wanted(), [want("t", 1, 42), want("t", 2, 0), want("u", 7, 5)]);
    let finished = sessions.finish(fetch, &[QUIET, QUIET, QUIET], 1).unwrap();
    assert_eq!(finished.send, Send::Only(vec![2]), "a partition new to the session is always told once");
    assert_eq!(sessions.cached_partitions(), 3);
}

#[test]
fn partitions_that_returned_records_are_served_last_next_time() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(4), false, 0);
    let fetch = sessions.begin(request(id, 1, vec![]), 1).unwrap();
    sessions.finish(fetch, &[DATA, QUIET, DATA, QUIET], 1).unwrap();
    let fetch = sessions.begin(request(id, 2, vec![]), 2).unwrap();
    assert_eq!(partitions_of(&fetch), [1, 3, 0, 2]);
    sessions.finish(fetch, &[QUIET, DATA, QUIET, QUIET], 2).unwrap();
    let fetch = sessions.begin(request(id, 3, vec![]), 3).unwrap();
    assert_eq!(partitions_of(&fetch), [1, 0, 2, 3]);
}

#[test]
fn an_unknown_session_is_not_found() {
    let sessions = Sessions::new(10, 1);
    assert_eq!(sessions.begin(request(77, 1, vec![]), 0).unwrap_err(), SessionError::NotFound);
    assert_eq!(sessions.begin(request(0, 1, vec![]), 0).unwrap_err(), SessionError::NotFound);
}

#[test]
fn a_wrong_epoch_is_refused_and_the_session_lives_on() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(1), false, 0);
    let refused = Err(SessionError::InvalidEpoch { session_id: NO_SESSION });
    assert_eq!(sessions.begin(request(id, 2, vec![]), 0).map(|_| ()), refused);
    let fetch = sessions.begin(request(id, 1, vec![]), 0).unwrap();
    sessions.finish(fetch, &[QUIET], 0).unwrap();
    assert_eq!(sessions.begin(request(id, 1, vec![]), 0).map(|_| ()), refused, "a repeated request");
    assert!(sessions.begin(request(id, 2, vec![]), 0).is_ok());
}

#[test]
fn an_answer_overtaken_by_a_later_request_becomes_an_epoch_error() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(1), false, 0);
    let parked = sessions.begin(request(id, 1, vec![]), 0).unwrap();
    let newer = sessions.begin(request(id, 2, vec![]), 0).unwrap();
    assert_eq!(sessions.finish(parked, &[DATA], 0), Err(SessionError::InvalidEpoch { session_id: id }));
    assert!(sessions.finish(newer, &[DATA], 0).is_ok());
}

#[test]
fn names_and_ids_do_not_mix_in_one_session() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(1), false, 0);
    let mixed = Request { by_topic_id: true, ..request(id, 1, vec![]) };
    assert_eq!(sessions.begin(mixed, 0).unwrap_err(), SessionError::TopicIdMismatch);
}

#[test]
fn forgetting_the_last_partition_closes_the_session() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, topic(1), false, 0);
    let fetch = sessions.begin(Request { forgotten: vec![(key("t"), 0)], ..request(id, 1, vec![]) }, 0).unwrap();
    assert_eq!(fetch.wanted(), []);
    assert_eq!(sessions.finish(fetch, &[], 0).unwrap().session_id, NO_SESSION);
    assert!(sessions.is_empty());
}

#[test]
fn a_full_cache_refuses_a_newcomer_while_all_are_fresh() {
    let sessions = Sessions::new(2, 1);
    assert_ne!(open(&sessions, topic(1), false, 0), NO_SESSION);
    assert_ne!(open(&sessions, topic(2), false, 0), NO_SESSION);
    assert_eq!(open(&sessions, topic(9), false, EVICTION_MS), NO_SESSION);
    assert_eq!(open(&Sessions::new(0, 1), topic(1), false, 0), NO_SESSION, "no slots, no sessions");
}

#[test]
fn a_session_idle_for_two_minutes_makes_room() {
    let sessions = Sessions::new(2, 1);
    let idle = open(&sessions, topic(5), false, 0);
    let busy = open(&sessions, topic(5), false, 0);
    let fetch = sessions.begin(request(busy, 1, vec![]), 1_000).unwrap();
    sessions.finish(fetch, &[QUIET; 5], 1_000).unwrap();
    assert_ne!(open(&sessions, topic(1), false, EVICTION_MS + 1), NO_SESSION);
    let now = EVICTION_MS + 1;
    assert_eq!(sessions.begin(request(idle, 1, vec![]), now).unwrap_err(), SessionError::NotFound);
    assert!(sessions.begin(request(busy, 2, vec![]), now).is_ok());
    assert_eq!((sessions.len(), sessions.cached_partitions(), sessions.evictions()), (2, 6, 1));
}

#[test]
fn a_seasoned_session_gives_way_to_a_larger_one_only() {
    let sessions = Sessions::new(1, 1);
    let id = open(&sessions, topic(3), false, 0);
    let now = EVICTION_MS + 1;
    let fetch = sessions.begin(request(id, 1, vec![]), now).unwrap();
    sessions.finish(fetch, &[QUIET; 3], now).unwrap();
    assert_eq!(open(&sessions, topic(2), false, now), NO_SESSION);
    assert_ne!(open(&sessions, topic(4), false, now), NO_SESSION);
}

#[test]
fn a_follower_evicts_a_fresh_consumer_but_no_consumer_evicts_a_fresh_follower() {
    let sessions = Sessions::new(1, 1);
    open(&sessions, topic(9), false, 0);
    assert_ne!(open(&sessions, topic(1), true, 0), NO_SESSION);
    assert_eq!(open(&sessions, topic(9), false, 0), NO_SESSION);
    assert_eq!(open(&sessions, topic(9), true, 0), NO_SESSION, "fresh followers do not evict each other");
}

#[test]
fn the_memory_of_all_sessions_is_bounded() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    let id = open(&sessions, topic(6), false, 0);
    assert_eq!(open(&sessions, topic(5), false, 0), NO_SESSION);
    let growing: Vec<_> = (100..105).map(|p| want("t", p, 0)).collect();
    assert_eq!(sessions.begin(request(id, 1, growing), 0).unwrap_err(), SessionError::NotFound);
    assert_eq!(sessions.cached_partitions(), 0);
}

#[test]
fn sessions_that_were_left_behind_do_not_take_the_room_for_partitions_for_good() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    open(&sessions, topic(5), true, 0);
    open(&sessions, topic(5), false, 0);
    assert_eq!(open(&sessions, topic(6), false, EVICTION_MS), NO_SESSION);
    assert_ne!(open(&sessions, topic(6), false, EVICTION_MS + 1), NO_SESSION);
    assert_eq!((sessions.len(), sessions.cached_partitions()), (1, 6));
}

#[test]
fn consumers_give_way_to_a_follower_that_needs_their_room_but_not_in_vain() {
    let sessions = Sessions::with_partition_limit(100, 1, 10);
    open(&sessions, topic(2), false, 0);
    open(&sessions, topic(7), false, 0);
    let id = open(&sessions, topic(4), true, 0);
    assert_ne!(id, NO_SESSION);
    assert_eq!((sessions.len(), sessions.cached_partitions()), (2, 6));
    let growing: Vec<_> = (100..105).map(|p| want("t", p, 0)).collect();
    assert!(sessions.begin(request(id, 1, growing), 0).is_ok());
    assert_eq!((sessions.len(), sessions.cached_partitions()), (1, 9));
    assert_ne!(open(&sessions, topic(1), false, 0), NO_SESSION);
    assert_eq!(open(&sessions, topic(2), true, 0), NO_SESSION);
    assert!(sessions.begin(request(id, 2, topic(4)), 0).is_ok());
    assert_eq!((sessions.len(), sessions.cached_partitions()), (2, 10));
}

#[test]
fn a_partition_named_twice_in_a_full_request_is_followed_once() {
    let sessions = Sessions::new(10, 1);
    let id = open(&sessions, vec![want("t", 0, 1), want("t", 0, 2)], false, 0);
    let fetch = sessions.begin(request(id, 1, vec![]), 0).unwrap();
    assert_eq!(fetch.wanted(), [want("t", 0, 2)]);
}

#[test]
fn epochs_wrap_around_to_one() {
    assert_eq!(next_epoch(0), 1);
    assert_eq!(next_epoch(i32::MAX), 1);
}

#[test]
fn no_session_keeps_a_name_that_is_too_long_for_a_topic() {
    let sessions = Sessions::new(10, 1);
    let oversized = || vec![want(&"x".repeat(MAX_NAME_LENGTH + 1), 0, 0)];
    assert_eq!(open(&sessions, oversized(), false, 0), NO_SESSION);
    let id = open(&sessions, vec![want(&"x".repeat(MAX_NAME_LENGTH), 0, 0)], false, 0);
    assert_ne!(id, NO_SESSION);
    assert_eq!(sessions.begin(request(id, 1, oversized()), 0).unwrap_err(), SessionError::NotFound);
    assert_eq!(sessions.cached_partitions(), 0);
}

#[test]
fn closed_and_evicted_sessions_drop_their_state() {
    let (sessions, state) = (Sessions::new(1, 1), Arc::new(()));
    sessions.close(sessions.create(&state, 1, false, false, 0));
    assert_eq!(Arc::strong_count(&state), 1);
    assert_ne!(sessions.create(&state, 1, false, false, 0), NO_SESSION);
    assert_eq!(Arc::strong_count(&state), 2);
    open(&sessions, topic(1), true, 0);
    assert_eq!(Arc::strong_count(&state), 1);
}
