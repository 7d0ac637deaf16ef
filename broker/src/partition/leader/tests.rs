#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]
use super::*;

const LAG_MAX: Duration = Duration::from_secs(30);

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Every broker is active, with a broker epoch of ten times its id.
fn all_active(id: i32) -> Option<i64> {
    Some(i64::from(id) * 10)
}

fn around(now: u64, end: i64, high_watermark: i64) -> Surroundings<'static> {
    Surroundings { now: at(now), end, high_watermark, lag_max: LAG_MAX, min_isr: 2, active: &all_active }
}

/// Broker 1 leads in epoch 5 from offset 100 on.
fn leader(isr: &[i32]) -> Leader {
    Leader::new((1, 10), (5, 100), 7, &[1, 2, 3], isr, at(0))
}

fn fetch(leader: &mut Leader, id: i32, offset: i64, end: i64, now: u64) {
    leader.fetched(id, i64::from(id) * 10, Position::synced(offset, 0), end, at(now)).unwrap();
}

#[test]
fn the_high_watermark_is_the_least_offset_that_all_in_sync_replicas_have_on_their_disks() {
    let mut leader = leader(&[1, 2, 3]);
    assert_eq!(leader.high_watermark(&around(0, 120, 100)), None, "two have not been heard of");
    fetch(&mut leader, 2, 110, 120, 1);
    assert_eq!(leader.high_watermark(&around(1, 120, 100)), None);
    fetch(&mut leader, 3, 105, 120, 1);
    assert_eq!(leader.high_watermark(&around(1, 120, 100)), Some(105));
    fetch(&mut leader, 3, 120, 120, 2);
    fetch(&mut leader, 2, 120, 120, 2);
    assert_eq!(leader.high_watermark(&around(2, 120, 105)), Some(120));
}

#[test]
fn below_min_isr_the_high_watermark_stays_where_it_is() {
    // KIP-966: a committed record must be on at least min.insync.replicas disks.
    let mut leader = leader(&[1]);
    assert_eq!(leader.high_watermark(&around(0, 120, 100)), None);
    let relaxed = Surroundings { min_isr: 1, ..around(40, 120, 100) };
    assert_eq!(leader.high_watermark(&relaxed), Some(120));
}

#[test]
fn a_shrink_that_is_committed_lets_the_high_watermark_advance() {
    // KAFKA-13091, KAFKA-9491: acks=all hangs if the high watermark is not computed again after the ISR shrinks.
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 120, 120, 40);
    let proposal = leader.propose(&around(40, 120, 100)).unwrap();
    assert_eq!((proposal.removed.as_slice(), proposal.partition_epoch), (&[3][..], 7));
    assert_eq!(proposal.isr, [(1, 10), (2, 20)]);
    assert_eq!(leader.high_watermark(&around(40, 120, 100)), None, "3 counts until the controller has committed");
    assert!(leader.answered(proposal.number, Answer::Committed { isr: vec![1, 2], partition_epoch: 8 }));
    assert_eq!(leader.high_watermark(&around(40, 120, 100)), Some(120));
}

#[test]
fn a_follower_that_keeps_up_with_a_moving_end_stays_in_sync() {
    let mut leader = leader(&[1, 2, 3]);
    for now in 1..100 {
        let end = 100 + now as i64 * 10;
        // Follower 2 always lags by one fetch.
        fetch(&mut leader, 2, end - 10, end, now);
        fetch(&mut leader, 3, end, end, now);
        assert_eq!(leader.propose(&around(now, end, 100)), None, "at {now}");
    }
    // Follower 3 keeps up, while follower 2 repeats the same fetch offset.
    for now in 100..140 {
        let end = 100 + now as i64 * 10;
        fetch(&mut leader, 2, 1_080, end, now);
        fetch(&mut leader, 3, end, end, now);
    }
    assert_eq!(leader.propose(&around(139, 1_490, 100)).unwrap().removed, [2]);
}

#[test]
fn an_idle_follower_that_has_everything_is_not_thrown_out() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 100, 100, 1);
    fetch(&mut leader, 3, 100, 100, 1);
    assert_eq!(leader.propose(&around(10_000, 100, 100)), None);
}

