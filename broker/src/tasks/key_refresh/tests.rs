use jackdaw_broker_core::config::testing::config;

use super::*;

#[test]
fn keys_that_do_not_come_are_asked_for_after_ever_longer_pauses_up_to_the_longest() {
    let pauses = |first: &str, longest: &str| -> Vec<u128> {
        let pace = Pace::of(&config(&[
            ("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", first),
            ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", longest),
        ]));
        // With the most jitter, which adds a fifth.
        (0..4).map(|failures| pace.pauses().pause(failures, u32::MAX).as_millis()).collect()
    };
    assert_eq!(pauses("30", "100"), [36, 72, 100, 100]);
    assert_eq!(pauses("30", "10"), [30, 30, 30, 30]);
    assert_eq!(pauses("0", "0"), [1, 1, 1, 1], "without a rest, the server of the keys would be kept busy");
}
