//! No record is skipped unseen: the pages of the message browser, its live tail, and the steps of a search or a download.

use std::ops::Range;

use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::cluster::Cluster;
use jackdaw_test_support::{Options, requests, transactions};
use serde_json::Value;

use super::messages::{numbered, values};
use super::*;

const PREVIOUS: &str = "rel=\"prev\" href";
const NEXT: &str = "rel=\"next\" href";

/// The query in this attribute.
pub(super) fn link(page: &str, attribute: &str) -> Option<String> {
    between(page, &format!("{attribute}=\""), "\"").pop().map(|link| link.replace("&#38;", "&"))
}

/// The page with this query, and all those that its link in `attribute` leads to.
fn follow(console: &Console, topic: &str, query: &str, attribute: &str) -> Vec<String> {
    let page = |query: &str| console.page(&format!("/topics/{topic}/messages{query}"));
    std::iter::successors(Some(page(query)), |last| Some(page(&link(last, attribute)?))).collect()
}

fn listed<'a>(pages: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    pages.into_iter().flat_map(|page| values(page)).collect()
}

/// A batch of one record. Its number is in its value, and is added to its timestamp.
fn record(time: i64, number: usize, key: &[u8]) -> bytes::Bytes {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(time + number as i64, Some(key), Some(format!("v{number:03}").as_bytes()), &[]);
    batch.build()
}

