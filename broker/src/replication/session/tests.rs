use super::*;

fn params(fetch_offset: i64) -> Params {
    Params { fetch_offset, log_start_offset: 0, max_bytes: 1, current_leader_epoch: 0, last_fetched_epoch: 0 }
}

#[test]
fn only_what_changed_is_sent_once_there_is_a_session() {
    let mut session = FetchSession::default();
    let mut wanted = HashMap::from([(1, params(0)), (2, params(0))]);
    let first = session.ask(&wanted);
    assert_eq!((first.session_id, first.session_epoch, first.partitions.len()), (0, 0, 2));
    session.answered(77);
    wanted.insert(1, params(5));
    let second = session.ask(&wanted);
    assert_eq!((second.session_id, second.session_epoch), (77, 1));
    assert_eq!((second.partitions, second.forgotten), (vec![(1, params(5))], vec![]));
    session.answered(77);
    wanted.remove(&2);
    let third = session.ask(&wanted);
    assert_eq!((third.session_epoch, third.partitions, third.forgotten), (2, vec![], vec![2]));
}

#[test]
fn a_session_that_is_lost_or_not_given_begins_with_everything() {
    let mut session = FetchSession::default();
    let wanted = HashMap::from([(1, params(0))]);
    session.ask(&wanted);
    session.answered(NO_SESSION);
    assert_eq!(session.ask(&wanted).partitions.len(), 1);
    session.answered(5);
    session.ask(&wanted);
    session.forget();
    let again = session.ask(&wanted);
    assert_eq!((again.session_id, again.session_epoch, again.partitions.len()), (0, 0, 1));
}
