//! Crates depend on one another in one direction, and only on what their layer may have.

use crate::tree::{files, top};

/// Folder, the crates of this workspace that its product may use, and crates of others that it may not.
const CRATES: &[(&str, &[&str], &[&str])] = &[
    ("protocol", &[], &["tokio", "mio", "socket2", "rustix", "memmap2", "tracing"]),
    ("storage", &["jackdaw-protocol"], &["tokio", "mio", "socket2", "kafka-protocol"]),
    (
        "broker/core",
        &["jackdaw-balancer", "jackdaw-protocol", "jackdaw-storage", "jackdaw-quorum", "jackdaw-security"],
        &["tokio", "mio", "socket2", "clap", "memmap2", "kafka-protocol"],
    ),
    (
        "broker",
        &[
            "jackdaw-balancer",
            "jackdaw-protocol",
            "jackdaw-storage",
            "jackdaw-quorum",
            "jackdaw-schemas",
            "jackdaw-security",
            "jackdaw-dns",
            "jackdaw-kerberos",
            "jackdaw-oauth",
            "jackdaw-tiered",
            "jackdaw-broker-core",
        ],
        &["clap", "memmap2", "kafka-protocol"],
    ),
    (
        "tools",
        &[
            "jackdaw-admin",
            "jackdaw-bench",
            "jackdaw-broker",
            "jackdaw-broker-core",
            "jackdaw-chaos",
            "jackdaw-client",
            "jackdaw-commands",
            "jackdaw-commit",
            "jackdaw-console",
            "jackdaw-kafka-tools",
            "jackdaw-log-tools",
            "jackdaw-protocol",
            "jackdaw-quorum",
            "jackdaw-records",
            "jackdaw-schemas",
            "jackdaw-security",
            "jackdaw-storage",
            "jackdaw-terminal",
            "jackdaw-tiered",
        ],
        &["kafka-protocol"],
    ),
    (
        "tools/admin",
        &["jackdaw-balancer", "jackdaw-client", "jackdaw-protocol", "jackdaw-schemas", "jackdaw-security"],
        &["kafka-protocol"],
    ),
    ("tools/bench", &["jackdaw-client", "jackdaw-protocol", "jackdaw-terminal", "jackdaw-tiered"], &["kafka-protocol"]),
    (
        "tools/chaos",
        &[
            "jackdaw-checker",
            "jackdaw-client",
            "jackdaw-log-tools",
            "jackdaw-protocol",
            "jackdaw-storage",
            "jackdaw-terminal",
            "jackdaw-tiered",
        ],
        &["kafka-protocol"],
    ),
    (
        "tools/client",
        &["jackdaw-dns", "jackdaw-oauth", "jackdaw-protocol", "jackdaw-schemas", "jackdaw-security"],
        &["clap", "kafka-protocol"],
    ),
    (
        "tools/commands",
        &[
            "jackdaw-balancer",
            "jackdaw-admin",
            "jackdaw-client",
            "jackdaw-protocol",
            "jackdaw-schemas",
            "jackdaw-security",
            "jackdaw-terminal",
        ],
        &["kafka-protocol"],
    ),
    ("tools/commit", &[], &[]),
    (
        "tools/console",
        &[
            "jackdaw-balancer",
            "jackdaw-admin",
            "jackdaw-client",
            "jackdaw-commands",
            "jackdaw-protocol",
            "jackdaw-records",
            "jackdaw-schemas",
            "jackdaw-security",
            "jackdaw-terminal",
        ],
        &["kafka-protocol"],
    ),
    (
        "tools/kafka",
        &[
            "jackdaw-admin",
            "jackdaw-client",
            "jackdaw-commands",
            "jackdaw-protocol",
            "jackdaw-records",
            "jackdaw-security",
            "jackdaw-terminal",
        ],
        &["kafka-protocol"],
    ),
    (
        "tools/log",
        &[
            "jackdaw-client",
            "jackdaw-protocol",
            "jackdaw-quorum",
            "jackdaw-records",
            "jackdaw-security",
            "jackdaw-storage",
            "jackdaw-terminal",
            "jackdaw-tiered",
        ],
        &["kafka-protocol"],
    ),
    ("tools/records", &["jackdaw-client", "jackdaw-protocol", "jackdaw-terminal"], &["kafka-protocol"]),
    ("tools/terminal", &["jackdaw-client", "jackdaw-schemas", "jackdaw-security"], &["kafka-protocol"]),
    ("storage/tiered", &["jackdaw-dns", "jackdaw-protocol", "jackdaw-storage"], &["clap", "memmap2", "kafka-protocol"]),
    ("broker/balancer", &[], &["tokio", "mio", "socket2", "rustix", "tracing", "clap", "kafka-protocol"]),
    ("schemas", &[], &["tokio", "mio", "socket2", "rustix", "tracing", "clap", "kafka-protocol"]),
    ("dns", &[], &["mio", "socket2", "clap", "kafka-protocol"]),
    ("broker/quorum", &[], &["mio", "socket2", "clap", "kafka-protocol"]),
    ("security", &[], &["tokio", "mio", "socket2", "clap", "kafka-protocol"]),
    ("security/kerberos", &["jackdaw-security"], &["mio", "socket2", "clap", "kafka-protocol"]),
    (
        "security/oauth",
        &["jackdaw-dns", "jackdaw-kerberos", "jackdaw-protocol", "jackdaw-security"],
        &["mio", "socket2", "clap", "kafka-protocol"],
    ),
    // A judge that shares no code with what it judges.
    ("tools/checker", &[], &["tokio", "mio", "socket2", "rustix", "tracing", "clap", "kafka-protocol"]),
];

