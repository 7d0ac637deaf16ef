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
    let mut book = Book::<Rate>::new(10, windows);
    for id in 0..1_000 {
        book.entry_of("eve", Who { user: "", client_id: &id.to_string() }, 1.0).meter.add(1.0, 0, windows);
    }
    let newcomer = book.entry_of("alice", Who { user: "", client_id: "app" }, 1.0);
    assert_eq!(newcomer.meter.measure(0, windows).0, 0.0);
    for user in 0..1_000 {
        book.entry(Who { user: &user.to_string(), client_id: "" }, 1.0);
    }
    assert_eq!(book.count(), 21);
}
