use super::*;

const BROKER: BrokerAndEpoch = (1, 7);
const LAG_MAX: Duration = Duration::from_secs(30);

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn period_doubles_with_each_verdict_up_to_five_minutes() {
    let seconds = [0, 1, 2, 3, 5, 6, u32::MAX].map(|verdicts| period(LAG_MAX, verdicts).as_secs());
    assert_eq!(seconds, [10, 10, 20, 40, 160, 300, 300]);
}

#[test]
fn verdicts_of_all_kinds_add_up_until_a_restart_or_ten_healthy_minutes() {
    let mut backoffs = Backoffs::default();
    backoffs.note_fenced(at(0), BROKER);
    backoffs.note_unreachable(at(1), BROKER);
    (2..2_000).for_each(|second| _ = backoffs.note_heartbeat(at(second), BROKER, true));
    (2_000..2_500).for_each(|second| _ = backoffs.note_heartbeat(at(second), BROKER, false));
    assert_eq!([2_599, 2_600].map(|second| backoffs.verdicts(at(second), BROKER)), [3, 0]);
    assert_eq!(backoffs.verdicts(at(2_500), (1, 8)), 0);
}

#[test]
fn unreachable_leader_is_remembered_for_ten_minutes_and_a_fenced_one_is_not() {
    let mut backoffs = Backoffs::default();
    backoffs.note_unreachable(at(0), BROKER);
    backoffs.note_fenced(at(0), (2, 7));
    assert_eq!([599, 600].map(|second| backoffs.unreachable(at(second))), [[BROKER].into(), [].into()]);
}

#[test]
fn resignations_become_rarer() {
    let (mut backoffs, mut times) = (Backoffs::default(), Vec::new());
    for second in 0..100 {
        if backoffs.may_resign(at(second), BROKER, LAG_MAX) {
            backoffs.note_resignation(at(second), BROKER);
            times.push(second);
        }
    }
    assert_eq!(times, [0, 10, 30, 70]);
}
