use super::*;

/// After a turn of the journal that has left so many logs.
fn with_left(count: usize) -> Turns<usize> {
    let mut turns = Turns::default();
    turns.ask(0);
    turns.take();
    turns.end(Turn::Journal, 0..count);
    turns
}

#[test]
fn logs_that_ask_during_a_sync_of_the_journal_share_the_next_one() {
    let mut turns = Turns::default();
    turns.ask(1);
    assert_eq!(turns.take(), Some((Turn::Journal, vec![1])));
    turns.ask(2);
    turns.ask(3);
    assert_eq!(turns.take(), None);
    turns.end(Turn::Journal, []);
    assert_eq!(turns.take(), Some((Turn::Journal, vec![2, 3])));
}

#[test]
fn the_journal_has_its_turn_however_many_flushes_are_under_way() {
    let mut turns = with_left(SYNC_THREADS + 1);
    for log in 0..SYNC_THREADS {
        assert_eq!(turns.take(), Some((Turn::Flush, vec![log])));
    }
    assert_eq!((turns.take(), turns.ready(), turns.under_way()), (None, 0, SYNC_THREADS));
    turns.ask_for_tending();
    turns.ask(77);
    assert_eq!([turns.take(), turns.take()], [Some((Turn::Journal, vec![77])), Some((Turn::Tend, vec![]))]);
}

#[test]
fn many_logs_are_flushed_at_once_and_no_other_beside_them() {
    let mut turns = with_left(SYNC_TOGETHER);
    assert_eq!(turns.take(), Some((Turn::FlushAll, (0..SYNC_TOGETHER).collect())));
    turns.ask(77);
    turns.take();
    turns.end(Turn::Journal, [77]);
    assert_eq!(turns.take(), None);
    turns.end(Turn::FlushAll, []);
    assert_eq!(turns.take(), Some((Turn::Flush, vec![77])));
}
