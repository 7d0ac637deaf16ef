use super::*;

#[test]
fn lines_are_told_in_ranges() {
    assert_eq!(line_ranges(&[4]), "line 4");
    assert_eq!(line_ranges(&[1, 2, 3, 7, 9, 10]), "lines 1-3, 7, 9-10");
}
