//! A page about one topic or group does not request what it does not show.

use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Options, requests};

use super::*;

/// How often a test loads its page, so that the console's sampling in the background does not matter.
const LOADS: usize = 30;

/// A broker with the topic `orders`, and 20 inactive groups that have read it.
fn broker_with_groups() -> Broker {
    let broker = Options::new().set(LISTENER.0, LISTENER.1).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    for group in (0..20).map(|index| format!("readers-{index}")) {
        requests::coordinator(&mut client, &group);
        assert_eq!(requests::commit(&mut client, &group, "orders", 0, ""), 0);
    }
    broker
}

/// The total of a counter of one API.
fn total(broker: &Broker, counter: &str, api: &str) -> usize {
    Scrape::of(&broker.said()).get(&format!("jackdaw_{counter}_total{{api=\"{api}\"}}")).unwrap_or_default() as usize
}

#[test]
fn the_preview_of_a_deletion_does_not_list_inactive_groups() {
    let broker = broker_with_groups();
    let console = Console::start(&broker, &[]);
    for _ in 0..LOADS {
        let preview = console.post("/topics/orders/delete", &[]);
        assert!(preview.body.contains("All records of the topic"), "{}", preview.body);
    }
    // The list of all groups has over 500 bytes.
    let bytes = total(&broker, "response_bytes", "ListGroups");
    assert!((1..LOADS * 500).contains(&bytes), "{bytes}");
}

#[test]
fn the_reset_form_suggests_topics_without_looking_up_their_offsets() {
    let broker = broker_with_groups();
    let console = Console::start(&broker, &[]);
    for _ in 0..LOADS {
        assert!(console.page("/groups/reset?name=readers-0").contains("orders"));
    }
    let requests = total(&broker, "requests", "ListOffsets");
    assert!(requests < LOADS, "{requests}");
}
