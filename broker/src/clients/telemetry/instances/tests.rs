use std::sync::LazyLock;

use super::*;
use crate::metrics::scrape::Labels;

static ANN: LazyLock<Arc<str>> = LazyLock::new(|| "User:ann".into());
const PUSH: Push<'_> = Push { subscription_id: 5, is_terminating: false, compression: 0, metrics: &[0; 10] };

fn at(now_ms: u64) -> Caller<'static> {
    Caller {
        instance: Uuid::from_u128(7),
        principal: &ANN,
        connection: 1,
        subscription_id: 5,
        interval_ms: 1_000,
        now_ms,
    }
}

fn report(series: usize) -> Report {
    Report { gauges: (0..series).map(|number| (Labels::new(&[("n", &number)]), 1.0)).collect(), ..Report::default() }
}

#[test]
fn requests_within_the_interval_are_throttled_except_the_first_and_the_last_push() {
    let mut instances = Instances::default();
    assert_eq!(instances.subscribe(&at(0)), Ok(()));
    assert_eq!(instances.subscribe(&at(999)), Err(TelemetryError::TooEarly));
    assert_eq!(instances.admit(&at(500), &PUSH, 10), Ok(Codec::None));
    assert_eq!(instances.admit(&at(1_499), &PUSH, 10), Err(TelemetryError::TooEarly));
    assert_eq!(instances.admit(&at(1_500), &PUSH, 10), Ok(Codec::None));
    assert_eq!(instances.admit(&at(1_501), &Push { is_terminating: true, ..PUSH }, 10), Ok(Codec::None));
    assert_eq!(instances.admit(&at(9_000), &PUSH, 10), Err(TelemetryError::InvalidInstance));
}

#[test]
fn a_client_with_a_stale_subscription_or_an_unknown_codec_may_subscribe_at_once() {
    let mut instances = Instances::default();
    assert_eq!(instances.admit(&at(0), &PUSH, 10), Ok(Codec::None));
    let changed = Caller { subscription_id: 6, ..at(1) };
    assert_eq!(instances.admit(&changed, &PUSH, 10), Err(TelemetryError::UnknownSubscription));
    assert_eq!(instances.subscribe(&changed), Ok(()));
    let push = Push { subscription_id: 6, compression: 9, ..PUSH };
    assert_eq!(instances.admit(&changed, &push, 10), Err(TelemetryError::UnsupportedCompression));
    assert_eq!(instances.subscribe(&changed), Ok(()));
}

#[test]
fn a_connection_has_one_instance_and_a_new_id_does_not_evade_the_interval() {
    let mut instances = Instances::default();
    let with_id = |id, now_ms| Caller { instance: Uuid::from_u128(id), ..at(now_ms) };
    (2..=7).for_each(|id| instances.subscribe(&with_id(id, 0)).unwrap());
    assert_eq!(instances.count(), 1);
    instances.admit(&at(0), &PUSH, 10).unwrap();
    instances.store(at(0).instance, report(3));
    let last = Push { is_terminating: true, ..PUSH };
    assert_eq!(instances.admit(&with_id(8, 999), &last, 10), Err(TelemetryError::TooEarly));
    assert_eq!(instances.admit(&with_id(8, 1_000), &PUSH, 10), Ok(Codec::None));
    assert_eq!((instances.count(), instances.series), (1, 0));
    instances.disconnected(1, 1_000);
    assert_eq!((instances.count(), instances.by_connection.len()), (0, 0));
}

#[test]
fn a_principal_cannot_use_the_instance_of_another() {
    let (mut instances, bob) = (Instances::default(), Arc::from("User:bob"));
    instances.subscribe(&at(0)).unwrap();
    assert_eq!(instances.admit(&Caller { principal: &bob, ..at(1) }, &PUSH, 10), Err(TelemetryError::InvalidInstance));
}

#[test]
fn a_report_outlasts_its_connection_for_a_scrape_and_then_expires() {
    let mut instances = Instances::default();
    let caller = Caller { interval_ms: 300_000, ..at(0) };
    instances.subscribe(&caller).unwrap();
    instances.disconnected(1, 0);
    assert_eq!(instances.count(), 0);
    instances.subscribe(&caller).unwrap();
    instances.store(caller.instance, report(3));
    instances.disconnected(2, 0);
    instances.disconnected(1, 5_000);
    instances.expire(GRACE_MS);
    assert_eq!(instances.reports().len(), 1);
    instances.expire(GRACE_MS + 5_000);
    assert_eq!((instances.count(), instances.series), (0, 0));
}

#[test]
fn instances_and_series_are_bounded_and_those_with_a_report_are_evicted_last() {
    let mut instances = Instances::default();
    for number in 0..MAX_INSTANCES + 10 {
        let caller = Caller { instance: Uuid::from_u128(number as u128 + 2), connection: number as u64, ..at(0) };
        instances.subscribe(&caller).unwrap();
        if number < 25 {
            instances.store(caller.instance, report(1_000));
        }
    }
    assert_eq!((instances.count(), instances.series), (MAX_INSTANCES, 17_000), "one principal gets eight ninths");
    assert_eq!(instances.reports().iter().map(|report| report.omitted).sum::<usize>(), 8_000);
}
