//! `kafka-storage`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jackdaw_admin::topics::id_text;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_kafka_tools::options::{Flag, Options, Syntax, Tool, usage};
use jackdaw_kafka_tools::printing::{finish, print, print_error};
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::scram::{random_bytes, users};
use jackdaw_storage::cluster_id_of;
use jackdaw_terminal::output::CliError;

use crate::serve::formatted::{Formatted, has_only_format_file, write_placeholder};

pub(super) const TOOL: Tool = Tool {
    name: "kafka-storage",
    about: "Print a new cluster id (random-uuid), or prepare the data directories (format)",
    syntax: Syntax::Argparse,
    flags: &[&[
        Flag::value("config", "FILE", "The broker's server.properties").or(&["c"]),
        Flag::value("cluster-id", "ID", "The id of the cluster").or(&["t"]),
        Flag::value("add-scram", "USER", "An initial user: SCRAM-SHA-256=[name=admin,password=...]").or(&["S"]),
        Flag::switch("ignore-formatted", "Skip directories that are already formatted").or(&["g"]),
        Flag::switch("standalone", "This node is the only initial controller").or(&["s"]),
        Flag::value("initial-controllers", "ID@HOST:PORT:DIRECTORY,...", "The initial controllers").or(&["I"]),
        Flag::switch("no-initial-controllers", "This node joins an existing quorum").or(&["N"]),
        Flag::value("release-version", "VERSION", "Has no effect").or(&["r"]),
        Flag::value("feature", "NAME=LEVEL", "Has no effect").or(&["f"]),
    ]],
    run,
};

const METADATA_VERSION: &str = "4.4-IV2";
const SALT_BYTES: usize = 32;

fn run(options: &Options) -> ExitCode {
    finish(match options.positional.join(" ").as_str() {
        "random-uuid" => print(&random_id()),
        "format" => format(options),
        other => Err(usage(format!("Jackdaw's kafka-storage has the commands random-uuid and format, not '{other}'"))),
    })
}

/// An id that does not start with a dash, so that it can be the value of a flag.
fn random_id() -> String {
    loop {
        let id = id_text(uuid::Builder::from_random_bytes(rand::random()).into_uuid());
        if !id.starts_with('-') {
            return id;
        }
    }
}

fn format(options: &Options) -> Result<(), CliError> {
    let cluster_id = options.required("cluster-id")?.trim();
    if cluster_id.contains(char::is_control) {
        return Err(usage(format!(
            "--cluster-id {cluster_id:?} has a control character; `kafka-storage random-uuid` prints an id"
        )));
    }
    if cluster_id.is_empty() {
        return Err(usage("--cluster-id is empty; `kafka-storage random-uuid` prints a new id"));
    }
    let file = Some(PathBuf::from(options.required("config")?));
    let mut sources = ConfigSources { file, env: ConfigSources::process_env(), ..ConfigSources::default() };
    if options.has("initial-controllers") {
        // Start scripts pass this variable as the flag's value. It must not count as static voters too.
        sources.env.remove("KAFKA_INITIAL_CONTROLLERS");
    }
    let config = load(&sources)?;
    let formatted = Formatted {
        cluster_id: cluster_id.to_owned(),
        voters: voters(options, &config)?,
        users: options.values("add-scram").into_iter().map(salted).collect::<Result<_, _>>()?,
    };
    if let Some(voters) = &formatted.voters {
        sources.overrides.push(("controller.quorum.voters".to_owned(), voters.clone()));
        load(&sources)?;
    }
    for flag in ["release-version", "feature"].into_iter().filter(|flag| options.has(flag)) {
        print_error(&format!("--{flag} has no effect: a new Jackdaw cluster starts with its default feature levels"));
    }
    let mut new = Vec::new();
    for (index, directory) in config.log_dirs.iter().enumerate() {
        let (shown, known) = (directory.display(), cluster_of(directory)?);
        let problem = match known.filter(|_| !has_only_format_file(directory)) {
            None => {
                new.push((index, directory));
                continue;
            }
            Some(known) if known != cluster_id => {
                format!("Invalid cluster.id in: {shown}. Expected {cluster_id}, but read {known}")
            }
            Some(_) if options.has("ignore-formatted") => continue,
            Some(_) => format!(
                "Log directory {shown} is already formatted. Use --ignore-formatted to ignore this directory and format \
                 the others."
            ),
        };
        return Err(CliError::Failed(problem));
    }
    if new.is_empty() {
        return print("All of the log directories are already formatted.");
    }
    let has_quorum_flag = options.has("standalone") || options.has("initial-controllers");
    for (index, directory) in new {
        let kind = match index {
            0 if has_quorum_flag => "dynamic metadata voter",
            0 => "metadata",
            _ => "data",
        };
        let shown = directory.display();
        print(&format!("Formatting {kind} directory {shown} with metadata.version {METADATA_VERSION}."))?;
        let written =
            formatted.write(directory).and_then(|()| write_placeholder(directory, cluster_id, config.node_id));
        written.map_err(CliError::io(format!("cannot format {shown}")))?;
    }
    Ok(())
}