#[test]
fn a_follower_joins_once_it_has_all_that_is_committed_and_the_beginning_of_the_epoch() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 150, 150, 1);
    fetch(&mut leader, 3, 99, 150, 1);
    assert_eq!(leader.propose(&around(1, 150, 90)), None, "above the high watermark, below the epoch's beginning");
    fetch(&mut leader, 3, 140, 150, 1);
    assert_eq!(leader.propose(&around(1, 150, 150)), None, "below the high watermark");
    fetch(&mut leader, 3, 150, 150, 2);
    let proposal = leader.propose(&around(2, 150, 150)).unwrap();
    assert_eq!(proposal.isr, [(1, 10), (2, 20), (3, 30)]);
    assert_eq!(leader.propose(&around(2, 150, 150)), None, "one question at a time");
}

#[test]
fn a_follower_that_left_below_the_minimum_joins_again_only_after_it_went_on() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 120, 150, 1);
    let proposal = leader.propose(&around(40, 150, 120)).unwrap();
    assert_eq!(proposal.removed, [2]);
    assert!(leader.answered(proposal.number, Answer::Committed { isr: vec![1], partition_epoch: 8 }));
    assert_eq!(leader.propose(&around(40, 150, 120)), None, "it has all that is committed, and asks for nothing");
    fetch(&mut leader, 2, 130, 150, 41);
    let proposal = leader.propose(&around(41, 150, 120)).unwrap();
    assert_eq!(proposal.added, [2]);
    assert!(leader.answered(proposal.number, Answer::Committed { isr: vec![1, 2], partition_epoch: 9 }));
    assert_eq!(leader.propose(&around(70, 150, 130)), None, "it has time to get the rest");
    assert_eq!(leader.propose(&around(72, 150, 130)).unwrap().removed, [2]);
}

#[test]
fn a_follower_that_left_holds_up_nobody_while_it_catches_up() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 120, 120, 1);
    fetch(&mut leader, 3, 120, 120, 1);
    // Broker 3 leaves the ISR briefly, and lacks the records that are appended meanwhile.
    assert!(leader.learned(8, &[1, 2, 3], &[1, 2], at(2)));
    fetch(&mut leader, 2, 500, 500, 5);
    fetch(&mut leader, 3, 120, 500, 5);
    assert_eq!(leader.high_watermark(&around(5, 500, 120)), Some(500));
    // Follower 3 reaches the log end offset as of its previous fetch: it is about to join, so the high watermark waits for it.
    fetch(&mut leader, 2, 510, 510, 6);
    fetch(&mut leader, 3, 500, 510, 6);
    assert_eq!(leader.high_watermark(&around(6, 510, 500)), Some(500));
    assert_eq!(leader.propose(&around(6, 510, 500)).unwrap().added, [3]);
}

#[test]
fn a_follower_that_the_controller_has_taken_out_joins_again_only_after_it_has_asked_for_more() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 3, 120, 120, 1);
    // Follower 3 has all records, because nothing is produced, but the controller removes it because its disk has failed.
    assert!(leader.learned(8, &[1, 2, 3], &[1, 2], at(2)));
    assert_eq!(leader.propose(&around(2, 120, 120)), None);
    fetch(&mut leader, 3, 120, 120, 3);
    assert_eq!(leader.propose(&around(3, 120, 120)).unwrap().added, [3]);
}

#[test]
fn while_a_join_is_in_flight_the_high_watermark_waits_for_the_one_who_joins() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 150, 150, 1);
    fetch(&mut leader, 3, 150, 150, 1);
    leader.propose(&around(1, 150, 150)).unwrap();
    fetch(&mut leader, 2, 160, 160, 50);
    let later = Surroundings { high_watermark: 150, ..around(50, 160, 150) };
    assert_eq!(leader.high_watermark(&later), Some(150));
    assert!(leader.answered(1, Answer::Refused));
    assert_eq!(leader.high_watermark(&later), Some(160), "3 has not fetched for long, and will not join");
}

