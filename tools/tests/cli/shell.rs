//! Shell completion, man pages and hints.

use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands;

#[test]
fn bash_completes_subcommands_and_options() {
    let script = r#"source <("$0" completion bash)
        COMP_WORDS=(jackdaw group exp) COMP_CWORD=2; _jackdaw jackdaw exp group; echo "${COMPREPLY[*]}"
        COMP_WORDS=(jackdaw dev --nod) COMP_CWORD=2; _jackdaw jackdaw --nod dev; echo "${COMPREPLY[*]}""#;
    let ended = commands::run(Command::new("bash").args(["-c", script]).arg(binary()), "").expect(0);
    assert_eq!(ended.out, "export\n--nodes\n");
}

#[test]
fn each_command_gets_a_man_page() {
    let scratch = tempfile::tempdir().unwrap();
    let directory = scratch.path().join("man1");
    commands::run(Command::new(binary()).arg("man").arg(&directory), "").expect(0);
    let page = |name: &str| std::fs::read_to_string(directory.join(name)).unwrap();
    assert!(page("jackdaw.1").contains("jackdaw\\-topic(1)"));
    assert!(page("jackdaw-topic-create.1").contains("\\-\\-replication\\-factor"));
}

#[test]
fn spellings_of_rpk_get_a_hint() {
    let error = |line: &str| commands::run(Command::new(binary()).args(line.split(' ')), "").expect(2).err;
    for (line, hint) in [
        ("topic consume orders", "use 'jackdaw consume'"),
        ("topic --json produce orders", "use 'jackdaw produce'"),
        ("cluster info", "use 'jackdaw cluster status'"),
        ("cluster maintenance enable 1", "stop the broker with SIGTERM"),
        ("version", "use 'jackdaw --version'"),
        ("security acl list", "use 'jackdaw acl' or 'jackdaw user'"),
        ("topic list -X brokers=one", "use '--bootstrap-server' or '--command-config'"),
        ("topic create orders --replicas=3", "use '--replication-factor'"),
        ("topic lsit", "'list'"),
    ] {
        assert!(error(line).contains(hint), "{line}: {}", error(line));
    }
    assert!(!error("topic list --replicas 3").contains("--replication-factor"));
}

#[test]
fn the_help_lists_each_command_once_and_the_everyday_ones_first() {
    let help = commands::run(Command::new(binary()).arg("help"), "").expect(0).out;
    let (_, lists) = help.split_once("<COMMAND>\n\nEveryday use:\n").unwrap();
    let entries = lists.split("\nOptions:").next().unwrap().lines().filter_map(|line| line.strip_prefix("  "));
    let mut listed: Vec<&str> =
        entries.filter_map(|line| line.split(' ').next()).filter(|name| !name.is_empty()).collect();
    assert_eq!(listed[..4], ["dev", "topic", "produce", "consume"]);
    let root = jackdaw::command();
    let mut all: Vec<&str> = root.get_subcommands().map(clap::Command::get_name).collect();
    listed.sort_unstable();
    all.sort_unstable();
    assert_eq!(listed, all);
}
