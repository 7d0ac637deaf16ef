use super::*;

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn progress(version: u64, steps: u64) -> MetadataProgress {
    MetadataProgress { version, steps }
}

fn check(watch: &mut MetadataWatch, second: u64, versions: (MetadataProgress, Option<u64>)) -> MetadataState {
    watch.check(at(second), versions, (at(4), at(30)));
    watch.state()
}

#[test]
fn doubt_that_lasts_is_a_stall_until_the_broker_has_caught_up() {
    let mut watch = MetadataWatch::default();
    let states = Vec::from_iter((0..=30).map(|second| check(&mut watch, second, (progress(5, 0), Some(9)))));
    let first = |state| states.iter().position(|it| *it == state);
    assert_eq!([MetadataState::InDoubt, MetadataState::Stalled].map(first), [Some(4), Some(30)]);
    assert_eq!(check(&mut watch, 31, (progress(8, 1), Some(10))), MetadataState::Stalled);
    assert_eq!(check(&mut watch, 32, (progress(10, 2), None)), MetadataState::Advancing);
    assert_eq!(check(&mut watch, 33, (progress(10, 2), Some(11))), MetadataState::Advancing);
}

#[test]
fn broker_that_is_idle_slow_or_without_a_controller_is_not_stalled() {
    let worst = |versions: fn(u64) -> (MetadataProgress, Option<u64>)| {
        let mut watch = MetadataWatch::default();
        (0..999).map(|second| check(&mut watch, second, versions(second))).max()
    };
    assert_eq!(worst(|_| (progress(5, 0), Some(5))), Some(MetadataState::Advancing), "idle");
    assert_eq!(worst(|second| (progress(5, second), Some(6))), Some(MetadataState::Advancing), "one large change");
    assert_eq!(worst(|second| (progress(second / 20, 0), Some(second))), Some(MetadataState::InDoubt), "always behind");
    let rarely_responds = |second| (progress(5, 0), (second % 500 == 0).then_some(6));
    assert_eq!(worst(rarely_responds), Some(MetadataState::InDoubt), "no controller");
}
