use super::*;

#[test]
fn the_throttle_time_keeps_no_answer_from_being_sent() {
    let mut seen = 0;
    each_in_every_version(|answer, version, plain, throttled| {
        assert_eq!(plain, throttled, "{answer} {version}");
        seen += 1;
    });
    assert!(seen > 200);
}
