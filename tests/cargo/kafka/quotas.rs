//! What Kafka's tool for quotas prints, and what is refused in which words.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use jackdaw_test_support::kafka::Kafka;
use jackdaw_test_support::messages::AlterClientQuotasRequest;
use jackdaw_test_support::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use jackdaw_test_support::requests::text;
use jackdaw_test_support::{Broker, Client};

use crate::tools::Tools;

/// A broker may not know yet what it has just agreed to.
const PATIENCE: Duration = Duration::from_secs(30);

/// How `kafka-configs.sh` ends, and the lines that it prints, in an order of ours and without the calls that led to an error.
fn configs(tools: &mut Tools, broker: SocketAddr, options: &str) -> (String, Vec<String>) {
    let (status, said) = tools.run("configs", broker, options);
    let is_told = |line: &&str| !line.starts_with("\tat ") && !line.starts_with("SLF4J");
    let said = said.replace(&broker.to_string(), "BROKER");
    let mut lines: Vec<String> = said.lines().filter(is_told).map(str::to_owned).collect();
    lines.sort_unstable();
    (status, lines)
}

/// Large enough to hold nobody up: other tests use the same Kafka.
const SET: &[&str] = &[
    "--alter --user alice --add-config producer_byte_rate=1048576000,consumer_byte_rate=2097152000",
    "--alter --user alice --client app --add-config request_percentage=1200.5",
    "--alter --user-defaults --client app --add-config consumer_byte_rate=1000000000",
    "--alter --client-defaults --add-config controller_mutation_rate=100000.5",
    "--alter --ip 127.0.0.9 --add-config connection_creation_rate=100000",
    "--alter --ip-defaults --add-config connection_creation_rate=200000",
];

const SHOWN: &[&str] = &[
    "--describe --entity-type users",
    "--describe --entity-type clients",
    "--describe --entity-type users --entity-type clients",
    "--describe --entity-type ips",
    "--describe --user alice",
    "--describe --user alice --client app",
    "--describe --client-defaults",
    "--describe --ip 127.0.0.9",
    "--describe --ip-defaults",
];

const REFUSED: &[&str] = &[
    "--alter --user alice --add-config producer_byte_rate=0",
    "--alter --user alice --add-config producer_byte_rate=1.5",
    "--alter --user alice --add-config connection_creation_rate=1",
    "--alter --ip 127.0.0.9 --add-config connection_creation_rate=3000000000",
    "--alter --user alice --delete-config controller_mutation_rate",
];

const REMOVED: &[&str] = &[
    "--alter --user alice --delete-config producer_byte_rate,consumer_byte_rate",
    "--alter --user alice --client app --delete-config request_percentage",
    "--alter --user-defaults --client app --delete-config consumer_byte_rate",
    "--alter --client-defaults --delete-config controller_mutation_rate",
    "--alter --ip 127.0.0.9 --delete-config connection_creation_rate",
    "--alter --ip-defaults --delete-config connection_creation_rate",
];

#[test]
fn kafkas_tool_prints_the_same_of_quotas() {
    let (kafka, ours, mut tools) = (Kafka::shared(), Broker::start(), Tools::start());
    for options in [SET, SHOWN, REFUSED, REMOVED, &SHOWN[..4]].concat() {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let [theirs, ours] = [kafka.address(), ours.address()].map(|address| configs(&mut tools, address, options));
            if theirs == ours {
                break;
            }
            assert!(Instant::now() < deadline && !options.contains("--alter"), "{options}: {theirs:#?} {ours:#?}");
        }
    }
}

type Names<'a> = &'a [(&'a str, Option<&'a str>)];
type Limits<'a> = &'a [(&'a str, f64)];

/// What a request is told that names these entities, and would set the same quotas of each.
fn told(client: &mut Client, entities: &[Names<'_>], quotas: Limits<'_>) -> Vec<String> {
    let named = |(kind, name): &(&str, Option<&str>)| {
        EntityData::default().with_entity_type(text(kind)).with_entity_name(name.map(text))
    };
    let ops = quotas.iter().map(|(key, value)| OpData::default().with_key(text(key)).with_value(*value));
    let ops: Vec<OpData> = ops.collect();
    let entry =
        |names: &Names<'_>| EntryData::default().with_entity(names.iter().map(named).collect()).with_ops(ops.clone());
    let request = AlterClientQuotasRequest::default().with_entries(entities.iter().map(entry).collect());
    let answer = client.call(1, &request.with_validate_only(true));
    let mut told: Vec<String> = answer
        .entries
        .into_iter()
        .map(|entry| {
            let mut names: Vec<String> =
                entry.entity.iter().map(|named| format!("{}={:?}", &*named.entity_type, named.entity_name)).collect();
            names.sort_unstable();
            format!("{names:?}: {} {:?}", entry.error_code, entry.error_message)
        })
        .collect();
    told.sort_unstable();
    told
}

#[test]
fn quotas_that_make_no_sense_are_refused_in_kafkas_words() {
    let (mut kafka, ours) = (Kafka::shared().client(), Broker::start());
    let mut ours = ours.client();
    let (alice, app, here) = (("user", Some("alice")), ("client-id", Some("app")), ("ip", Some("127.0.0.9")));
    let rate = ("producer_byte_rate", 1e9);
    let asked: &[(&[Names<'_>], Limits<'_>)] = &[
        (&[&[alice, app], &[("user", None)]], &[rate]),
        (&[&[]], &[rate]),
        (&[&[("planet", Some("mars"))]], &[rate]),
        (&[&[("user", Some(""))]], &[rate]),
        (&[&[alice, here]], &[rate]),
        (&[&[here]], &[rate]),
        (&[&[alice]], &[("speed", 1.0)]),
        (&[&[alice]], &[("request_percentage", -1.0)]),
        (&[&[alice]], &[("consumer_byte_rate", 1e19)]),
        (&[&[here]], &[("connection_creation_rate", 0.5)]),
        (&[&[alice, app]], &[rate, rate]),
        (&[&[alice, app], &[app, alice], &[alice]], &[rate]),
    ];
    for (entities, quotas) in asked {
        assert_eq!(told(&mut ours, entities, quotas), told(&mut kafka, entities, quotas), "{entities:?} {quotas:?}");
    }
}
