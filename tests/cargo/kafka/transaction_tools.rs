//! Kafka's `kafka-transactions.sh`, and its decoder of `__transaction_state`, print here what they print of Apache Kafka after the same
//! history.

use std::net::SocketAddr;
use std::path::PathBuf;

use jackdaw_protocol::records::Codec;
use jackdaw_test_support::kafka::{CURRENT, Kafka, dump, files};
use jackdaw_test_support::{Client, Options, requests};

use crate::both::{Side, THEN};
use crate::commands::asked;
use crate::tools::Tools;
use crate::transactional::Transactional;

/// A broker that does not ask whether a transaction has been announced, and what happened there.
struct Life {
    address: SocketAddr,
    data_dir: PathBuf,
    /// Their ids are given as each broker likes.
    producers: Vec<Transactional>,
}

const IDS: [&str; 5] = ["at-work", "committed", "aborted", "unused", "stray"];

fn live(address: SocketAddr, data_dir: PathBuf) -> Life {
    let mut client = Client::connect(address);
    for (topic, partitions) in [("orders", 2), ("bills", 1)] {
        requests::create_topic_with(&mut client, topic, partitions, &[("retention.ms", "-1")]);
    }
    let mut side = Side { name: "either", topic: "orders".to_owned(), client, data_dir: data_dir.clone() };
    let mut producers = Vec::new();
    for id in IDS {
        let mut producer = Transactional::new(Client::connect(address), id);
        let records = [("a", Some("1")), ("b", Some("2"))];
        match id {
            "at-work" => {
                producer.produce("orders", Codec::None, THEN, &records);
                producer.produce("bills", Codec::None, THEN + 1, &records);
            }
            "committed" | "aborted" => {
                for round in 0..2 {
                    producer.produce("orders", Codec::None, THEN + 2 + round, &records);
                    producer.end(&mut side, id == "committed");
                    // The end is answered before its markers are written.
                    while !asked(address, &["txn", "describe", id])[0]["state"]
                        .as_str()
                        .unwrap()
                        .starts_with("Complete")
                    {}
                }
            }
            "unused" => producer = Transactional::new(Client::connect(address), id),
            _ => producer.produce_unannounced("bills", Codec::None, THEN + 4, &records),
        }
        producers.push(producer);
    }
    Life { address, data_dir, producers }
}

impl Life {
    /// The producers by the names of their transactions, as their ids differ.
    fn named(&self, number: &str) -> String {
        let known = self.producers.iter().zip(IDS).find(|(producer, _)| producer.id.to_string() == number);
        known.map_or(number.to_owned(), |(_, id)| format!("that of {id}"))
    }

    /// Rows of a table, in an order that both have; the time that something took is none to compare.
    fn rows(&self, said: &str) -> Vec<Vec<String>> {
        let mut lines = said.lines().map(|line| line.split('\t').map(str::trim).collect::<Vec<_>>());
        let headers = lines.next().unwrap_or_default();
        let cell = |(column, cell): (usize, &str)| match headers.get(column).copied().unwrap_or_default() {
            "ProducerId" => self.named(cell),
            "CurrentTransactionStartTimeMs" | "TransactionDurationMs" | "Duration(min)"
                if cell.parse::<i64>().is_ok() =>
            {
                "a time".to_owned()
            }
            // That of a marker.
            "LastTimestamp" if cell.parse::<i64>().is_ok_and(|time| time > THEN + 1000) => "now".to_owned(),
            "TopicPartitions" => {
                let mut partitions: Vec<&str> = cell.split(',').collect();
                partitions.sort_unstable();
                partitions.join(",")
            }
            _ => cell.to_owned(),
        };
        let mut rows: Vec<Vec<String>> = lines.map(|line| line.into_iter().enumerate().map(cell).collect()).collect();
        rows.sort();
        rows.insert(0, headers.iter().map(|&header| header.to_owned()).collect());
        rows
    }

    /// The records of `__transaction_state`, as Kafka's tool decodes them.
    fn state(&self) -> Vec<String> {
        let decoded = dump(&files(&self.data_dir.join("__transaction_state-0"), "log"), &["--transaction-log-decoder"]);
        let records = decoded.lines().filter_map(|line| line.split_once(" key: ").map(|(_, record)| record));
        records.map(|record| self.without_times(record)).collect()
    }

    fn without_times(&self, record: &str) -> String {
        let field = |field: &str| {
            let Some((name, value)) = field.split_once(':') else { return field.to_owned() };
            let digits: String = value.chars().take_while(char::is_ascii_digit).collect();
            let rest = &value[digits.len()..];
            if name.ends_with("TimestampMs\"") && !digits.is_empty() {
                return format!("{name}:a time{rest}");
            }
            if name.to_lowercase().ends_with("producerid\"") {
                return format!("{name}:{}{rest}", self.named(&digits));
            }
            field.to_owned()
        };
        record.split(',').map(field).collect::<Vec<_>>().join(",")
    }
}

#[test]
fn kafkas_own_tools_print_the_same_of_transactions() {
    let kafka = Kafka::start(CURRENT, &["transaction.partition.verification.enable=false"]);
    let ours = Options::new()
        .set("transaction.partition.verification.enable", "false")
        .set("transaction.state.log.num.partitions", "1")
        .start();
    let lives = [live(kafka.address(), kafka.data_dir()), live(ours.address(), ours.data_dir().to_owned())];
    let mut tools = Tools::start();
    let mut same = |arguments: &str, status: &str| {
        let [theirs, ours] = lives.each_ref().map(|life| {
            let (status, said) = tools.run("transactions", life.address, arguments);
            life.rows(&format!("{said}status {status}\n"))
        });
        assert_eq!(theirs, ours, "{arguments}: Apache Kafka's state (left) and ours");
        assert!(theirs.iter().any(|row| row[..] == [status]), "{arguments}: {theirs:?}");
        theirs.concat()
    };
    for (arguments, expected) in [
        ("list", "unused"),
        ("list --duration-filter 0", "at-work"),
        ("list --duration-filter 3600000", "Coordinator"),
        ("list --transactional-id-pattern .*ted", "aborted"),
        ("describe --transactional-id at-work", "bills-0,orders-0"),
        ("describe --transactional-id committed", "CompleteCommit"),
        ("describe --transactional-id aborted", "CompleteAbort"),
        ("describe --transactional-id unused", "Empty"),
        ("describe-producers --topic orders --partition 0", "that of at-work"),
        ("describe-producers --topic orders --partition 1", "LastSequence"),
        ("describe-producers --topic bills --partition 0", "that of stray"),
        ("find-hanging --topic bills", "that of stray"),
        ("find-hanging --broker-id 1", "that of stray"),
        // It was the second batch.
        ("abort --topic bills --partition 0 --start-offset 2", "status 0"),
        ("find-hanging --topic bills", "Duration(min)"),
        ("describe-producers --topic bills --partition 0", "None"),
    ] {
        let said = same(arguments, "status 0");
        assert!(said.iter().any(|cell| cell == expected), "{arguments}: {expected} is not in {said:?}");
    }
    for mistake in [
        "describe --transactional-id nobody",
        "find-hanging",
        "abort --topic bills --partition 0 --start-offset 1",
        "abort --topic bills --partition 0",
    ] {
        same(mistake, "status 1");
    }
    let [theirs, ours] = lives.each_ref().map(Life::state);
    assert_eq!(theirs, ours, "__transaction_state of Apache Kafka (left) and ours");
    assert!(theirs.len() > 12, "{theirs:#?}");
}