#[test]
fn a_proposal_without_an_answer_counts_until_the_metadata_tell() {
    // After a timeout, the leader's partition epoch may be stale, because the controller may have committed the change.
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 150, 150, 1);
    fetch(&mut leader, 3, 150, 150, 1);
    let proposal = leader.propose(&around(1, 150, 150)).unwrap();
    assert!(!leader.answered(proposal.number, Answer::Unknown));
    assert!(leader.proposed().is_some());
    assert!(leader.learned(8, &[1, 2, 3], &[1, 2, 3], at(2)));
    assert_eq!((leader.isr(), leader.proposed()), (&[1, 2, 3][..], None));
    assert!(!leader.answered(proposal.number, Answer::Refused), "an answer too late changes nothing");
    assert_eq!(leader.isr(), [1, 2, 3]);
}

#[test]
fn the_metadata_do_not_take_back_what_an_answer_has_brought() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 120, 120, 40);
    let proposal = leader.propose(&around(40, 120, 100)).unwrap();
    leader.answered(proposal.number, Answer::Committed { isr: vec![1, 2], partition_epoch: 8 });
    assert!(!leader.learned(7, &[1, 2, 3], &[1, 2, 3], at(41)));
    assert!(!leader.learned(8, &[1, 2, 3], &[1, 2], at(41)), "equal is no news");
    assert_eq!(leader.isr(), [1, 2]);
}

#[test]
fn a_fenced_or_restarted_broker_is_not_put_back() {
    // KIP-841, KIP-903: a fenced or restarted broker may have lost records since its last fetch.
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 150, 150, 1);
    fetch(&mut leader, 3, 150, 150, 1);
    for active in [(|_| None) as fn(i32) -> Option<i64>, |id| Some(i64::from(id) * 10 + 1)] {
        let fenced = Surroundings { active: &active, ..around(1, 150, 150) };
        assert_eq!(leader.propose(&fenced), None);
    }
    assert!(leader.propose(&around(1, 150, 150)).is_some());
}

#[test]
fn a_fetch_of_an_earlier_life_of_a_broker_changes_nothing() {
    let mut leader = leader(&[1, 2, 3]);
    leader.fetched(2, 21, Position::synced(105, 0), 150, at(1)).unwrap();
    let refused = leader.fetched(2, 20, Position::synced(150, 0), 150, at(2)).unwrap_err();
    assert_eq!(refused, FetchRefused::StaleBroker { epoch: 20, known: 21 });
    assert_eq!(leader.followers()[0].end, Some(105));
    assert_eq!(leader.fetched(4, 40, Position::synced(150, 0), 150, at(2)), Err(FetchRefused::NotAReplica(4)));
}

#[test]
fn a_replica_that_is_added_is_followed_and_one_that_is_removed_no_more() {
    let mut leader = leader(&[1, 2, 3]);
    assert!(leader.learned(8, &[1, 3, 4], &[1, 3], at(2)));
    let ids: Vec<i32> = leader.followers().iter().map(|f| f.id).collect();
    assert_eq!(ids, [3, 4]);
    assert!(leader.fetched(2, 20, Position::synced(100, 0), 100, at(3)).is_err());
}

mod random {
    use super::*;
    use proptest::prelude::*;

