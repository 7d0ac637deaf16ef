//! `jackdaw completion` and `jackdaw man`: files for the shell, generated from the definitions of the commands.

use std::io::Write;
use std::path::PathBuf;

use clap::{Args, Command};
use clap_complete::Shell;
use jackdaw_terminal::output::CliError;

/// Print a completion script for a shell
///
/// For the current bash session: source <(jackdaw completion bash)
#[derive(Args, Debug)]
pub(crate) struct CompletionArgs {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
}

/// Write a man page for each command into a directory
#[derive(Args, Debug)]
pub(crate) struct ManArgs {
    /// The directory, such as ~/.local/share/man/man1; it is created if it is missing
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

pub(crate) fn completion(args: &CompletionArgs, mut commands: Command) -> Result<(), CliError> {
    // The generator panics if a write fails.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut commands, "jackdaw", &mut script);
    std::io::stdout().write_all(&script).map_err(CliError::stdout)
}

pub(crate) fn man(args: &ManArgs, commands: Command) -> Result<(), CliError> {
    std::fs::create_dir_all(&args.directory)
        .and_then(|()| clap_mangen::generate_to(commands, &args.directory))
        .map_err(CliError::io(format!("cannot write man pages into {}", args.directory.display())))
}
