//! Each setting does what it says: it changes what the broker is told, somebody reads that, and a test of that names it; or its
//! documentation begins with "Has no effect".

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use std::collections::BTreeSet;
use std::path::Path;

use super::*;
use crate::config::definition::{Check, Type};
use crate::config::{Config, ConfigSources, TopicConfig, Values};

/// What alone changes nothing, with the reason.
const NOT_ALONE: &[&str] = &[
    // Needs schema.registry.listener: tests/cargo/cluster/schemas.rs sets both.
    "schema.registry.security.listener",
    // The old name of node.id, which is what is read.
    "broker.id",
    // Chooses among several listeners.
    "security.inter.broker.protocol",
    // Of listeners that speak SASL: config/sasl/tests.rs has some.
    "connections.max.reauth.ms",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.kerberos.service.name",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "sasl.oauthbearer.allow.unverified.audience",
    "sasl.oauthbearer.allow.unverified.issuer",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.server.callback.handler.class",
];

fn says_that_it_has_no_effect(def: &Def) -> bool {
    def.documentation().starts_with("Has no effect")
}

#[test]
fn a_name_that_is_too_long_to_be_meant_for_a_known_one_is_not_compared_with_all() {
    assert_eq!(nearest("log.retention.mss", broker()), Some("log.retention.ms"));
    // To compare each of them would take hours.
    let long = "log.retention.ms".repeat(2_000);
    assert!((0..100_000).all(|_| nearest(&long, broker()).is_none()));
}

#[test]
fn a_setting_of_a_supported_feature_says_what_it_does_or_why_it_has_no_effect() {
    assert_eq!(
        group()["share.auto.offset.reset"].documentation(),
        "Where a group starts to read: latest, earliest or by_duration:PERIOD."
    );
    assert_eq!(
        broker()["remote.log.reader.threads"].documentation(),
        "Has no effect: reads from the object store are bounded by remote.log.cache.bytes."
    );
}

/// Values that are not the default, of which at least one should hold.
fn others(def: &Def) -> Vec<String> {
    let default = def.default.unwrap_or_default();
    let number = default.parse::<i64>().unwrap_or(0);
    let words = |words: &[&str]| words.iter().filter(|word| **word != default).map(ToString::to_string).collect();
    match (def.name, def.kind, def.check) {
        ("advertised.listeners", ..) => vec!["PLAINTEXT://other:1".to_owned()],
        ("controller.quorum.voters", ..) => vec!["1@127.0.0.1:9093".to_owned()],
        ("cordoned.log.dirs", ..) => vec!["*".to_owned()],
        ("group.consumer.assignors", ..) => vec!["range".to_owned()],
        ("listeners", ..) => vec!["PLAINTEXT://127.0.0.1:1".to_owned()],
        ("max.connections.per.ip.overrides", ..) => vec!["10.0.0.1:7".to_owned()],
        (METRICS_LISTENER, ..) => vec!["127.0.0.1:1".to_owned()],
        ("replica.selector.class", ..) => vec!["org.apache.kafka.common.replica.RackAwareReplicaSelector".to_owned()],
        // At least one request of the largest size.
        ("queued.max.request.bytes", ..) => vec!["200000000".to_owned()],
        (_, Type::Boolean, _) => words(&["true", "false"]),
        (_, Type::Double, _) => vec!["0.25".to_owned()],
        (_, Type::Short | Type::Int | Type::Long, _) => {
            let near = [number.saturating_add(1), number.saturating_sub(1), number / 2, 1].into_iter();
            near.filter(|other| *other != number).map(|other| other.to_string()).collect()
        }
        (_, _, Check::OneOf(allowed) | Check::OneOfIgnoringCase(allowed) | Check::ListOf { words: allowed, .. }) => {
            words(allowed)
        }
        (_, _, Check::ThrottledReplicas) => vec!["*".to_owned()],
        _ => vec!["other".to_owned()],
    }
}

/// Fields that no other module reads.
const UNREAD: &[&str] = &[
    // The text, by which two configurations are told apart.
    "overrides",
    "values",
];

/// What the program is told.
#[derive(PartialEq)]
struct Told {
    fields: Config,
    lacks_authorizer: bool,
}

impl Told {
    fn new(config: Config) -> Told {
        Told {
            lacks_authorizer: crate::config::authorization::check_required(&config, false).is_err(),
            // The text of all settings says nothing of what is made of it.
            fields: Config { values: Values::default(), ..config },
        }
    }

