//! Long tables are searched and sorted.

use super::figures::figures;
use super::*;

#[test]
fn the_lagging_partition_of_a_group_is_first_and_any_partition_can_be_found() {
    let broker = Broker::start();
    run(&broker, &["topic", "create", "orders", "-p", "120"], "");
    run(&broker, &["group", "reset", "billing", "orders", "--offset", "0", "--yes"], "");
    run(&broker, &["produce", "orders", "-p", "107"], "a\nb\n");
    let console = Console::start(&broker, &[]);
    let partitions = |path: &str| between(&console.page(path), "partition=", "\"").join(" ");
    assert_eq!(figures(&console.page("/groups/detail?name=billing"), "lag")[..3], ["2", "2", "0"]);
    assert!(partitions("/groups/detail?name=billing").starts_with("107 0 1 2 "));
    assert!(partitions("/groups/detail?name=billing&sort=partition&reverse=true").starts_with("119 118 "));
    assert_eq!(partitions("/groups/detail?name=billing&q=11"), "11");
    assert!(partitions("/topics/orders?sort=end").starts_with("107 0 1 2 "));
    assert_eq!(partitions("/topics/orders?q=119"), "119");
}

#[test]
fn a_table_of_text_is_sorted_by_any_column() {
    let broker = Broker::start();
    for (user, rate) in [("ann", 10), ("bob", 9), ("eve", 200)] {
        run(&broker, &["quota", "set", "--user", user, &format!("request_percentage={rate}")], "");
    }
    let console = Console::start(&broker, &[]);
    let users = |query: &str| {
        let page = console.page(&format!("/security/quotas?{query}"));
        let mut found = Vec::from_iter(
            ["ann", "bob", "eve"]
                .into_iter()
                .filter_map(|it| Some((between(&page, "<tbody>", "</tbody>")[0].find(it)?, it))),
        );
        found.sort_unstable();
        Vec::from_iter(found.into_iter().map(|(_, user)| user)).join(" ")
    };
    assert_eq!(users("sort=limit"), "bob ann eve");
    assert_eq!(users("sort=limit&reverse=true"), "eve ann bob");
    assert_eq!(users("q=EVE"), "eve");
}
