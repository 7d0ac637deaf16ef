use super::*;

fn request(latency_ms: u64) -> Sample {
    Sample { latency: Some(Duration::from_millis(latency_ms)), count: 1, bytes: 100 }
}

#[test]
fn a_week_long_run_keeps_few_intervals_and_every_sample() {
    let mut timeline = Timeline::new();
    let minutes = 7 * 24 * 60;
    for minute in 0..minutes {
        timeline.add(Duration::from_secs(60 * minute), request(if minute == 5_000 { 900 } else { 1 }));
        assert!(timeline.intervals.len() <= MAX_INTERVALS);
    }
    assert_eq!(timeline.latency().len(), minutes);
    let points = timeline.into_points();
    let total: f64 = points.iter().map(|point| point.per_second * (point.to - point.from)).sum();
    assert_eq!(total.round() as u64, minutes);
    let slow: Vec<&Point> = points.iter().filter(|point| point.latency.unwrap()[3] > 890_000_000).collect();
    assert!(matches!(slow[..], [point] if (point.from..point.to).contains(&300_000.0)), "{slow:?}");
}

#[test]
fn a_steady_rate_is_flat_to_its_end() {
    let mut timeline = Timeline::new();
    for tenth_ms in (0..10_250).rev() {
        timeline.add(Duration::from_micros(100 * tenth_ms), request(1));
    }
    for point in timeline.into_points() {
        assert!((point.per_second - 10_000.0).abs() < 200.0, "{point:?}");
        assert!((point.bytes_per_second - 1e6).abs() < 2e4, "{point:?}");
    }
}

#[test]
fn a_stall_has_no_throughput_and_an_unknown_latency() {
    let mut timeline = Timeline::new();
    for ms in (0..1_000).chain(2_000..3_000) {
        timeline.add(Duration::from_millis(ms), request(1));
    }
    let points = timeline.into_points();
    let stalled = points.iter().find(|point| point.from > 1.4).unwrap();
    assert_eq!((stalled.per_second, stalled.latency), (0.0, None));
}

#[test]
fn no_sample_gives_no_point_and_one_gives_a_finite_rate() {
    let mut timeline = Timeline::new();
    assert!(timeline.clone().into_points().is_empty());
    timeline.add(Duration::ZERO, request(1));
    assert!(matches!(&timeline.into_points()[..], [point] if point.per_second.is_finite()));
}