    #[derive(Clone, Debug)]
    enum Step {
        Append(i64),
        Fetch(i32),
        /// The follower loses its records and restarts.
        Restart(i32),
        Propose,
        Answer(bool),
        Time(u64),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            (1i64..5).prop_map(Step::Append),
            (2i32..4).prop_map(Step::Fetch),
            (2i32..4).prop_map(Step::Restart),
            Just(Step::Propose),
            any::<bool>().prop_map(Step::Answer),
            (1u64..40).prop_map(Step::Time),
        ]
    }

    proptest! {
        /// In any history, each record below the high watermark is on every replica in the committed ISR.
        #[test]
        fn what_is_committed_is_on_every_in_sync_replica(steps in prop::collection::vec(step(), 1..80)) {
            let mut leader = Leader::new((1, 10), (5, 0), 0, &[1, 2, 3], &[1, 2, 3], at(0));
            let (mut end, mut high_watermark, mut now) = (0i64, 0i64, 0u64);
            let (mut ends, mut epochs) = ([0i64; 4], [0i64, 10, 20, 30]);
            // The ISR and the partition epoch that the controller has committed.
            let (mut isr, mut partition_epoch) = (vec![1, 2, 3], 0);
            for step in steps {
                match step {
                    Step::Append(count) => end += count,
                    Step::Fetch(id) => {
                        let i = id as usize;
                        leader.fetched(id, epochs[i], Position::synced(ends[i], 0), end, at(now)).unwrap();
                        ends[i] = end; // the follower syncs the records, and reports this offset in its next fetch
                    }
                    Step::Restart(id) => {
                        // The follower restarts with an empty log. The controller removes it from the ISR before it fetches
                        // again.
                        let i = id as usize;
                        (ends[i], epochs[i]) = (0, epochs[i] + 1);
                        isr.retain(|&member| member != id);
                        partition_epoch += 1;
                        leader.learned(partition_epoch, &[1, 2, 3], &isr, at(now));
                    }
                    Step::Propose => {
                        let epochs = epochs;
                        let active = move |id: i32| Some(epochs[id as usize]);
                        let around = Surroundings {
                            active: &active, ..around(now, end, high_watermark)
                        };
                        leader.propose(&around);
                    }
                    Step::Answer(commit) => if let Some(proposal) = leader.proposed().cloned() {
                        if commit && proposal.partition_epoch == partition_epoch {
                            isr = proposal.isr.iter().map(|(id, _)| *id).collect();
                            partition_epoch += 1;
                            leader.answered(proposal.number, Answer::Committed { isr: isr.clone(), partition_epoch });
                        } else {
                            leader.answered(proposal.number, Answer::Refused);
                        }
                    },
                    Step::Time(seconds) => now += seconds,
                }
                let epochs_now = epochs;
                let active = move |id: i32| Some(epochs_now[id as usize]);
                let around = Surroundings { active: &active, ..around(now, end, high_watermark) };
                if let Some(to) = leader.high_watermark(&around) {
                    high_watermark = high_watermark.max(to);
                }
                for &id in isr.iter().filter(|&&id| id != 1) {
                    prop_assert!(ends[id as usize] >= high_watermark, "{id} lacks what is committed");
                }
            }
        }
    }
}

#[test]
fn whoever_joins_has_what_was_worked_out_to_be_committed_though_it_is_not_in_force_yet() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 120, 120, 1);
    assert_eq!(leader.high_watermark(&around(1, 120, 100)), Some(120));
    // Before the new high watermark is applied, broker 3 passes the old one.
    fetch(&mut leader, 3, 110, 120, 1);
    assert_eq!(leader.propose(&around(1, 120, 100)), None);
    fetch(&mut leader, 3, 120, 120, 1);
    assert_eq!(leader.propose(&around(1, 120, 100)).unwrap().added, [3]);
}

#[test]
fn what_the_controller_has_refused_is_asked_for_again_after_a_pause() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 3, 120, 120, 1);
    let refused = leader.propose(&around(1, 120, 100)).unwrap();
    leader.answered(refused.number, Answer::Refused);
    assert_eq!(leader.propose(&around(1, 120, 100)), None);
    assert_eq!(leader.propose(&around(2, 120, 100)).unwrap().added, [3]);
}

/// Runs the check for stalled followers every 200 ms from `from_ms` to `to_ms`. Returns the first proposal and its time.
fn look(leader: &mut Leader, from_ms: u64, to_ms: u64, high_watermark: i64) -> Option<(u64, Proposal)> {
    (from_ms..=to_ms).step_by(200).find_map(|ms| {
        let around = Surroundings { now: Duration::from_millis(ms), ..around(0, 120, high_watermark) };
        leader.propose_without_stuck(&around).map(|proposal| (ms, proposal))
    })
}

