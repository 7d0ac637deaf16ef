use super::*;

#[test]
fn offsets_in_a_hole_are_refused_and_others_are_read_up_to_the_next_hole() {
    let error = StorageError::BadName { name: String::new() };
    let mut damage = Damage::default();
    damage.add(Hole { from: 10, to: 20, error: error.clone() });
    damage.add(Hole { from: 40, to: i64::MAX, error });
    assert_eq!(damage.at(9).unwrap(), 10);
    assert!(damage.at(10).is_err() && damage.at(19).is_err());
    assert_eq!(damage.at(20).unwrap(), 40);
    assert!(damage.at(40).is_err() && damage.at(1 << 40).is_err());
    assert_eq!(damage.readable(3, 40), "3 to 9, 20 to 39");
    assert_eq!(damage.readable(10, 15), "nothing");
}