/// The names under `[dependencies]` of a manifest.
fn dependencies(manifest: &str) -> Vec<String> {
    let section = manifest.lines().skip_while(|line| line.trim() != "[dependencies]").skip(1);
    let lines = section.take_while(|line| !line.starts_with('['));
    let name = |line: &str| line.split(['.', '=', ' ']).next().unwrap_or_default().to_owned();
    lines.map(name).filter(|name| !name.is_empty() && !name.starts_with('#')).collect()
}

fn findings(folder: &str, own: &[&str], refused: &[&str], manifest: &str) -> Vec<String> {
    let used = dependencies(manifest);
    let wrong = |name: &&String| {
        let name = name.as_str();
        (name.starts_with("jackdaw") && !own.contains(&name)) || refused.contains(&name)
    };
    used.iter().filter(wrong).map(|name| format!("{folder}/Cargo.toml: {folder} may not depend on {name}")).collect()
}

#[test]
fn dependencies_point_one_way() {
    let mut all = Vec::new();
    for (folder, own, refused) in CRATES {
        let manifest = std::fs::read_to_string(top().join(folder).join("Cargo.toml")).unwrap();
        let needs_none = *folder == "tools/commit";
        assert!(needs_none || !dependencies(&manifest).is_empty(), "{folder}/Cargo.toml names no dependency at all");
        all.extend(findings(folder, own, refused, &manifest));
    }
    crate::assert_tidy(all);
}

/// A change to the broker must not compile these crates again.
#[test]
fn no_crate_under_tools_depends_on_the_broker() {
    let files = files();
    let directories = files.iter().filter_map(|path| path.strip_suffix("/Cargo.toml"));
    for directory in directories.filter(|directory| directory.starts_with("tools/")) {
        let row = CRATES.iter().find(|row| row.0 == directory);
        let (_, allowed, _) = row.unwrap_or_else(|| panic!("{directory} needs a row in CRATES"));
        let broker = allowed.iter().find(|name| **name == "jackdaw" || name.starts_with("jackdaw-broker"));
        assert_eq!(broker, None, "{directory} may not depend on the broker; pass that code in from tools/src");
    }
}

#[test]
fn a_dependency_that_points_back_is_found() {
    let manifest = "[package]\nname = \"x\"\n\n[dependencies]\nbytes.workspace = true\njackdaw-broker = { path = \"..\" }\ntokio = \"1\"\n\n[dev-dependencies]\njackdaw-test-support.workspace = true\n";
    let found = findings("storage", CRATES[1].1, CRATES[1].2, manifest);
    assert_eq!(
        found,
        [
            "storage/Cargo.toml: storage may not depend on jackdaw-broker",
            "storage/Cargo.toml: storage may not depend on tokio"
        ]
    );
}