#[test]
fn writers_go_on_without_a_follower_that_takes_nothing_where_enough_others_have_the_records() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 100, 100, 1);
    fetch(&mut leader, 3, 100, 100, 1);
    // Twenty records were appended, and only follower 2 has them.
    fetch(&mut leader, 2, 120, 120, 2);
    let (ms, proposal) = look(&mut leader, 2000, 9000, 100).unwrap();
    assert_eq!((proposal.removed.as_slice(), ms), (&[3][..], 3200));
    leader.answered(proposal.number, Answer::Committed { isr: vec![1, 2], partition_epoch: 8 });
    let now = around(4, 120, 100);
    assert_eq!(leader.high_watermark(&now), Some(120), "though it had everything a moment ago");
    assert_eq!(leader.propose(&now), None);
    // Follower 3 catches up, and rejoins the ISR.
    fetch(&mut leader, 3, 120, 120, 5);
    assert_eq!(leader.propose(&around(5, 120, 120)).unwrap().added, [3]);
}

#[test]
fn a_follower_that_is_slow_or_whose_leader_stood_still_stays_in_sync() {
    let mut slow = leader(&[1, 2, 3]);
    fetch(&mut slow, 2, 120, 120, 1);
    for second in 1..15 {
        fetch(&mut slow, 3, 100 + i64::try_from(second).unwrap(), 120, second);
        assert_eq!(look(&mut slow, second * 1000, second * 1000 + 800, 100), None);
    }
    let mut frozen = leader(&[1, 2, 3]);
    fetch(&mut frozen, 2, 120, 120, 1);
    assert_eq!(look(&mut frozen, 1000, 1800, 100), None);
    assert_eq!(look(&mut frozen, 9000, 10_000, 100), None, "what came meanwhile is not read yet");
}

#[test]
fn a_follower_that_takes_nothing_stays_where_too_few_others_have_the_records() {
    let mut two = leader(&[1, 3]);
    assert_eq!(look(&mut two, 1000, 9000, 100), None, "one alone is below min.insync.replicas");
    let relaxed = Surroundings { min_isr: 1, ..around(9, 120, 100) };
    assert_eq!(two.propose_without_stuck(&relaxed), None, "and one disk alone is too few for so short a pause");
    let mut all_stand = leader(&[1, 2, 3]);
    assert_eq!(look(&mut all_stand, 1000, 9000, 100), None);
    let mut no_use = leader(&[1, 2, 3]);
    for second in 1..9 {
        // Follower 2 has only the committed records too, and keeps fetching at the same offset.
        fetch(&mut no_use, 2, 100, 100, second);
        assert_eq!(look(&mut no_use, second * 1000, second * 1000 + 800, 100), None);
    }
}

#[test]
fn who_still_has_what_was_called_deleted_joins_only_after_deleting_it() {
    let mut leader = leader(&[1, 2]);
    let fetch = |leader: &mut Leader, id: i32, log_start| {
        leader.fetched(id, i64::from(id) * 10, Position::synced(120, log_start), 120, at(1)).unwrap();
    };
    fetch(&mut leader, 2, 0);
    assert_eq!(leader.deleted_below(50, all_active), 0, "the other one in sync still has them");
    fetch(&mut leader, 2, 50);
    assert_eq!(leader.deleted_below(50, all_active), 50);
    fetch(&mut leader, 3, 0);
    assert_eq!(leader.propose(&around(1, 120, 120)), None);
    fetch(&mut leader, 3, 50);
    assert_eq!(leader.propose(&around(1, 120, 120)).unwrap().added, [3]);
    fetch(&mut leader, 3, 0);
    assert_eq!(leader.deleted_below(60, all_active), 0, "who is about to join may lead next");
}

#[test]
fn replicated_offset_includes_replicas_outside_the_isr() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 120, 120, 1);
    assert_eq!(leader.replicated_offset(), 0, "broker 3 has not fetched");
    fetch(&mut leader, 3, 40, 120, 1);
    assert_eq!(leader.replicated_offset(), 40);
}

