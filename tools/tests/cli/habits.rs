//! Command lines as users of rpk and kcat write them.

use super::*;

/// Runs a command line that must succeed, with records on its standard input.
fn produce(cli: &Cli, arguments: &str, input: &str) {
    cli.write(&arguments.split(' ').collect::<Vec<_>>(), input);
}

fn consume(cli: &Cli, arguments: &str) -> String {
    cli.line(&format!("consume --exit {arguments}")).expect(0).out
}

#[test]
fn a_fixed_key_and_headers_complete_each_line() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "fixed-key", "-p", "1"]);
    produce(&cli, "produce fixed-key -k a -H url:http://x?y=1 -H at=12:30", "1\n");
    produce(&cli, "produce fixed-key -k a -K:", "b:2\n3\n");
    produce(&cli, "produce fixed-key -k a -H h:2 --json", r#"{"value":4,"headers":{"h":"1"}}"#);
    assert_eq!(consume(&cli, "fixed-key -f %k|%s|%h;"), "a|1|url=http://x?y=1,at=12:30;b|2|;a|3|;a|4|h=1,h=2;");
    cli.fails("produce fixed-key -H name", 2, "write NAME:VALUE");
}

#[test]
fn the_word_after_the_delimiter_option_is_the_topic_only_if_there_is_no_other() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "spaced", "-p", "1"]);
    let lines = [
        ("spaced -K :", ":"),
        ("-K _ spaced", "_"),
        ("spaced --key-delimiter ->", "->"),
        ("-K spaced", "\t"),
        ("spaced -K -Z", "\t"),
        ("-p 0 -K spaced -z lz4", "\t"),
    ];
    for (arguments, delimiter) in lines {
        produce(&cli, &format!("produce {arguments}"), &format!("k{delimiter}v\n"));
    }
    assert_eq!(consume(&cli, "spaced -f %k=%s;"), "k=v;".repeat(lines.len()));
}

#[test]
fn partitions_may_be_a_list_and_the_beginning_may_be_called_start() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "listed", "-p", "3"]);
    (0..3).for_each(|index| produce(&cli, &format!("produce listed -p {index}"), &format!("{index}\n")));
    assert_eq!(sorted(&consume(&cli, "listed -o start -p 0,2")), ["0", "2"]);
    cli.line("group reset listed listed -o end -p 0,1 --yes").expect(0);
    assert_eq!(consume(&cli, "listed --group listed"), "2\n");
}

#[test]
fn connection_options_may_precede_the_command() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "preceded"]);
    let address = cli.broker.address();
    for options in [format!("-b {address}"), format!("-b{address}"), format!("--profile= --bootstrap-server={address}")]
    {
        let line = format!("{options} topic list preceded");
        let mut command = cli.command(&line.split(' ').collect::<Vec<_>>());
        let listed = commands::run(command.env_remove("JACKDAW_BOOTSTRAP_SERVER"), "").expect(0).out;
        assert!(listed.contains("preceded"), "{listed}");
    }
}

#[test]
fn every_duration_option_accepts_a_unit() {
    fn check(command: &clap::Command, checked: &mut usize) {
        let is_duration =
            |name: &clap::builder::Str| ["SECONDS", "MS", "MICROSECONDS", "DURATION"].contains(&name.as_str());
        for option in
            command.get_arguments().filter(|it| it.get_value_names().is_some_and(|it| it.iter().any(is_duration)))
        {
            let alone = clap::Command::new("alone")
                .arg(clap::Arg::new("value").value_parser(option.get_value_parser().clone()));
            let parsed = alone.try_get_matches_from(["alone", "30s"]);
            assert!(parsed.is_ok(), "{} --{}: {parsed:?}", command.get_name(), option.get_id());
            *checked += 1;
        }
        command.get_subcommands().for_each(|subcommand| check(subcommand, checked));
    }
    let mut checked = 0;
    check(&jackdaw::command(), &mut checked);
    assert!(checked > 20, "{checked}");
}

#[test]
fn integers_are_printed_as_numbers_and_other_sizes_are_reported() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "counts", "-p", "1"]);
    let records = [r#"{"key_base64":"/////g==","value_base64":"AAAAAQAAAAA="}"#, r#"{"key_base64":"AAc="}"#];
    produce(&cli, "produce counts --json", &records.join("\n"));
    assert_eq!(consume(&cli, "counts --key-integer --value-integer -f %k=%s;"), "-2=4294967296;7=;");
    let record: Value = serde_json::from_str(&consume(&cli, "counts --key-integer --key 7 --json")).unwrap();
    assert_eq!((&record["key"], &record["payload"]), (&7.into(), &Value::Null));
    produce(&cli, "produce counts", "three\n");
    cli.fails("consume counts --exit --value-integer", 1, "offset 2: an integer has 2, 4 or 8 bytes, but this has 5");
}

#[test]
fn a_consumer_on_a_terminal_reports_that_it_waits_at_the_end() {
    let cli = Cli::new();
    cli.ok(&["topic", "create", "waiting", "-p", "1"]);
    produce(&cli, "produce waiting", "old\n");
    for (options, fix) in [("", "use --from-beginning"), ("--group waiting", "use `jackdaw group reset`")] {
        let binary = jackdaw_test_support::broker::binary();
        let line = format!(
            "timeout --foreground 60 '{}' consume waiting -n 1 {options} -b {}",
            binary.display(),
            cli.broker.address()
        );
        let mut script = Command::new("script");
        let mut child =
            script.args(["-qec", &line, "/dev/null"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let hint = lines.next().unwrap_or_default();
        assert!(hint.contains("waiting at the end") && hint.contains(fix), "{hint}");
        produce(&cli, "produce waiting", "new\n");
        assert_eq!(Vec::from_iter(lines), ["new"]);
        assert!(child.wait().unwrap().success());
    }
    for options in ["--from-beginning -n 1", "-o end --exit"] {
        assert!(!cli.on_terminal(&format!("consume waiting {options}"), "").expect(0).out.contains("waiting"));
    }
}

#[test]
fn options_of_kubectl_kcat_and_kafka_get_a_hint() {
    let cli = Cli::new();
    cli.fails("apply -f topics.yaml", 2, "'jackdaw apply FILE'");
    cli.fails("consume -t orders", 2, "'jackdaw consume TOPIC'");
    cli.fails("produce -t orders", 2, "'jackdaw produce TOPIC'");
    cli.fails("consume orders -c 5", 2, "'--max-messages'");
    cli.fails("group reset billing --to-earliest", 2, "'--offset beginning'");
}