fn load(sources: &ConfigSources) -> Result<Config, CliError> {
    Config::load(sources).map(|loaded| loaded.config).map_err(|errors| {
        errors.to_string().lines().for_each(print_error);
        CliError::Reported
    })
}

/// The cluster for which a broker has used the directory, or for which it was formatted.
fn cluster_of(directory: &Path) -> Result<Option<String>, CliError> {
    if let Some(id) = cluster_id_of(directory).map_err(|error| CliError::Failed(error.to_string()))? {
        return Ok(Some(id));
    }
    Ok(Formatted::read(&[directory.to_owned()]).map_err(CliError::Failed)?.map(|formatted| formatted.cluster_id))
}

/// The initial controllers, if the configuration alone does not determine them.
fn voters(options: &Options, config: &Config) -> Result<Option<String>, CliError> {
    options.exclude("standalone", &["initial-controllers", "no-initial-controllers"])?;
    options.exclude("initial-controllers", &["no-initial-controllers"])?;
    let (listed, is_standalone) = (options.value("initial-controllers")?, options.has("standalone"));
    if (listed.is_some() || is_standalone) && !config.controller_quorum_voters.is_empty() {
        return Err(usage("--initial-controllers and --standalone cannot be used with controller.quorum.voters"));
    }
    if is_standalone && !config.process_roles.controller {
        return Err(usage("You can only use --standalone on a controller."));
    }
    if is_standalone && !config.controller_quorum_bootstrap_servers.is_empty() {
        let missing = || usage("--standalone needs the controller listener's address in advertised.listeners");
        return Ok(Some(format!("{}@{}", config.node_id, config.controller_address().ok_or_else(missing)?)));
    }
    let Some(listed) = listed else { return Ok(None) };
    // Jackdaw generates the directory ids itself.
    let without_directory = |entry: &str| match entry.trim().rsplit_once(':') {
        Some((voter, _)) if voter.contains(':') => Ok(voter.to_owned()),
        _ => Err(usage(format!("{entry} in --initial-controllers is not ID@HOST:PORT:DIRECTORY"))),
    };
    Ok(Some(listed.split(',').map(without_directory).collect::<Result<Vec<_>, _>>()?.join(",")))
}

/// Checks a value of `--add-scram` and replaces its password, which must not be stored.
fn salted(text: &str) -> Result<String, CliError> {
    let (user, credentials) =
        users::parse(text).map_err(|why| usage(format!("Cannot read a value of --add-scram: {why}")))?;
    let (Some(Credentials::Password { password, .. }), Some(hash)) = (credentials, user.mechanism.hash()) else {
        return Ok(text.to_owned());
    };
    let (salt, iterations) = (random_bytes(SALT_BYTES), user.credential.iterations);
    let salted = STANDARD.encode(hash.salted_password(password.reveal().as_bytes(), &salt, iterations));
    let (mechanism, name, salt) = (user.mechanism.name(), user.name, STANDARD.encode(salt));
    Ok(format!("{mechanism}=[name={name},iterations={iterations},salt={salt},saltedpassword={salted}]"))
}
