//! States of groups and brokers that must not appear healthy.

use jackdaw_test_support::requests;

use super::*;

#[test]
fn an_offset_beyond_the_end_is_marked_on_every_page_with_its_lag() {
    let broker = Broker::start();
    let mut client = broker.client();
    run(&broker, &["produce", "orders"], "a\nb\n");
    requests::coordinator(&mut client, "billing");
    assert_eq!(requests::commit(&mut client, "billing", "orders", 3, ""), 0);
    let console = Console::start(&broker, &[]);
    for path in ["/", "/groups", "/groups/detail?name=billing", "/topics/orders"] {
        assert!(console.page(path).contains("Beyond the end"), "{path}");
    }
    assert_eq!(figures::figures(&console.page("/groups/detail?name=billing"), "lag"), ["–"]);
    assert!(console.page("/doctor").contains("beyond the end of orders"));
}

#[test]
fn only_a_cordoned_broker_is_marked_and_can_be_uncordoned() {
    let broker = Broker::start();
    let console = Console::start(&broker, &[]);
    let shown = || (console.page("/brokers").contains(">Online<"), console.page("/brokers/1").contains(">Uncordon<"));
    assert_eq!(shown(), (true, false));
    run(&broker, &["config", "set", "--broker", "1", "cordoned.log.dirs=*"], "");
    broker.wait_for("the cordon", || shown() == (false, true));
    assert!(console.page("/brokers").contains("dot warn\">Cordoned<"));
}
