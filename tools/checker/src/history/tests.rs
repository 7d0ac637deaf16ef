use super::*;

#[test]
fn what_there_are_millions_of_is_small() {
    assert!(size_of::<Op>() <= 80, "{}", size_of::<Op>());
    assert_eq!(size_of::<Send>(), 24);
    assert_eq!(size_of::<Read>(), 24);
}

#[test]
fn offsets_are_what_they_were_made_of_and_never_negative() {
    for offset in [0, 1, 17, i64::MAX] {
        assert_eq!(Offset::new(offset).unwrap().get(), offset);
    }
    assert_eq!(Offset::new(-1), None);
    assert!(Offset::new(3) < Offset::new(4));
}
