use super::*;

#[test]
fn what_is_said_again_and_again_is_written_once_in_a_while_with_how_often() {
    let (mut repeats, start) = (Repeats::default(), Instant::now());
    let mut at = |ms: u64, line: &str| repeats.admit(line.as_bytes(), start + Duration::from_millis(ms));
    assert_eq!(at(0, "00:00 ERROR no controller"), Some(0));
    assert_eq!(at(100, "00:01 ERROR no controller"), None);
    assert_eq!(at(200, "00:02 ERROR no controller"), None);
    assert_eq!(at(300, "00:03 ERROR another"), Some(0));
    assert_eq!(at(10_000, "00:10 ERROR no controller"), Some(2));
    assert_eq!(at(10_100, "00:11 ERROR no controller"), None);
}

#[test]
fn what_is_remembered_is_bounded() {
    let (mut repeats, start) = (Repeats::default(), Instant::now());
    for number in 0..10 * REMEMBERED as u64 {
        repeats.admit(format!("now {number}").as_bytes(), start + Duration::from_millis(number));
    }
    assert!(repeats.0.len() <= REMEMBERED);
}
