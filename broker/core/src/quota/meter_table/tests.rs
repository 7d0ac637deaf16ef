use super::super::meter::Rate;
use super::*;

#[test]
fn any_number_of_client_ids_finds_room_and_those_who_left_make_some() {
    let windows = Windows::new(11, 1);
    let mut book = Book::<Rate>::new(100, windows);
    for id in 0..10_000 {
        let who = Who { user: "", client_id: &id.to_string() };
        book.entry(who, 1.0).meter.add(1.0, 0, windows);
    }
    assert_eq!(book.count(), 101);
    let late = Who { user: "", client_id: "late" };
    let (together, _) = book.entry(late, 1.0).meter.measure(0, windows);
    assert_eq!(together, 990.0, "those beyond the room are measured as one");
    let early = Who { user: "", client_id: "5" };
    assert_eq!(book.entry(early, 1.0).meter.measure(0, windows).0, 0.1);
    let long = "é".repeat(10_000);
    assert!(Book::<Rate>::new(1, windows).entry(Who { user: &long, client_id: &long }, 1.0).client_id.len() <= 256);
    book.sweep(11_000);
    assert_eq!(book.count(), 0);
    assert_eq!(&*book.entry(late, 1.0).client_id, "late");
}

#[test]
fn overflow_is_measured_per_user_and_stays_bounded() {
    let windows = Windows::new(11, 1);
    let meters = ShardedMeters::<Rate>::new(10, windows);
    for id in 0..1_000 {
        let who = Who { user: "", client_id: &id.to_string() };
        meters.with_entry("eve", who, 1.0, |entry| entry.meter.add(1.0, 0, windows));
    }
    let rate_of = |user, client_id| {
        meters.with_entry(user, Who { user: "", client_id }, 1.0, |entry| entry.meter.measure(0, windows).0)
    };
    assert_eq!((rate_of("alice", "app"), rate_of("eve", "new"), rate_of("eve", "5")), (0.0, 99.0, 0.1));
    for user in (0..1_000).map(|user| user.to_string()) {
        meters.with_entry(&user, Who { user: &user, client_id: "" }, 1.0, |_| ());
    }
    let mut count = 0;
    meters.for_each(|_| count += 1);
    assert_eq!(count, 21);
    meters.sweep(11_000);
    meters.with_entry("eve", Who { user: "", client_id: "late" }, 1.0, |entry| assert_eq!(&*entry.client_id, "late"));
}

#[test]
fn one_request_locks_few_meters_of_other_clients() {
    let meters = ShardedMeters::<Rate>::new(1_000, Windows::new(11, 1));
    for id in 0..1_000 {
        meters.with_entry("", Who { user: "", client_id: &id.to_string() }, 1.0, |_| ());
    }
    let unlocked = || meters.shards.iter().filter_map(|shard| Some(shard.0.try_lock()?.len())).sum::<usize>();
    assert!(meters.with_entry("", Who { user: "", client_id: "0" }, 1.0, |_| unlocked()) > 900);
}
