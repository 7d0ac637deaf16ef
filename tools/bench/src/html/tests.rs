use std::time::Duration;

use serde_json::json;

use super::*;
use crate::timeline::Sample;

fn page(text: &str, samples: u64, latency: Option<Duration>) -> String {
    let mut timeline = Timeline::new();
    (0..samples).for_each(|ms| timeline.add(Duration::from_millis(ms), Sample { latency, count: 1, bytes: 100 }));
    let summary = json!({ "command": "produce", "settings": { "codec": text }, "requests_per_second": 1234.5 });
    let phases = vec![(Plan { name: "produce", unit: "requests", total: samples }, timeline)];
    render(Run { broker: text, started_ms: 0, arguments: vec![text.to_owned()], summary: &summary, phases }).unwrap()
}

#[test]
fn markup_and_control_characters_stay_text() {
    let page = page("<script>\u{1b}\u{202e}", 100, Some(Duration::from_millis(1)));
    assert!(!page.contains("<script") && !page.contains(['\u{1b}', '\u{202e}']));
    assert!(page.contains(r"script&#62;\u{1b}\u{202e}"), "{page}");
}

#[test]
fn only_what_was_measured_has_a_chart() {
    let charts = |samples, latency| page("none", samples, latency).matches("<figure").count();
    assert_eq!([charts(1, Some(Duration::ZERO)), charts(100, None), charts(0, None)], [4, 2, 0]);
}

#[test]
fn labels_are_short() {
    assert_eq!([0.0, 0.25, 1_500.0, 2e7].map(short), ["0", "0.25", "1.5k", "20M"]);
    assert_eq!([0.0, 0.000_25, 0.001, 20.0, 5_400.0].map(seconds), ["0", "250 µs", "1 ms", "20 s", "1h 30m"]);
}
