use super::*;

pub(crate) fn client(client_id: &str) -> Identity {
    Identity {
        principal: "User:ANONYMOUS".into(),
        client_id: client_id.into(),
        address: "10.0.0.1:5000".parse().unwrap(),
        listener: "PLAINTEXT".into(),
        is_node: false,
    }
}

#[test]
fn rates_follow_the_last_seconds_and_drop_to_zero_on_an_idle_connection() {
    let activity = Activity::new(0);
    activity.identify(client("app"), true);
    let run = |seconds: std::ops::Range<u64>, per_second: u64| {
        for now_ms in (seconds.start * 1_000..seconds.end * 1_000).step_by(1_000 / per_second as usize) {
            activity.received(100, now_ms);
            activity.sent(10);
        }
    };
    let rate = |seconds: u64| activity.summary(seconds * 1_000).unwrap().rate;
    run(0..60, 100);
    assert_eq!(rate(60), Traffic { requests: 100.0, bytes_in: 10_000.0, bytes_out: 1_000.0 });
    run(60..72, 2);
    assert_eq!(rate(72).requests, 2.0);
    assert_eq!(rate(90), Traffic::default());
    run(600..605, 50);
    assert_eq!(rate(605).requests, 50.0);
    assert_eq!(activity.total().requests, 6_000 + 24 + 250);
}

#[test]
fn a_long_name_is_truncated_between_characters() {
    assert_eq!(&*bounded(&"€".repeat(100)), "€".repeat(85));
}
