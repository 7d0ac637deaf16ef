//! Who may name what: files, sockets, clocks, other layers.

use crate::tree::{Source, lines_naming, sources};

struct Rule {
    rule: &'static str,
    /// What may not be named…
    words: &'static [&'static str],
    /// …in these files and folders…
    within: &'static [&'static str],
    /// …but here.
    except: &'static [&'static str],
    /// Whether tests are held to it.
    tests_too: bool,
    /// A path and a line that break the rule.
    example: (&'static str, &'static str),
}

const PURE: &[&str] = &[
    "broker/core/src/controller/",
    "broker/core/src/group/",
    "broker/core/src/share/",
    "broker/core/src/txn/",
    "broker/core/src/fetch/partitions.rs",
    "broker/core/src/fetch/session.rs",
    "broker/core/src/metadata/catalog.rs",
    "broker/core/src/metadata/election.rs",
    "broker/core/src/metadata/image.rs",
    "broker/core/src/metadata/placement.rs",
    "broker/core/src/metadata/record.rs",
    "broker/src/cluster/preflight.rs",
    "broker/core/src/config/",
    "broker/src/partition/follower.rs",
    "broker/src/partition/leader.rs",
    "broker/src/replication/session.rs",
    "storage/src/producers/",
    "storage/src/epochs.rs",
    "storage/tiered/src/ownership.rs",
    "protocol/src/",
    "security/src/",
    "broker/balancer/src/",
    "schemas/src/",
    "tools/checker/src/",
];

const RULES: &[Rule] = &[
    Rule {
        rule: "storage knows records, never messages",
        words: &["messages::", "kafka_protocol"],
        within: &["storage/src/"],
        except: &[],
        tests_too: false,
        example: ("storage/src/log/read.rs", "use jackdaw_protocol::messages::FetchRequest;"),
    },
    Rule {
        rule: "UNKNOWN_SERVER_ERROR comes from errors::unexpected, which logs its cause",
        words: &["UnknownServerError"],
        within: &["broker/src/"],
        except: &["broker/src/errors/unexpected.rs"],
        tests_too: false,
        example: ("broker/src/api/fetch.rs", "Err(ResponseError::UnknownServerError)"),
    },
    Rule {
        rule: "the message codec is reached through jackdaw_protocol, whose guard stands before it",
        words: &["kafka_protocol"],
        within: &["storage/", "broker/", "tools/"],
        except: &[],
        tests_too: false,
        example: ("broker/src/api/fetch.rs", "use kafka_protocol::messages::FetchRequest;"),
    },
    Rule {
        rule: "of the tools only serve starts a broker, and only import, recover and restore write its metadata; the others speak to one over the wire",
        words: &["jackdaw_broker", "jackdaw_broker_core"],
        within: &["tools/"],
        // The import, the recovery and the restore change metadata where no broker runs that could be asked to.
        // `kafka-storage format` reads the configuration of the broker that it prepares for `serve`.
        except: &[
            "tools/src/serve.rs",
            // It gives the broker that serve starts the log filter of the process.
            "tools/src/serve/log_filter.rs",
            "tools/src/serve/formatted.rs",
            "tools/src/kafka_tools/storage.rs",
            "tools/src/log/import.rs",
            "tools/src/log/import/",
            "tools/src/log/metadata.rs", // only reads it, for the export
            "tools/src/cluster/recover.rs",
            "tools/src/cluster/restore.rs",
            "tools/src/cluster/restore/",
        ],
        tests_too: false,
        example: ("tools/commands/src/topic.rs", "use jackdaw_broker::Broker;"),
    },
    Rule {
        rule: "files are reached through storage/src/disk (the broker reads its configuration, and nothing else)",
        words: &["fs::", "File::", "OpenOptions", "DirBuilder"],
        within: &[
            "protocol/src/",
            "storage/src/",
            "broker/src/",
            "broker/core/src/",
            "broker/quorum/src/",
            "tools/checker/src/",
        ],
        except: &[
            "storage/src/disk/",
            "broker/core/src/config/sources.rs",
            "broker/core/src/config/sources/files.rs",
            "broker/quorum/src/journal.rs",
        ],
        tests_too: false,
        example: ("storage/src/segment.rs", "let file = File::open(path)?;"),
    },
    Rule {
        rule: "sockets belong to net, server, peer and http in the broker, and to the client, benchmarks and console of the tools",
        words: &["TcpStream", "TcpListener", "TcpSocket", "UdpSocket", "UnixStream", "UnixListener", "socket2"],
        within: &["protocol/src/", "storage/src/", "broker/src/", "broker/core/src/", "tools/"],
        except: &[
            "broker/src/net/",
            "broker/src/server/",
            "broker/src/peer/",
            "broker/src/http/",
            "broker/src/schemas/server/",
            "tools/client/src/dial.rs",
            "tools/bench/src/",
            "tools/chaos/src/run/",
            "tools/console/src/lib.rs",
            "tools/console/src/server.rs",
            "tools/src/dev/ports.rs", // binds, and never listens or connects
        ],
        tests_too: false,
        example: ("broker/src/api/metadata.rs", "let peer: TcpStream;"),
    },
    Rule {
        rule: "time is read in broker/core/src/clock.rs and comes in as an argument",
        words: &["Instant::now", "SystemTime", "Timestamp::now", "Utc::now"],
        within: &["protocol/src/", "storage/src/", "broker/src/", "broker/core/src/"],
        except: &["broker/core/src/clock.rs"],
        tests_too: false,
        example: ("broker/src/api/produce.rs", "let now = SystemTime::now();"),
    },
    Rule {
        rule: "pure modules contain no async, channel, file, clock or thread",
        words: &[
            "async",
            "await",
            "tokio",
            "mpsc",
            "oneshot",
            "Notify",
            "Instant",
            "SystemTime",
            "Clock",
            "thread",
            "spawn",
        ],
        within: PURE,
        except: &[],
        tests_too: false,
        example: ("broker/core/src/group/classic/join.rs", "pub async fn join() {}"),
    },
    Rule {
        rule: "calls go down from the requests: only what brings them, and the start, name broker/src/api",
        words: &["crate::api"],
        within: &["broker/src/"],
        except: &["broker/src/api/", "broker/src/server/", "broker/src/start.rs"],
        tests_too: false,
        example: ("broker/src/control_plane/lifecycle.rs", "use crate::api::Handler;"),
    },
    Rule {
        rule: "machines and logs know neither requests nor connections",
        words: &["crate::net", "crate::peer", "crate::http", "crate::server", "jackdaw_protocol::messages"],
        within: &[
            "broker/core/src/fetch/",
            "broker/core/src/group/",
            "broker/core/src/txn/",
            "broker/src/topics/",
            "broker/src/partition/",
            "broker/src/tiering/head_check.rs",
            "broker/src/tiering/reads/",
            "broker/src/tiering/replica.rs",
            "broker/src/tiering/state.rs",
            "broker/src/mirror/replica.rs",
            "broker/src/mirror/state.rs",
            "broker/core/src/config/",
        ],
        except: &[],
        tests_too: false,
        example: ("broker/core/src/group/classic.rs", "use jackdaw_protocol::messages::JoinGroupResponse;"),
    },
    Rule {
        rule: "the storage and protocol crates are synchronous",
        words: &["async", "await", "tokio"],
        within: &["storage/src/", "protocol/src/"],
        except: &[],
        tests_too: false,
        example: ("storage/src/log/append.rs", "pub async fn append() {}"),
    },
    Rule {
        rule: "unsafe is in four files: the map, the buffer trait that is unsafe to implement, the Kerberos calls, and the static resolver",
        words: &["unsafe"],
        within: &["protocol/src/", "storage/src/", "broker/src/", "broker/core/src/", "security/kerberos/", "tools/"],
        except: &[
            "storage/src/disk/map.rs",
            "protocol/src/splice.rs",
            "security/kerberos/src/library.rs",
            "tools/src/resolver.rs",
        ],
        tests_too: false,
        example: ("broker/src/net/outgoing.rs", "unsafe { slice.get_unchecked(0) }"),
    },
    Rule {
        rule: "the broker logs, it does not print",
        words: &["println!", "eprintln!", "print!", "eprint!"],
        within: &["protocol/src/", "storage/src/", "broker/src/", "broker/core/src/"],
        except: &[],
        tests_too: false,
        example: ("broker/src/broker.rs", "println!(\"ready\");"),
    },
    Rule {
        rule: "nothing unfinished is left behind, and no test that never runs",
        words: &["todo!", "unimplemented!", "dbg!", "#[ignore"],
        within: &[""],
        except: &[],
        tests_too: true,
        example: ("tools/src/main.rs", "dbg!(args);"),
    },
];

