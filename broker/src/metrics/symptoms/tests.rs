use jackdaw_protocol::messages::ProduceRequest;

use super::*;

/// The first and the last second at which errors at these seconds are reported, and for how many seconds they are.
fn reported(errors: impl IntoIterator<Item = u64>) -> Option<(u64, u64, usize)> {
    let (errors, mut recurrence) = (Vec::from_iter(errors), Recurrence::default());
    let seconds = Vec::from_iter((0..1000).filter(|second| {
        if errors.contains(second) {
            recurrence.add(1, Duration::from_secs(*second));
        }
        recurrence.continues(Duration::from_secs(*second))
    }));
    Some((*seconds.first()?, *seconds.last()?, seconds.len()))
}

#[test]
fn single_errors_and_short_bursts_are_not_reported() {
    assert_eq!(reported([]), None);
    assert_eq!(reported([30]), None);
    assert_eq!(reported((100..104).chain(200..204)), None);
}

#[test]
fn constant_errors_are_reported_from_5_seconds_after_the_first_until_15_seconds_after_the_last() {
    assert_eq!(reported(100..=200), Some((105, 214, 110)));
}

#[test]
fn periodic_errors_are_reported_between_their_occurrences_and_end_within_a_minute() {
    assert_eq!(reported((100..=400).step_by(15)), Some((115, 429, 315)));
    assert_eq!(reported((100..=400).step_by(30)), Some((130, 449, 320)));
}

#[test]
fn only_storage_errors_and_long_timeouts_in_responses_are_the_brokers_fault() {
    use ResponseError::*;
    let counts =
        |error: ResponseError, ms| is_brokers_fault(ProduceRequest::KEY, error.code(), Duration::from_millis(ms));
    assert!(counts(KafkaStorageError, 0) && counts(RequestTimedOut, 2000));
    assert!(!counts(RequestTimedOut, 10));
    for error in [NotLeaderOrFollower, RebalanceInProgress, NotCoordinator, CorruptMessage, TopicAuthorizationFailed] {
        assert!(!counts(error, 2000), "{error:?}");
    }
    assert!(!is_brokers_fault(DescribeLogDirsRequest::KEY, KafkaStorageError.code(), Duration::ZERO));
}
