use super::*;

const fn dir(partitions: usize) -> Candidate {
    Candidate { partitions, free: None, is_online: true, is_full: false, is_cordoned: false }
}

#[test]
fn the_directory_with_the_fewest_partitions_is_chosen_and_of_several_the_first() {
    assert_eq!(choose(&[dir(3), dir(1), dir(2)], None), Some(1));
    assert_eq!(choose(&[dir(2), dir(2), dir(2)], None), Some(0));
    assert_eq!(choose(&[dir(2), dir(1), dir(1)], None), Some(1));
    assert_eq!(choose(&[], None), None);
}

#[test]
fn a_directory_that_is_offline_is_never_chosen() {
    let offline = Candidate { is_online: false, ..dir(0) };
    assert_eq!(choose(&[offline, dir(7)], None), Some(1));
    assert_eq!(choose(&[offline, dir(7)], Some(0)), Some(1));
    assert_eq!(choose(&[offline], None), None);
}

#[test]
fn a_directory_that_is_full_is_chosen_only_where_there_is_no_other() {
    let full = Candidate { is_full: true, ..dir(0) };
    assert_eq!(choose(&[full, dir(7)], None), Some(1));
    assert_eq!(choose(&[full, Candidate { is_cordoned: true, ..dir(7) }], None), Some(1));
    assert_eq!(choose(&[full], None), Some(0));
}

#[test]
fn a_cordoned_directory_is_chosen_only_where_there_is_no_other() {
    let cordoned = Candidate { is_cordoned: true, ..dir(0) };
    assert_eq!(choose(&[cordoned, dir(7)], None), Some(1));
    assert_eq!(choose(&[cordoned], None), Some(0));
}

#[test]
fn a_wish_goes_before_the_count() {
    assert_eq!(choose(&[dir(0), dir(7)], Some(1)), Some(1));
    assert_eq!(choose(&[dir(0), dir(7)], Some(2)), Some(0));
}

#[test]
fn directories_get_partitions_in_proportion_to_their_free_space() {
    let mut dirs = [8000, 7900, 2000, 0].map(|free| Candidate { free: Some(free), ..dir(0) });
    for _ in 0..90 {
        dirs[choose(&dirs, None).unwrap()].partitions += 1;
    }
    assert_eq!(dirs.map(|dir| dir.partitions), [40, 40, 10, 0]);
}
