use super::*;

#[test]
fn columns_line_up_and_empty_cells_are_dashes() {
    let rows = vec![vec!["orders".to_owned(), "12".to_owned()], vec!["a".to_owned(), String::new()]];
    assert_eq!(Vec::from_iter(columns(&["NAME", "SIZE"], &rows)), ["NAME    SIZE", "orders  12", "a       -"]);
}

#[test]
fn a_long_name_of_digits_is_wrapped() {
    let shown = framed(&["NAME"], &[vec!["1".repeat(500)], vec!["2".to_owned()]], Some(60));
    assert!(shown.lines().all(|line| line.chars().count() <= 60), "{shown}");
}

#[test]
fn numbers_stay_whole_on_a_narrow_terminal() {
    let row = |name: &str| vec![name.to_owned(), "1234567".to_owned(), "7654321".to_owned()];
    let shown = framed(&["NAME", "CURRENT-OFFSET", "LAG"], &[row(&"long-name-".repeat(9))], Some(60));
    assert!(shown.contains("1234567") && shown.contains("7654321"), "{shown}");
    assert!(shown.lines().all(|line| line.chars().count() <= 60), "{shown}");
}

#[test]
fn an_id_stays_whole_at_80_columns() {
    let row =
        ["customer-orders-of-europe", "q1Sh-9_ISia_zwGINzRvyQ", "12", "2026-01-31T12:00:00Z", "2026-02-01T12:00:00Z"];
    let shown =
        framed(&["TOPIC", "ID", "PARTITIONS", "DELETED", "EXPIRES"], &[row.map(str::to_owned).to_vec()], Some(80));
    assert!(shown.contains(row[1]) && shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
}

#[test]
fn headings_stay_whole_where_all_of_them_have_room() {
    let headings = ["RESOURCE", "NAME", "PATTERN", "PERMISSION", "OPERATION", "PRINCIPAL", "HOST"];
    let row = ["TOPIC", "orders-of-the-last-year", "LITERAL", "ALLOW", "READ", "User:CN=alice,OU=shop,O=Example", "*"];
    let shown = framed(&headings, &[row.map(str::to_owned).to_vec()], Some(80));
    assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    assert!(headings.iter().all(|heading| shown.contains(heading)), "{shown}");
    let shown = framed(&headings, &[row.map(str::to_owned).to_vec()], Some(60));
    assert!(shown.lines().all(|line| line.chars().count() <= 60), "{shown}");
}

#[test]
fn names_cannot_forge_rows_or_reach_the_terminal() {
    assert_eq!(visible("a\nb\u{1b}[31m ü"), "a\\nb\\u{1b}[31m ü");
    assert_eq!(visible("\u{9b}\u{202e}\u{2066}\u{2028}"), r"\u{9b}\u{202e}\u{2066}\u{2028}");
    assert_eq!(visible("👩\u{200d}💻"), "👩\u{200d}💻");
    assert_eq!(indented("a\r\nb\u{1b}"), "a\\r\n  b\\u{1b}");
}

#[test]
fn addresses_get_kafkas_port_when_they_have_none() {
    assert_eq!(address("broker").as_deref(), Ok("broker:9092"));
    assert_eq!(address("broker:1"), Ok("broker:1".to_owned()));
    assert_eq!(address("[::1]").as_deref(), Ok("[::1]:9092"));
    assert_eq!(address("[::1]:19"), Ok("[::1]:19".to_owned()));
    assert_eq!(address("fe80::5").as_deref(), Ok("[fe80::5]:9092"));
    assert_eq!(address("::1:19").as_deref(), Ok("::1:19"), "as Kafka's tools take it");
    assert!(address("broker:x").is_err());
    assert!(address("").is_err());
}
