use super::*;

#[test]
fn a_thinned_timeline_never_understates_an_age_and_at_most_doubles_it() {
    let mut timeline = Timeline::default();
    (0..=3600).for_each(|second| timeline.add(second, second * 1000));
    assert_eq!(timeline.samples.len(), MAX_SAMPLES);
    for age in 0..=3600 {
        let reported = 3600 - timeline.before(3600 - age).expect("the first sample stays") / 1000;
        assert!((age..=2 * age + 1).contains(&reported), "{age} is reported as {reported}");
    }
}

#[test]
fn idle_time_does_not_count_and_records_before_the_first_sample_have_no_time() {
    let mut timeline = Timeline::default();
    [(5, 100), (5, 900), (8, 1000)].into_iter().for_each(|(end, now_ms)| timeline.add(end, now_ms));
    timeline.forget_before(6);
    assert_eq!([4, 5, 7, 8].map(|offset| timeline.before(offset)), [None, Some(900), Some(900), Some(1000)]);
}
