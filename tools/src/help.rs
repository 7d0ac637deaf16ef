//! The top-level help, which groups the commands by task.

use clap::Command;

const TASKS: &[(&str, &[&str])] = &[
    ("Everyday use", &["dev", "topic", "produce", "consume", "group", "schema", "console", "profile"]),
    ("Run a cluster", &["serve", "cluster", "broker", "log-dir", "config", "feature", "apply", "export"]),
    ("Monitor and diagnose", &["doctor", "top", "client", "txn", "log"]),
    ("Control access", &["user", "acl", "token", "quota"]),
    ("Connect other systems", &["mirror", "zookeeper-bridge"]),
    ("Test a cluster", &["bench", "chaos"]),
    ("Set up the shell", &["completion", "man"]),
];
const MORE: &str = "`jackdaw help COMMAND` describes a command. Connection options, such as -b, may precede it.";

/// Replaces clap's single list of commands.
pub(crate) fn group_commands(root: Command) -> Command {
    let style = *root.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (task, names) in TASKS {
        let entries = names.iter().filter_map(|name| {
            let about = root.find_subcommand(name)?.get_about()?.clone();
            Some(Command::new(*name).about(about))
        });
        let mut list =
            Command::new("list").disable_help_subcommand(true).help_template("{subcommands}").subcommands(entries);
        template += &format!("\n{style}{task}:{style:#}\n{}", list.render_help().ansi());
    }
    root.help_template(format!("{template}\n{style}Options:{style:#}\n{{options}}\n\n{MORE}{{after-help}}"))
}
