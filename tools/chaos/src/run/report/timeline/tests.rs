use super::*;

#[test]
fn a_send_that_waits_through_a_fault_is_what_the_fault_cost() {
    let fault = |began_ms, healed_ms| Happened {
        kind: "pause".to_owned(),
        nodes: vec![1],
        began_ms,
        healed_ms,
        back_after_ms: None,
        slowest_send_ms: 0,
        clients_noticed: false,
        bit: None,
        is_judged_by_clients: false,
        note: String::new(),
    };
    let sample = |key, began: i64, ended: i64, acknowledged| Sample {
        key,
        began: began * 1_000_000,
        ended: ended * 1_000_000,
        acknowledged,
    };
    let samples = [sample(0, 0, 10, true), sample(1, 900, 4000, true), sample(2, 5000, 5001, false)];
    let timeline = Timeline::new("x", 1, 3, vec![fault(1000, 2000), fault(4500, 4600)], &samples);
    let cost: Vec<u64> = timeline.faults.iter().map(|fault| fault.slowest_send_ms).collect();
    assert_eq!(cost, [3100, 0]);
    assert_eq!(timeline.buckets[0].acknowledged, 1);
    assert_eq!((timeline.buckets[16].slowest_ms, timeline.buckets[20].failed), (3100, 1));
    assert_eq!(timeline.buckets.iter().map(|bucket| bucket.stalled).sum::<u32>(), 9);
    // Partition 0 was written to every half second, and partition 1 not at all for three.
    let steady = (0..12).map(|half| sample(0, half * 500 - 5, half * 500, true));
    let samples: Vec<Sample> = steady.chain([sample(1, 890, 900, true), sample(1, 950, 3900, true)]).collect();
    let timeline = Timeline::new("x", 1, 3, vec![fault(1000, 2000), fault(4100, 4600)], &samples);
    let of = |kind: &str| Silence {
        kind: kind.to_owned(),
        faults: 2,
        median_ms: 3000,
        longest_ms: 3000,
        total_median_ms: 500,
        total_longest_ms: 500,
    };
    assert_eq!(timeline.silences, [of("pause"), of("all")]);
}

#[test]
fn clients_notice_a_fault_if_a_send_fails_or_takes_more_than_a_second() {
    let fault = |began_ms, healed_ms| Happened {
        healed_ms,
        ..Happened::not_done("full-disk".to_owned(), began_ms, String::new())
    };
    let sample = |began: i64, ended: i64, acknowledged| Sample {
        key: 0,
        began: began * 1_000_000,
        ended: ended * 1_000_000,
        acknowledged,
    };
    let samples = [sample(1100, 1900, true), sample(3100, 3101, false), sample(5900, 7000, true)];
    let faults = vec![fault(1000, 2000), fault(3000, 4000), fault(5000, 6000), fault(8000, 9000)];
    let timeline = Timeline::new("x", 1, 3, faults, &samples);
    let noticed: Vec<bool> = timeline.faults.iter().map(|fault| fault.clients_noticed).collect();
    assert_eq!(noticed, [false, true, true, false]);
}

#[test]
fn a_fault_that_only_clients_can_tell_of_bit_if_they_noticed() {
    let fault = |kind: &str, began_ms| Happened {
        healed_ms: began_ms + 1000,
        bit: None,
        is_judged_by_clients: true,
        ..Happened::not_done(kind.to_owned(), began_ms, String::new())
    };
    let sample = Sample { key: 0, began: 1_100_000_000, ended: 2_900_000_000, acknowledged: true };
    let at_the_end = Happened { is_judged_by_clients: false, ..fault("kill-all", 9000) };
    let faults = vec![fault("stutter", 1000), fault("kill-all", 5000), at_the_end];
    let timeline = Timeline::new("x", 1, 3, faults, &[sample]);
    let bit: Vec<Option<bool>> = timeline.faults.iter().map(|fault| fault.bit).collect();
    assert_eq!(bit, [Some(true), Some(false), None]);
}

#[test]
fn a_silence_is_held_against_a_kind_only_where_no_other_fault_lasted() {
    let fault = |kind: &str, began_ms, healed_ms| Happened {
        healed_ms,
        ..Happened::not_done(kind.to_owned(), began_ms, String::new())
    };
    let sample = |ms: i64| Sample { key: 0, began: 0, ended: ms * 1_000_000, acknowledged: true };
    let overlapping = [fault("kill-one", 1000, 3000), fault("loss", 2500, 3500)];
    // Nobody wrote any more when the last one came.
    let alone = [fault("pause", 4100, 4600), fault("kill-all", 6000, 7000)];
    let faults = [overlapping, alone].concat();
    // With one partition, its silence is that of all.
    let of = |kind: &str, faults, ms| Silence {
        kind: kind.to_owned(),
        faults,
        median_ms: ms,
        longest_ms: ms,
        total_median_ms: ms,
        total_longest_ms: ms,
    };
    let found = silences(&faults, &[900, 2900, 4000, 4500, 5500].map(sample));
    assert_eq!(found, [of("pause", 1, 1000), of("all", 3, 2000)]);
}
