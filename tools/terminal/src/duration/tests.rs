use super::*;

#[test]
fn a_bare_number_has_the_unit_of_its_option() {
    assert_eq!(Unit::Seconds.parse("90"), Unit::Milliseconds.parse("1m30s"));
    assert_eq!(Unit::Seconds.parse("500ms"), Ok(Duration::from_millis(500)));
    assert_eq!(Unit::Microseconds.parse("250"), Unit::Seconds.parse("250us"));
    for text in ["", "soon", "-1", "-1s", "1.5", "1mo"] {
        assert!(Unit::Seconds.parse(text).is_err_and(|error| error.contains("number of seconds")), "{text}");
    }
}

#[test]
fn a_whole_number_is_neither_rounded_nor_clamped() {
    let parse = Unit::Seconds.whole::<u32>(1..=3_600);
    assert_eq!((parse("7"), parse("1h")), (Ok(7), Ok(3_600)));
    assert_eq!(parse("1500ms"), Err("it must be a whole number of seconds".to_owned()));
    for text in ["0", "2h"] {
        assert_eq!(parse(text), Err("it must be from 1 to 3600 seconds".to_owned()));
    }
}
