use super::*;

fn params(fetch_offset: i64) -> Params {
    Params {
        fetch_offset,
        synced_offset: fetch_offset,
        log_start_offset: 0,
        max_bytes: 1,
        current_leader_epoch: 0,
        last_fetched_epoch: 0,
    }
}

/// The next request, after `wanted` has replaced the session's partitions.
fn request_for(session: &mut FetchSession<i32>, wanted: &HashMap<i32, Params>) -> Ask<i32> {
    let unwanted = Vec::from_iter(session.wanted.keys().copied().filter(|key| !wanted.contains_key(key)));
    unwanted.into_iter().for_each(|key| session.remove(&key));
    wanted.iter().for_each(|(key, params)| session.set(*key, *params));
    session.next_request()
}

#[test]
fn only_what_changed_is_sent_once_there_is_a_session() {
    let mut session = FetchSession::default();
    let mut wanted = HashMap::from([(1, params(0)), (2, params(0))]);
    let first = request_for(&mut session, &wanted);
    assert_eq!((first.session_id, first.session_epoch, first.partitions.len()), (0, 0, 2));
    session.answered(77);
    wanted.insert(1, params(5));
    let second = request_for(&mut session, &wanted);
    assert_eq!((second.session_id, second.session_epoch), (77, 1));
    assert_eq!((second.partitions, second.forgotten), (vec![(1, params(5))], vec![]));
    session.answered(77);
    wanted.remove(&2);
    let third = request_for(&mut session, &wanted);
    assert_eq!((third.session_epoch, third.partitions, third.forgotten), (2, vec![], vec![2]));
}

#[test]
fn a_session_that_is_lost_or_not_given_begins_with_everything() {
    let mut session = FetchSession::default();
    let wanted = HashMap::from([(1, params(0))]);
    request_for(&mut session, &wanted);
    session.answered(NO_SESSION);
    assert_eq!(request_for(&mut session, &wanted).partitions.len(), 1);
    session.answered(5);
    request_for(&mut session, &wanted);
    session.forget();
    let again = request_for(&mut session, &wanted);
    assert_eq!((again.session_id, again.session_epoch, again.partitions.len()), (0, 0, 1));
}

/// An established fetch session with id 7 and partitions 1 and 2.
fn open_session() -> FetchSession<i32> {
    let mut session = FetchSession::default();
    request_for(&mut session, &HashMap::from([(1, params(0)), (2, params(0))]));
    session.answered(7);
    session
}

#[test]
fn a_restart_closes_the_old_session_and_opens_a_new_one() {
    let mut session = open_session();
    session.restart();
    let full = session.next_request();
    assert_eq!((full.session_id, full.session_epoch, full.partitions.len()), (7, 0, 2));
    session.answered(8);
    let next = session.next_request();
    assert_eq!((next.session_id, next.session_epoch, next.partitions.len()), (8, 1, 0));
}

#[test]
fn the_leader_forgets_a_partition_whose_response_was_discarded() {
    let mut session = open_session();
    session.discard(1);
    assert_eq!(session.next_request().forgotten, [1]);
    session.answered(7);
    session.set(1, params(0));
    assert_eq!(session.next_request().session_epoch, 2);
    session.answered(7);
    session.discard(1);
    session.set(1, params(0));
    assert_eq!(session.next_request().session_epoch, 0, "it returned before a request could remove it");
}

#[test]
fn full_requests_vary_the_order_of_their_partitions() {
    let mut session = FetchSession::default();
    (0..100).for_each(|key| session.set(key, params(0)));
    let first = session.next_request();
    assert_ne!(session.next_request().partitions, first.partitions);
}