#[test]
fn copy_that_began_empty_continues_until_it_stalls_or_loses_records() {
    let copying = || {
        let mut leader = leader(&[1, 2]);
        fetch(&mut leader, 3, 40, 120, 0);
        assert!(leader.may_continue(2) && !leader.may_continue(3));
        fetch(&mut leader, 3, 0, 120, 1);
        fetch(&mut leader, 3, 30, 120, 2);
        leader
    };
    let mut stalled = copying();
    fetch(&mut stalled, 3, 30, 120, 50);
    assert_eq!((stalled.copy_offset(at(61), at(60)), stalled.may_continue(3)), (30, true));
    assert_eq!((stalled.copy_offset(at(62), at(60)), stalled.may_continue(3)), (i64::MAX, false));
    for (offset, why) in [(20, "it has lost records"), (120, "it has caught up")] {
        let mut leader = copying();
        fetch(&mut leader, 3, offset, 120, 3);
        assert_eq!((leader.copy_offset(at(3), at(60)), leader.may_continue(3)), (i64::MAX, false), "{why}");
    }
}

/// A leader whose followers have all 100 records at second 1. Follower 3 fetches in the returned session.
fn leader_with_session() -> (Leader, Arc<SessionActivity>) {
    let (mut leader, session) = (leader(&[1, 2, 3]), Arc::default());
    fetch(&mut leader, 2, 100, 100, 1);
    fetch(&mut leader, 3, 100, 100, 1);
    leader.join_session(3, &session);
    (leader, session)
}

#[test]
fn a_follower_of_an_idle_partition_stays_caught_up_through_its_session() {
    let (mut leader, session) = leader_with_session();
    session.fetched(at(1_000), true);
    assert_eq!(leader.clone().propose(&around(1_001, 120, 100)).unwrap().removed, [2], "only 3 has kept fetching");
    // Once follower 3 lacks records, the requests of its session no longer keep it caught up.
    fetch(&mut leader, 3, 100, 120, 1_001);
    session.fetched(at(2_000), true);
    assert_eq!(leader.followers()[1].caught_up_at(), Some(at(1_000)));
}

#[test]
fn a_session_confirms_the_leadership_only_while_it_has_the_partition() {
    let (mut leader, session) = leader_with_session();
    session.fetched(at(10), false);
    assert!(!leader.is_followed_since(at(10)), "a request may be old when it arrives");
    session.fetched(at(11), true);
    assert!(leader.is_followed_since(at(10)) && !leader.is_followed_since(at(11)));
    leader.leave_session(&session);
    session.fetched(at(12), true);
    assert!(leader.is_followed_since(at(10)) && !leader.is_followed_since(at(11)));
}

#[test]
fn follower_whose_broker_sends_requests_is_not_stalled_without_any_progress() {
    let (mut leader, _) = leader_with_session();
    fetch(&mut leader, 2, 120, 120, 2);
    for second in 2..8 {
        leader.note_requests(|_| Some(at(second)));
        assert_eq!(look(&mut leader, second * 1000, second * 1000 + 800, 100), None);
    }
    assert_eq!(look(&mut leader, 8000, 20_000, 100).unwrap().0, 8200);
}

#[test]
fn producers_outrun_a_leader_only_while_all_followers_stay_behind() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 100, 100, 1);
    fetch(&mut leader, 3, 100, 100, 1);
    assert!(!leader.is_outrun(900, at(1)), "the records have only just arrived");
    fetch(&mut leader, 2, 200, 900, 2);
    fetch(&mut leader, 3, 200, 900, 2);
    assert!(leader.is_outrun(900, at(2)));
    assert!(leader.is_outrun(900, at(6)), "a large record on a slow link moves no offset for seconds");
    fetch(&mut leader, 3, 900, 900, 2);
    assert!(!leader.is_outrun(900, at(2)));
}

#[test]
fn the_stall_time_is_a_setting() {
    let settings = jackdaw_broker_core::config::testing::config(&[("replica.stall.time.max.ms", "5000")]);
    let (mut leader, _) = leader_with_session();
    leader.set_stall_max(Duration::from_millis(settings.replica_stall_time_max_ms));
    fetch(&mut leader, 2, 120, 120, 2);
    assert_eq!(look(&mut leader, 2000, 9000, 100).unwrap().0, 7000);
}

