use super::*;

#[test]
fn texts_are_sorted_by_the_numbers_and_sizes_in_them() {
    let orders: [&[&str]; 4] = [
        &["orders[9]", "Orders[10]", "payments[0]"],
        &["999 B", "1.5 KiB", "200 KiB", "1.0 GiB"],
        &["999", "≥\u{a0}1,000", "12,000"],
        &["7", "inf", "NaN"],
    ];
    for pair in orders.iter().flat_map(|texts| texts.windows(2)) {
        assert!(Cell::text(pair[0]).sort_key().compare(&Cell::text(pair[1]).sort_key()).is_lt(), "{pair:?}");
    }
}

#[test]
fn an_unknown_amount_is_sorted_between_zero_and_the_others() {
    let [zero, unknown, some] = [Some(0.0), None, Some(0.1)].map(|it| Cell::amount(it).sort_key());
    assert!(zero.compare(&unknown).is_lt() && unknown.compare(&some).is_lt());
}