    /// With one setting; none where the value is refused.
    fn with(name: &str, value: &str) -> Option<Told> {
        let overrides = vec![(name.to_owned(), value.to_owned())];
        let loaded = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).ok()?;
        Some(Told::new(loaded.config))
    }
}

/// The Rust files of these folders, beside this crate's `Cargo.toml`: paths from there, and what they hold.
fn sources(folders: &[&str]) -> Vec<(String, String)> {
    fn collect(top: &Path, folder: &str, found: &mut Vec<(String, String)>) {
        for entry in std::fs::read_dir(top.join(folder)).unwrap() {
            let entry = entry.unwrap();
            let path = format!("{folder}/{}", entry.file_name().to_str().unwrap());
            if entry.path().is_dir() {
                collect(top, &path, found);
            } else if path.ends_with(".rs") {
                let text = std::fs::read_to_string(entry.path()).unwrap();
                found.push((path, text));
            }
        }
    }
    let mut found = Vec::new();
    folders.iter().for_each(|folder| collect(Path::new(env!("CARGO_MANIFEST_DIR")), folder, &mut found));
    assert!(found.len() > 50, "{} files", found.len());
    found
}

/// The program without its tests and without what only knows settings.
fn program() -> Vec<String> {
    let is_read = |path: &str| !path.contains("/config/") && path != "src/config.rs" && !is_test(path);
    let sources = sources(&["src", "../src", "../../security/src"]).into_iter().filter(|(path, _)| is_read(path));
    sources.map(|(_, text)| text).collect()
}

fn is_test(path: &str) -> bool {
    path.contains("/tests/") || path.ends_with("/tests.rs") || path.ends_with("/testing.rs")
}

/// Tests that know settings by their names, types and bounds, and not by what they do.
const OF_NAMES: &[&str] = &["src/config/table/tests.rs", "src/config/describe/tests.rs"];

/// The words of all other tests.
fn words_of_tests() -> BTreeSet<String> {
    let is_of_word = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let mut words = BTreeSet::new();
    for (path, text) in sources(&["src", "../src", "../../security/src", "../../tests/cargo"]) {
        let tests = if is_test(&path) && !OF_NAMES.contains(&&*path) { &text } else { "" };
        words.extend(tests.split(|c: char| !is_of_word(c)).map(|word| word.trim_matches('.').to_owned()));
    }
    words
}

#[test]
fn each_setting_that_has_an_effect_is_named_by_a_test() {
    let words = words_of_tests();
    let all = [broker(), topic(), group()].into_iter().flat_map(|table| table.values());
    let with_effect = all.filter(|def| !says_that_it_has_no_effect(def));
    let untested: Vec<_> = with_effect.map(|def| def.name).filter(|name| !words.contains(*name)).collect();
    assert_eq!(untested, [""; 0], "left: what no test names");
}

#[test]
fn each_broker_setting_has_an_effect_or_says_that_it_has_none() {
    let default = Told::new(Config::default());
    let program = program();
    let is_named = |name: &str| program.iter().any(|text| text.contains(&format!("\"{name}\"")));
    let mut wrong = Vec::new();
    for def in broker().values().filter(|def| !NOT_ALONE.contains(&def.name)) {
        let changed: Vec<_> = others(def).iter().filter_map(|value| Told::with(def.name, value)).collect();
        // One of which nothing but the default is taken has an effect: it is refused.
        let is_read = changed.is_empty() || changed.iter().any(|told| *told != default) || is_named(def.name);
        if is_read == says_that_it_has_no_effect(def) {
            wrong.push(format!("{} {}", def.name, if is_read { "has an effect" } else { "has none" }));
        }
    }
    assert!(wrong.is_empty(), "not as documented:\n{}", wrong.join("\n"));
}

#[test]
fn each_topic_setting_has_an_effect_or_says_that_it_has_none() {
    let broker = Config::default();
    let with = |own: &BTreeMap<_, _>| {
        let mut config = TopicConfig::resolve(own, &broker);
        config.overrides.clear();
        config
    };
    for def in topic().values() {
        // The details of the schema validation apply only while that is on.
        let switches = ["confluent.key.schema.validation", "confluent.value.schema.validation"].into_iter();
        let base = switches.filter(|name| *name != def.name).map(|name| (name.to_owned(), "true".to_owned()));
        let default = with(&base.clone().collect());
        let own = others(def).into_iter().map(|value| base.clone().chain([(def.name.to_owned(), value)]).collect());
        let is_read = own.into_iter().any(|own| {
            let is_refused = crate::config::topic::validate_all("t", &own, &broker).is_err();
            with(&own) != default || is_refused && def.kind == Type::Boolean
        });
        // The balancer reads these from the metadata; `tests/cargo/sim/balancer.rs` checks their effects.
        let is_read = is_read || [jackdaw_balancer::PINNED, jackdaw_balancer::LEADER_RACKS].contains(&def.name);
        let enabled = BTreeMap::from([(def.name.to_owned(), "true".to_owned())]);
        let is_read = is_read || crate::config::protection::is_enabled(&enabled);
        assert_eq!(is_read, !says_that_it_has_no_effect(def), "whether {} has an effect", def.name);
    }
}