#[test]
fn follower_joins_only_after_the_deletions_of_earlier_leaders() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 120, 120, 1);
    // Retention advances the leader's log start offset meanwhile. The follower need not reach the new one.
    for (own, log_start, joins) in [(50, 0, false), (60, 50, true)] {
        leader.inherit_deletions(3, 30, own);
        leader.fetched(3, 30, Position::synced(120, log_start), 120, at(1)).unwrap();
        assert_eq!(leader.propose(&around(1, 120, 120)).is_some(), joins);
    }
}

#[test]
fn restarted_follower_joins_only_without_records_that_the_leader_cannot_compare() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 120, 120, 1);
    for (broker_epoch, own, log_start, joins) in [(29, 0, 0, false), (30, 120, 0, false), (30, 120, 120, true)] {
        leader.inherit_deletions(3, broker_epoch, own);
        leader.fetched(3, broker_epoch, Position::synced(120, log_start), 120, at(1)).unwrap();
        assert_eq!(leader.propose(&around(1, 120, 120)).is_some(), joins);
    }
}

#[test]
fn high_watermark_does_not_wait_for_the_backlog_of_a_follower_that_was_recently_caught_up() {
    let mut leader = leader(&[1, 2]);
    // The last fetch of follower 3 before its restart.
    leader.fetched(3, 29, Position::synced(120, 0), 120, at(1)).unwrap();
    fetch(&mut leader, 2, 900, 900, 2);
    assert_eq!(leader.high_watermark(&around(2, 900, 120)), Some(900));
    fetch(&mut leader, 3, 120, 900, 3);
    fetch(&mut leader, 3, 130, 900, 3);
    fetch(&mut leader, 2, 910, 910, 3);
    assert_eq!(leader.high_watermark(&around(3, 910, 900)), Some(910));
}

#[test]
fn stalled_follower_outside_the_isr_holds_up_commits_only_for_the_stall_time() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 3, 100, 100, 1);
    fetch(&mut leader, 2, 120, 120, 2);
    leader.note_requests(|_| Some(at(3)));
    look(&mut leader, 2000, 3000, 100);
    assert_eq!(leader.high_watermark(&around(3, 120, 100)), Some(100), "it is about to join");
    look(&mut leader, 3200, 3200, 100);
    assert_eq!(leader.high_watermark(&around(3, 120, 100)), Some(120));
}

/// Follower 3 is degraded and outside the ISR, and both followers have the 100 records of the log.
fn leader_with_degraded_follower() -> Leader {
    let mut leader = leader(&[1, 2]);
    leader.set_degraded(3, true);
    fetch(&mut leader, 2, 100, 100, 1);
    fetch(&mut leader, 3, 100, 100, 1);
    leader
}

#[test]
fn degraded_follower_neither_joins_nor_delays_commits_until_it_is_healthy() {
    let mut leader = leader_with_degraded_follower();
    assert_eq!(leader.propose(&around(1, 100, 100)), None);
    fetch(&mut leader, 2, 120, 120, 2);
    assert_eq!(leader.high_watermark(&around(2, 120, 100)), Some(120));
    leader.set_degraded(3, false);
    fetch(&mut leader, 3, 120, 120, 3);
    assert_eq!(leader.propose(&around(3, 120, 120)).unwrap().added, [3]);
}

#[test]
fn degraded_follower_joins_at_once_when_another_replica_is_fenced() {
    let mut leader = leader_with_degraded_follower();
    leader.learned(8, &[1, 2, 3], &[1], at(2));
    assert_eq!(leader.propose(&Surroundings { min_isr: 1, ..around(2, 100, 100) }).unwrap().added, [3]);
}

#[test]
fn degraded_follower_replaces_one_that_is_stalled() {
    let mut leader = leader_with_degraded_follower();
    fetch(&mut leader, 3, 120, 120, 2);
    let (ms, proposal) = look(&mut leader, 2000, 9000, 100).unwrap();
    assert_eq!((ms, proposal.added, proposal.removed), (3200, vec![3], vec![2]));
}

