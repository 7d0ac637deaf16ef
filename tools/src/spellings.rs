//! Rewrites the spellings of kcat and rpk that clap cannot express.

use std::ffi::OsString;

use clap::Command;

/// The options that may also precede the command. Each has a value.
const CONNECTION_OPTIONS: [&str; 4] = ["-b", "--bootstrap-server", "--command-config", "--profile"];

/// The same command line as `root` accepts it. `arguments` begin with the program's name.
pub(crate) fn normalize(root: &Command, mut arguments: Vec<OsString>) -> Vec<OsString> {
    move_command_to_front(root, &mut arguments);
    let Some(command) = arguments.get(1).and_then(|name| root.find_subcommand(name)) else { return arguments };
    let mut index = 2;
    while let Some(argument) = arguments.get(index).filter(|argument| *argument != "--") {
        let word = arguments.get(index + 1).and_then(|word| word.to_str()).filter(|word| !is_option(word));
        // The values of these options are optional, so the next word is the topic if the command has no other.
        let has_other = |id| has_without(command, id, &arguments, index);
        match (command.get_name(), argument.to_str().unwrap_or_default(), word) {
            ("produce", "-K" | "--key-delimiter", Some(word)) if has_other("topic") => {
                arguments[index] = format!("-K={word}").into();
                arguments.remove(index + 1);
            }
            ("produce", option, _) if option.len() > 2 && option.starts_with("-K") && !option.starts_with("-K=") => {
                arguments[index] = format!("-K={}", &option[2..]).into();
            }
            ("consume", "--decode", Some(_)) if !has_other("topics") => arguments[index] = "--decode=auto".into(),
            _ => {}
        }
        index += 1;
    }
    arguments
}

fn move_command_to_front(root: &Command, arguments: &mut [OsString]) {
    let mut index = 1;
    while let Some(word) = arguments.get(index).and_then(|word| word.to_str()) {
        if root.find_subcommand(word).is_some() {
            return arguments[1..=index].rotate_right(1);
        }
        let Some(option) = CONNECTION_OPTIONS.iter().find(|option| word.starts_with(**option)) else { return };
        index += if word == *option { 2 } else { 1 };
    }
}

fn is_option(word: &str) -> bool {
    word.strip_prefix('-').is_some_and(|rest| rest.starts_with(|next: char| next == '-' || next.is_ascii_alphabetic()))
}

/// Whether the command has the argument `id` without the two words at `index`.
fn has_without(command: &Command, id: &str, arguments: &[OsString], index: usize) -> bool {
    let others = arguments[1..index].iter().chain(&arguments[index + 2..]);
    command.clone().ignore_errors(true).try_get_matches_from(others).is_ok_and(|matches| matches.contains_id(id))
}