fn findings(rule: &Rule, source: &Source) -> Vec<String> {
    // A directory includes the file of its module.
    let module = source.path.replace(".rs", "/");
    let starts = |places: &[&str]| places.iter().any(|place| source.path.starts_with(place) || module == *place);
    if !starts(rule.within) || starts(rule.except) {
        return Vec::new();
    }
    let code = if rule.tests_too { &source.code } else { source.product_code() };
    let lines = rule.words.iter().flat_map(|word| lines_naming(code, word).map(move |line| (line, word)));
    lines.map(|(line, word)| format!("{}:{line} names {word}: {}", source.path, rule.rule)).collect()
}

#[test]
fn everything_is_named_only_where_it_belongs() {
    let sources = sources();
    let all = RULES.iter().flat_map(|rule| sources.iter().flat_map(|source| findings(rule, source)));
    crate::assert_tidy(all.collect());
}

#[test]
fn every_rule_finds_what_breaks_it() {
    for rule in RULES {
        let (path, line) = rule.example;
        assert!(!findings(rule, &Source::new(path, line)).is_empty(), "{} does not find {line}", rule.rule);
        for excepted in rule.except {
            let path = if excepted.ends_with('/') { format!("{excepted}x.rs") } else { (*excepted).to_owned() };
            assert!(findings(rule, &Source::new(&path, line)).is_empty(), "{} does not spare {path}", rule.rule);
        }
    }
}

#[test]
fn every_place_that_a_rule_names_exists() {
    let sources = sources();
    for rule in RULES {
        for place in rule.within.iter().chain(rule.except) {
            assert!(sources.iter().any(|source| source.path.starts_with(place)), "{}: no file in {place}", rule.rule);
        }
    }
}