#[test]
fn requests_of_a_degraded_follower_skip_its_idle_partitions() {
    let (mut leader, session) = (leader_with_degraded_follower(), Arc::default());
    leader.join_session(3, &session);
    assert!(leader.is_idle(3, &session));
    leader.set_degraded(3, false);
    assert!(!leader.is_idle(3, &session));
}

#[test]
fn no_stalled_follower_leaves_early_if_slow_replicas_are_not_removed() {
    let settings = jackdaw_broker_core::config::testing::config(&[("replica.slow.removal.enable", "false")]);
    let (mut leader, _) = leader_with_session();
    leader.set_stall_max(crate::partition::View::new(&settings, Arc::default()).stall_max());
    fetch(&mut leader, 2, 120, 120, 2);
    assert_eq!(look(&mut leader, 2000, 29_000, 100), None);
}

/// The state of a handover while the log ends at `end`.
fn hand_over(leader: &mut Leader, end: i64, now: u64) -> HandoverState {
    leader.hand_over((end, end), at(now), jackdaw_broker_core::limits::HANDOVER_SILENCE, LAG_MAX)
}

#[test]
fn handover_waits_for_a_follower_that_makes_progress_until_it_has_reached_the_first_offset() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2, 120, 120, 0);
    for now in 0..20 {
        fetch(&mut leader, 3, 100 + now as i64, 120 + now as i64, now);
        assert_eq!(hand_over(&mut leader, 120 + now as i64, now), HandoverState::CatchingUp, "at {now}");
    }
    fetch(&mut leader, 3, 120, 140, 20);
    assert_eq!(hand_over(&mut leader, 140, 20), HandoverState::Complete);
    // The handover has expired, so acks=1 may have acknowledged the later records, and a new handover must wait for them.
    assert!(!leader.is_handing_over(at(40)));
    assert_eq!(hand_over(&mut leader, 140, 40), HandoverState::CatchingUp);
}

#[test]
fn handover_fails_only_after_silence_or_at_the_lag_limit() {
    for (last_request, fails_at) in [(0, 10), (7, 17), (100, 30)] {
        let mut leader = leader(&[1, 2]);
        fetch(&mut leader, 2, 100, 100, 0);
        let has_failed = |now: &u64| {
            leader.note_requests(|_| Some(at(last_request.min(*now))));
            hand_over(&mut leader, 120, *now) == HandoverState::Failed
        };
        assert_eq!((0..60).find(has_failed), Some(fails_at));
    }
}

fn during_sync(fetch_offset: i64, synced_offset: i64) -> Position {
    Position { fetch_offset, synced_offset, log_start: 0 }
}

#[test]
fn fetch_during_a_sync_commits_only_what_is_synced_until_its_sync_report() {
    let mut leader = leader(&[1, 2]);
    leader.fetched(2, 20, during_sync(150, 110), 150, at(1)).unwrap();
    assert_eq!(leader.high_watermark(&around(1, 150, 100)), Some(110));
    // Of another fetch, and of another broker epoch.
    leader.synced(2, 20, during_sync(140, 140));
    leader.synced(2, 19, during_sync(150, 150));
    assert_eq!(leader.high_watermark(&around(1, 150, 110)), Some(110));
    leader.synced(2, 20, during_sync(150, 130));
    assert_eq!(leader.high_watermark(&around(1, 150, 110)), Some(130));
}

#[test]
fn follower_that_always_fetches_during_its_syncs_stays_in_the_isr() {
    let mut leader = leader(&[1, 2]);
    for now in 1..100 {
        let end = 200 + 10 * now as i64;
        leader.fetched(2, 20, during_sync(end - 10, end - 30), end, at(now)).unwrap();
        assert_eq!(leader.propose(&around(now, end, end - 30)), None);
    }
}

#[test]
fn follower_joins_the_isr_only_when_it_has_synced_the_committed_records() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 2, 150, 150, 1);
    leader.fetched(3, 30, during_sync(150, 110), 150, at(1)).unwrap();
    assert_eq!(leader.propose(&around(1, 150, 120)), None);
    leader.synced(3, 30, during_sync(150, 120));
    assert_eq!(leader.propose(&around(1, 150, 120)).unwrap().added, [3]);
}
