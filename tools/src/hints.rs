//! Hints for commands and options that are spelled as in Redpanda's `rpk`, kcat, kubectl or Kafka's tools.

use clap::error::{ContextKind, ContextValue, Error, ErrorKind};

/// A command of rpk, up to its first word that Jackdaw lacks, and the equivalents.
const COMMANDS: &[(&str, &[&str])] = &[
    ("acl create", &["acl add"]),
    ("acl delete", &["acl remove"]),
    ("acl user", &["user"]),
    ("cluster config", &["config"]),
    ("cluster info", &["cluster status"]),
    ("cluster logdirs", &["log-dir list"]),
    ("cluster metadata", &["cluster status"]),
    ("cluster partitions", &["topic describe", "topic reassign", "cluster balancer"]),
    ("cluster quotas", &["quota"]),
    ("cluster txn", &["txn"]),
    ("container", &["dev"]),
    ("generate", &["completion"]),
    ("group offset-delete", &["group delete-offsets"]),
    ("group seek", &["group reset"]),
    ("profile current", &["profile list"]),
    ("profile print", &["profile list"]),
    ("redpanda", &["serve", "broker"]),
    ("registry", &["schema"]),
    ("security", &["acl", "user"]),
    ("topic add-partitions", &["topic alter"]),
    ("topic alter-config", &["topic alter"]),
    ("topic consume", &["consume"]),
    ("topic produce", &["produce"]),
    ("topic trim-prefix", &["topic trim"]),
    ("version", &["--version"]),
];

/// rpk's maintenance mode moves only leadership, so `broker drain` is not its equivalent.
const MAINTENANCE: &str =
    "stop the broker with SIGTERM, which moves its leaderships first; a restart needs no other step";

/// An option of rpk, and the equivalents.
const OPTIONS: &[(&str, &[&str])] = &[
    ("-X", &["bootstrap-server", "command-config"]),
    ("--brokers", &["bootstrap-server"]),
    ("--no-confirm", &["yes"]),
    ("--num", &["max-messages"]),
    ("--replicas", &["replication-factor"]),
    ("--topic-config", &["config"]),
    ("--use-schema-registry", &["decode"]),
];

/// A command, an option of another tool, and what to write instead.
const OTHER_OPTIONS: &[(&str, &[&str], &str)] = &[
    ("apply", &["-f", "--filename"], "name the files without an option: 'jackdaw apply FILE'"),
    ("consume", &["-t", "--topic"], "name the topic without an option: 'jackdaw consume TOPIC'"),
    ("produce", &["-t", "--topic"], "name the topic without an option: 'jackdaw produce TOPIC'"),
    ("consume", &["-c"], "use '-n' or '--max-messages'"),
    ("produce", &["-c"], "limit the input instead, such as with 'head -n COUNT'"),
    ("group", &["--to-earliest"], "use '--offset beginning'"),
    ("group", &["--to-latest"], "use '--offset end'"),
    ("group", &["--to-offset"], "use '--offset N'"),
    ("group", &["--to-datetime"], "use '--timestamp TIME'"),
];

/// Replaces clap's guesses if the error is about one of these spellings. `words` are the arguments after the program's name.
pub(crate) fn with_hint(mut error: Error, root: &clap::Command, words: &[&str]) -> Error {
    if let Some(hint) = hint(&error, root, words) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    }
    error
}

fn hint(error: &Error, root: &clap::Command, words: &[&str]) -> Option<String> {
    let equivalents: Vec<String> = match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let (first, word) = (*words.first()?, error.get(ContextKind::InvalidSubcommand)?.to_string());
            let spelling = if first == word { word } else { format!("{first} {word}") };
            if spelling == "cluster maintenance" {
                return Some(MAINTENANCE.to_owned());
            }
            let (_, commands) = COMMANDS.iter().find(|(name, _)| *name == spelling)?;
            commands.iter().map(|command| format!("'jackdaw {command}'")).collect()
        }
        ErrorKind::UnknownArgument => {
            let spelling = error.get(ContextKind::InvalidArg)?.to_string();
            let group = root.find_subcommand(words.first()?)?;
            let mut others = OTHER_OPTIONS.iter().filter(|(command, ..)| *command == group.get_name());
            if let Some((.., hint)) = others.find(|(_, options, _)| options.contains(&spelling.as_str())) {
                return Some((*hint).to_owned());
            }
            let (_, options) = OPTIONS.iter().find(|(name, _)| *name == spelling)?;
            let subcommand = words[1..].iter().find_map(|word| group.find_subcommand(word));
            let arguments = [group].into_iter().chain(subcommand).flat_map(clap::Command::get_arguments);
            let names = arguments.filter_map(clap::Arg::get_long).filter(|name| options.iter().any(|it| it == name));
            names.map(|name| format!("'--{name}'")).collect()
        }
        _ => return None,
    };
    (!equivalents.is_empty()).then(|| format!("use {}", equivalents.join(" or ")))
}