/// Produces the numbers to three partitions in turn, with the keys `even` and `odd`.
fn produce_numbers(broker: &Broker, topic: &str, time: i64, numbers: Range<usize>) {
    let mut client = broker.client();
    for partition in 0..3 {
        let mut batch = BatchBuilder::new(Codec::None);
        for number in numbers.clone().filter(|number| number % 3 == partition) {
            let (key, value) = (["even", "odd"][number % 2], format!("v{number:03}"));
            batch.push(time + number as i64, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
        }
        assert_eq!(requests::produce_bytes(&mut client, topic, partition as i32, batch.build()).error_code, 0);
    }
}

#[test]
fn every_page_leads_to_all_records_before_and_after_it() {
    let (broker, topic, time) = (Broker::shared(), "console-both-ways", now_ms() - 1000);
    requests::create_topic(&mut broker.client(), topic, 3);
    produce_numbers(&broker, topic, time, 0..300);
    let console = Console::start(&broker, &[]);
    for (search, step) in [("", 1), ("&key=even", 2)] {
        for from in ["end", "beginning", "offset&offset=40", "offset&offset=999", &format!("time&time={}", time + 170)]
        {
            let mut expected = numbered((0..300).step_by(step));
            if from == "end" {
                expected.reverse();
            }
            let first = format!("?from={from}{search}");
            let later = follow(&console, topic, &first, NEXT).into_iter().filter_map(|page| link(&page, NEXT));
            for query in later.chain([first.clone()]) {
                let (before, after) =
                    (follow(&console, topic, &query, PREVIOUS), follow(&console, topic, &query, NEXT));
                assert_eq!(listed(before.iter().rev().chain(&after[1..])), expected, "{query}");
                // A page that was reached backward leads forward again.
                if let Some(forward) = link(&before[before.len() - 1], NEXT) {
                    assert_eq!(
                        listed(before.last().into_iter().chain(&follow(&console, topic, &forward, NEXT))),
                        expected
                    );
                }
            }
        }
    }
}

#[test]
fn a_search_of_several_steps_lists_its_matches_in_the_order_of_their_timestamps() {
    let (broker, topic, time) = (Broker::shared(), "console-steps", now_ms() - 1000);
    let (mut client, mut padding) = (broker.client(), BatchBuilder::new(Codec::Zstd));
    requests::create_topic(&mut client, topic, 2);
    padding.push(time + 2, None, Some(&vec![b'x'; 1 << 20]), &[]);
    // The padding is more than one step scans.
    let padding = std::iter::repeat_n((0, padding.build()), 70);
    let needles =
        [(1, 0), (0, 1), (0, 3), (1, 4)].map(|(partition, number)| (partition, record(time, number, b"needle")));
    for (partition, batch) in needles[..2].iter().cloned().chain(padding).chain(needles[2..].iter().cloned()) {
        assert_eq!(requests::produce_bytes(&mut client, topic, partition, batch).error_code, 0);
    }
    let console = Console::start(&broker, &[]);
    for (from, expected) in [("beginning", [0, 1, 3, 4]), ("end", [4, 3, 1, 0])] {
        let steps = follow(&console, topic, &format!("?key=needle&from={from}"), NEXT);
        assert!(steps.len() > 1);
        assert_eq!(listed(&steps), numbered(expected.into_iter()), "{from}");
    }
}

#[test]
fn the_live_tail_counts_what_does_not_fit_and_links_to_it() {
    let (broker, topic, time) = (Broker::shared(), "console-burst", now_ms() - 1000);
    requests::create_topic(&mut broker.client(), topic, 3);
    produce_numbers(&broker, topic, time, 0..10);
    let console = Console::start(&broker, &[]);
    let tail = link(&console.page("/topics/console-burst/messages"), "data-tail").unwrap();
    produce_numbers(&broker, topic, time, 10..130);
    let responses = follow(&console, topic, &tail, "data-fill");
    assert_eq!(listed(&responses), numbered((10..130).rev()));
    assert_eq!(between(&responses.concat(), "The live tail skipped ", " here"), ["70 offsets", "20 offsets"]);
    let from = |attribute| listed(&follow(&console, topic, &link(&responses[0], attribute).unwrap(), NEXT));
    assert_eq!(from("here. <a href"), numbered((0..80).rev()));
    assert_eq!(from(NEXT), numbered((0..10).rev()));
    let later = console.page(&format!("/topics/{topic}/messages{}", link(&responses[0], "data-tail").unwrap()));
    assert!(values(&later).is_empty());
}

#[test]
fn records_after_an_open_transaction_are_explained_until_it_ends() {
    let broker = Options::new().set(transactions::UNVERIFIED.0, transactions::UNVERIFIED.1).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    let (producer, _) = requests::producer_id(&mut client);
    assert_eq!(transactions::write(&mut client, "orders", producer, 0, "open"), 0);
    requests::produce(&mut client, "orders", 0, &Batch::of(numbered(0..100)));
    let console = Console::start(&broker, &[]);
    let page = console.page("/topics/orders/messages");
    assert!(page.contains("open transaction at offset 0, which hides the last 101 offsets"), "{page}");
    assert!(!page.contains("has no records"), "{page}");
    assert!(console.get("/topics/orders/messages/0/5").body.contains("began at offset 0 is still open"));
    let remedy = between(&page, "and <code>jackdaw ", "</code>")[0];
    run(&broker, &Vec::from_iter(remedy.split(' ').chain(["--yes"])), "");
    let pages = follow(&console, "orders", "?from=beginning", NEXT);
    assert_eq!(listed(&pages), numbered(0..100));
    assert!(!pages[0].contains("has an open transaction"));
}

/// One step of a download, as the browser requests it.
fn download_step(console: &Console, topic: &str, search: &str, cursor: &Value) -> Value {
    let parameter = |(name, value): (&String, &Value)| {
        format!("&{name}={}", value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    };
    let cursor: String = cursor.as_object().into_iter().flatten().map(parameter).collect();
    serde_json::from_str(&console.page(&format!("/topics/{topic}/messages/download-step?{search}{cursor}"))).unwrap()
}

#[test]
fn records_that_cannot_be_decoded_are_counted_once_and_fail_a_download_unless_they_are_skipped() {
    let (broker, topic) = (Broker::shared(), "console-undecoded");
    let mut client = broker.client();
    requests::create_topic(&mut client, topic, 2);
    // Every tenth record after the first 60 has a schema id, and this console has no registry.
    let value = |number: usize| match number >= 60 && number.is_multiple_of(10) {
        true => b"\0\0\0\0\x07\x02".to_vec(),
        false => format!("{{\"id\":{number}}}").into_bytes(),
    };
    for partition in 0..2 {
        requests::produce(&mut client, topic, partition, &Batch::of((0..160).map(value)));
    }
    let (console, search) = (Console::start(&broker, &[]), format!("filter={}", encoded("value.id >= 0")));
    for from in ["end", "beginning"] {
        let pages = follow(&console, topic, &format!("?{search}&from={from}"), NEXT);
        assert_eq!(listed(&pages).len(), 300);
        assert_eq!(between(&pages[pages.len() - 1], "data-count=\"", "\""), ["20"], "{from}");
    }
    let steps = |cursor: Value| {
        let step = |cursor: &Value| download_step(&console, topic, &search, cursor);
        let next = |last: &Value| last["cursor"].is_object().then(|| step(&last["cursor"]));
        Vec::from_iter(std::iter::successors(Some(step(&cursor)), next))
    };
    let failed = steps(Value::Null);
    assert!(failed[0]["records"] == 50 && failed[1]["error"].as_str().unwrap().contains("20 records"), "{failed:?}");
    let skipped = steps(serde_json::json!({"skip_undecoded": true}));
    let sum = |name: &str| skipped.iter().map(|step| step[name].as_u64().unwrap()).sum::<u64>();
    assert_eq!((sum("records"), sum("undecoded")), (300, 20));
    let aborted = console.get(&format!("/topics/{topic}/messages.jsonl?{search}")).body;
    assert!(!aborted.ends_with("\r\n0\r\n\r\n"), "the response looks complete");
}

#[test]
fn paging_neither_skips_nor_repeats_a_record_when_leaders_change() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("orders", 3, 3, &[]);
    for partition in 0..3 {
        let numbers = (0..300).filter(|number| number % 3 == partition);
        cluster.produce("orders", partition as i32, &Batch::of(numbered(numbers)));
    }
    let mut command = Command::new(broker::binary());
    let console = Console::spawn(command.args(["console", "--listen", "127.0.0.1:0", "-b", &cluster.bootstrap()]));
    for (from, is_crash) in [("end", true), ("beginning", false)] {
        let first = console.page(&format!("/topics/orders/messages?from={from}"));
        let leader = cluster.leader("orders", 1);
        match is_crash {
            true => cluster.kill(leader),
            false => assert!(cluster.stop(leader).success()),
        }
        // The first of these pages may be read before the partition has its new leader.
        let mut pages = follow(&console, "orders", &link(&first, NEXT).unwrap(), NEXT);
        pages.insert(0, first);
        cluster.start_node(leader);
        let last = &pages[pages.len() - 1];
        let back = follow(&console, "orders", &link(last, PREVIOUS).unwrap(), PREVIOUS);
        for mut all in [listed(&pages), listed(back.iter().chain([last]))] {
            all.sort();
            assert_eq!(all, numbered(0..300), "{from}");
        }
        (0..3).for_each(|partition| cluster.wait_isr("orders", partition, &[1, 2, 3]));
    }
}

#[test]
fn an_offline_partition_keeps_its_position_and_the_link_to_the_next_page() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("orders", 3, 1, &[("min.insync.replicas", "1")]);
    for partition in 0..3 {
        cluster.produce("orders", partition as i32, &Batch::of(numbered(partition * 10..partition * 10 + 10)));
    }
    let leader = cluster.leader("orders", 1);
    assert!(cluster.stop(leader).success());
    let mut command = Command::new(broker::binary());
    let console = Console::spawn(command.args(["console", "--listen", "127.0.0.1:0", "-b", &cluster.bootstrap()]));
    let first = console.page("/topics/orders/messages");
    assert!(first.contains("Records are missing: "), "{first}");
    cluster.start_node(leader);
    let rest = follow(&console, "orders", &link(&first, NEXT).expect("a link to the missing records"), NEXT);
    let mut all = listed(rest.iter().chain([&first]));
    all.sort();
    assert_eq!(all, numbered(0..30));
}