#[test]
fn what_settings_say_is_read() {
    let program = program();
    for (structure, source) in [("Config", include_str!("../broker.rs")), ("TopicConfig", include_str!("../topic.rs"))]
    {
        let (_, fields) = source.split_once(&format!("pub struct {structure} {{")).unwrap();
        let (fields, rest) = fields.split_once("\n}").unwrap();
        // The settings that a log needs are handed on.
        let handed_on = rest.split_once("LogConfig {").map_or("", |(_, rest)| rest.split_once("\n    }").unwrap().0);
        let fields = fields.lines().filter_map(|line| line.trim().strip_prefix("pub ")?.split(':').next());
        for field in fields.filter(|field| !UNREAD.contains(field)) {
            let reads = format!(".{field}");
            let reads_it = |text: &str| {
                let mut found = text.match_indices(&reads).map(|(at, _)| &text[at + reads.len()..]);
                found.any(|rest| !rest.starts_with(|c: char| c.is_alphanumeric() || c == '_'))
            };
            assert!(
                program.iter().any(|text| reads_it(text)) || reads_it(handed_on),
                "nobody reads {structure}::{field}"
            );
        }
    }
}

#[test]
fn a_log_setting_out_of_kafkas_bounds_stops_the_start_with_its_name_and_what_is_allowed() {
    for (key, bad, allowed) in [
        ("compression.gzip.level", "10", "-1"),
        ("compression.lz4.level", "18", "no more than 17"),
        ("compression.type", "none", "snappy"),
        ("compression.zstd.level", "23", "no more than 22"),
        ("log.cleaner.backoff.ms", "-1", "at least 0"),
        ("log.cleaner.dedupe.buffer.size", "1048576", "more than 1048576"),
        ("log.cleaner.delete.retention.ms", "-1", "at least 0"),
        ("log.cleaner.io.buffer.size", "-1", "at least 0"),
        ("log.cleaner.max.compaction.lag.ms", "0", "at least 1"),
        ("log.cleaner.min.cleanable.ratio", "1.01", "no more than 1"),
        ("log.cleaner.min.compaction.lag.ms", "-1", "at least 0"),
        ("log.cleaner.threads", "-1", "at least 0"),
        ("log.cleanup.policy", "shred", "compact, delete"),
        ("log.flush.interval.messages", "0", "at least 1"),
        ("log.flush.offset.checkpoint.interval.ms", "-1", "at least 0"),
        ("log.index.interval.bytes", "-1", "at least 0"),
        ("log.index.size.max.bytes", "3", "at least 4"),
        ("log.message.timestamp.after.max.ms", "-1", "at least 0"),
        ("log.message.timestamp.before.max.ms", "-1", "at least 0"),
        ("log.message.timestamp.type", "Now", "LogAppendTime"),
        ("log.preallocate", "maybe", "true or false"),
        ("log.retention.bytes", "-2", "at least -1"),
        ("log.retention.check.interval.ms", "0", "at least 1"),
        ("log.retention.hours", "0", "at least 1, or -1"),
        ("log.retention.minutes", "0", "at least 1, or -1"),
        ("log.retention.ms", "0", "at least 1, or -1"),
        ("log.roll.hours", "0", "at least 1"),
        ("log.roll.jitter.hours", "-1", "at least 0"),
        ("log.roll.jitter.ms", "-1", "at least 0"),
        ("log.roll.ms", "0", "at least 1"),
        ("log.segment.bytes", "1048575", "at least 1048576"),
        ("log.segment.delete.delay.ms", "-1", "at least 0"),
        ("message.max.bytes", "-1", "at least 0"),
        ("num.recovery.threads.per.data.dir", "0", "at least 1"),
    ] {
        let overrides = vec![(key.to_owned(), bad.to_owned())];
        let refused = Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap_err().to_string();
        assert!([key, bad, allowed].into_iter().all(|part| refused.contains(part)), "{refused}");
    }
}
