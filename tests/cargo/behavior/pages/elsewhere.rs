//! Commands on the pages that other tests type: there they are.

use std::collections::BTreeSet;
use std::process::Command;

use super::{pages, repository, typed};

fn on_pages(is_wanted: impl Fn(&str) -> bool) -> BTreeSet<String> {
    let texts = pages().into_iter().map(|page| std::fs::read_to_string(repository().join(page)).unwrap());
    texts.flat_map(|text| typed(&text)).map(|typed| typed.command).filter(|command| is_wanted(command)).collect()
}

fn is_benchmark(command: &str) -> bool {
    let is_program = command.starts_with("benches/") && command != "benches/" && !command.starts_with("benches/peers/");
    is_program || command.starts_with("cargo bench")
}

#[test]
fn the_tests_of_benchmarks_type_each_that_is_on_a_page() {
    let output = Command::new(repository().join("tests/benchmarks/run")).output().expect("it can be run");
    assert!(output.status.success(), "{output:?}");
    let listed = String::from_utf8(output.stdout).unwrap();
    let commands = listed.lines().map(|line| line.split_once('\t').expect("a name and a command").1.to_owned());
    assert_eq!(on_pages(is_benchmark), commands.collect::<BTreeSet<String>>());
}

/// The name of Kafka's tool and the options that a page gives it, up to what a reader has to fill in.
fn tool_and_options(command: &str) -> Vec<&str> {
    let (script, arguments) = command.split_once(' ').unwrap_or((command, ""));
    let tool = script.trim_start_matches("kafka-").trim_end_matches(".sh");
    let given = arguments.split(' ').take_while(|word| *word != "...");
    std::iter::once(tool).chain(given.filter(|word| word.starts_with("--") || word.contains('='))).collect()
}

#[test]
fn the_tests_of_three_nodes_type_each_command_of_kafkas_tools_that_is_on_a_page() {
    let read = |name: &str| std::fs::read_to_string(repository().join("tests/scenarios").join(name)).unwrap();
    let all = (read("kafka-tools") + &read("secured.expected")).replace("\\\n", " ");
    for command in on_pages(|command| command.starts_with("kafka-") && command.contains(".sh ")) {
        let wanted = tool_and_options(&command);
        let is_there = all.lines().any(|line| wanted.iter().all(|word| line.split(' ').any(|other| other == *word)));
        assert!(is_there, "no test in tests/scenarios has {wanted:?}: {command}");
    }
}
