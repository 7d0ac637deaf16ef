//! `kafka-server-start`.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};

use jackdaw_kafka_tools::options::{Flag, Options, Syntax, Tool, usage};
use jackdaw_kafka_tools::printing::finish;
use jackdaw_terminal::output::CliError;

use crate::serve::{self, ServeArgs};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-server-start",
    about: "Start a broker: [-daemon] server.properties [--override KEY=VALUE]...",
    syntax: Syntax::Jopt,
    flags: &[&[
        Flag::switch("daemon", "Run in the background, with output in $LOG_DIR/kafkaServer.out"),
        Flag::value("override", "KEY=VALUE", "Override one setting; may be repeated"),
    ]],
    run,
};

fn run(options: &Options) -> ExitCode {
    let [file] = &options.positional[..] else {
        return finish(Err(usage(
            "USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*",
        )));
    };
    if options.has("daemon") {
        return finish(start_daemon(file, options));
    }
    match ServeArgs::for_kafka_script(file, &options.values("override")) {
        Ok(args) => {
            crate::init_log();
            serve::run(args)
        }
        Err(error) => finish(Err(usage(error))),
    }
}

/// Runs this tool again without `-daemon`, in a process group that the terminal's signals do not reach.
fn start_daemon(file: &str, options: &Options) -> Result<(), CliError> {
    let directory = std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from);
    let path = directory.join("kafkaServer.out");
    let open = || -> std::io::Result<(File, File)> {
        std::fs::create_dir_all(&directory)?;
        let log = File::create(&path)?;
        Ok((log.try_clone()?, log))
    };
    let (out, err) = open().map_err(CliError::io(format!("cannot create {} (set LOG_DIR)", path.display())))?;
    let mut command = Command::new(std::env::current_exe().map_err(CliError::io("cannot find this program"))?);
    command.arg0(TOOL.name).arg(file).args(options.values("override").iter().map(|pair| format!("--override={pair}")));
    command.process_group(0).stdin(Stdio::null()).stdout(out).stderr(err);
    command.spawn().map(drop).map_err(CliError::io("cannot start the broker"))
}
