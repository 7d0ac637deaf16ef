//! `jackdaw user`: who may log in with a password (SCRAM). The cluster keeps no password, and is told none.

mod import;

use std::io::{self, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::process::{Command, Stdio};

use clap::{Args, Subcommand, ValueEnum};
use jackdaw_client::{Client, ClientError, Connection, text};
use jackdaw_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use jackdaw_protocol::messages::describe_user_scram_credentials_request::UserName;
use jackdaw_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, ResponseError,
};
use jackdaw_security::encoding::{Decoded, Undecodable};
use jackdaw_security::sasl::scram::users::{MAX_NAME_BYTES, is_name_too_long};
use jackdaw_security::sasl::scram::{Hash, MAX_ITERATIONS, MIN_ITERATIONS, random_bytes};
use jackdaw_terminal::output::{self, CliError, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

pub use import::ReadCredentials;

const SALT_BYTES: usize = 32;

/// List, add, import and remove users for SASL/SCRAM authentication
#[derive(Debug, Args)]
pub struct UserArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Debug, Subcommand)]
enum UserCommand {
    /// List SCRAM users and their mechanisms
    List,
    /// Add a SCRAM user, or change a user's password
    ///
    /// Prompts for the password; without a terminal, reads it from the first line of standard input.
    Add {
        name: String,
        /// SASL mechanism of the credential [default: both]
        #[arg(long, value_enum, value_name = "MECHANISM")]
        mechanism: Vec<Mechanism>,
        /// Number of hash iterations; more make both password guessing and authentication slower
        #[arg(long, default_value_t = MIN_ITERATIONS, value_parser = clap::value_parser!(i32).range(i64::from(MIN_ITERATIONS)..=i64::from(MAX_ITERATIONS)))]
        iterations: i32,
        /// Read the password from the first line of this file
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Import the SCRAM users of Apache Kafka, without their passwords
    ///
    /// Reads the metadata log of a node in KRaft mode, which may be running. A user that exists here is never changed; the
    /// command lists those, and then exits with 3.
    Import {
        /// The node's metadata.log.dir, which is by default the first of its log.dirs
        #[arg(long, value_name = "DIR")]
        from: PathBuf,
        /// Only these users; names may be patterns
        #[arg(value_name = "USER")]
        users: Vec<String>,
        #[command(flatten)]
        confirmation: output::Confirmation,
    },
    /// Remove a user
    ///
    /// Jackdaw brokers close the user's connections, and delete its delegation tokens with its last credential. They
    /// reject the removal of a credential that a node authenticates with.
    Remove {
        name: String,
        /// Remove only the credential for this SASL mechanism
        #[arg(long, value_enum, value_name = "MECHANISM")]
        mechanism: Vec<Mechanism>,
        /// Do not ask for confirmation; without a terminal the command never asks
        #[arg(short, long)]
        yes: bool,
        /// Only show what would be removed
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Mechanism {
    #[value(name = "SCRAM-SHA-256", alias = "scram-sha-256")]
    Sha256,
    #[value(name = "SCRAM-SHA-512", alias = "scram-sha-512")]
    Sha512,
}

impl Mechanism {
    pub const ALL: [Mechanism; 2] = [Mechanism::Sha256, Mechanism::Sha512];

    /// Kafka's number.
    pub fn code(self) -> i8 {
        match self {
            Mechanism::Sha256 => 1,
            Mechanism::Sha512 => 2,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Sha256 => "SCRAM-SHA-256",
            Mechanism::Sha512 => "SCRAM-SHA-512",
        }
    }

    fn of_code(code: i8) -> Option<Mechanism> {
        Mechanism::ALL.into_iter().find(|mechanism| mechanism.code() == code)
    }

    fn hash(self) -> Hash {
        match self {
            Mechanism::Sha256 => Hash::Sha256,
            Mechanism::Sha512 => Hash::Sha512,
        }
    }
}

#[derive(Serialize)]
pub struct Listed {
    pub user: String,
    pub mechanism: String,
    pub iterations: i32,
}

/// Runs a `user` command.
pub fn run(args: UserArgs, read_credentials: ReadCredentials) -> ExitCode {
    runtime::run(execute(args, read_credentials))
}

async fn execute(args: UserArgs, read_credentials: ReadCredentials) -> Result<(), CliError> {
    match args.command {
        UserCommand::List => {
            let listed = credentials(&args.connect.client().await?, None).await?;
            if args.output.is_json() {
                return output::json(&listed);
            }
            let row = |it: &Listed| vec![it.user.clone(), it.mechanism.clone(), it.iterations.to_string()];
            output::table(&["USER", "MECHANISM", "ITERATIONS"], &listed.iter().map(row).collect::<Vec<_>>())
        }
        UserCommand::Add { name, mechanism, iterations, password_file } => {
            check_name(&name)?;
            let client = args.connect.client().await?;
            let password = password(&name, password_file.as_deref())?;
            let mechanisms = if mechanism.is_empty() { Mechanism::ALL.to_vec() } else { mechanism };
            let request = |mechanism| {
                let credential = credential(&name, mechanism, &password, iterations);
                AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential])
            };
            // The principal needs no permission to describe users, and a new user is an error there.
            let known = credentials(&client, Some(&name)).await.unwrap_or_default();
            let done = |it: Mechanism| {
                if known.iter().any(|known| known.mechanism == it.name()) { "updated" } else { "added" }
            };
            alter(&client, &name, &mechanisms, request, done, args.output).await
        }
        UserCommand::Import { from, users, confirmation } => {
            let found = read_credentials(&from).map_err(CliError::Failed)?;
            let (client, mut report) = (args.connect.client().await?, Report::new(args.output));
            let result = import::run(&client, found, &users, confirmation, &mut report).await;
            report.end(result)
        }
        UserCommand::Remove { name, mechanism, yes, dry_run } => {
            let client = args.connect.client().await?;
            let known = credentials(&client, Some(&name)).await?;
            let is_meant = |it: &Mechanism| {
                mechanism.contains(it) || mechanism.is_empty() && known.iter().any(|known| known.mechanism == it.name())
            };
            let mechanisms: Vec<Mechanism> = Mechanism::ALL.into_iter().filter(is_meant).collect();
            if dry_run {
                let mut report = Report::new(args.output);
                let result = show_removal(&name, &mechanisms, &known, &mut report);
                return report.end(result);
            }
            let names: Vec<&str> = mechanisms.iter().map(|mechanism| mechanism.name()).collect();
            if !yes && !output::confirmed_if_interactive(&format!("Remove user {name} ({})? [y/N] ", names.join(", ")))?
            {
                return Err(CliError::Failed("nothing was removed".to_owned()));
            }
            let request = |mechanism| deletion_request(&name, mechanism);
            let mechanisms = removal_order(&client, &name, mechanisms);
            alter(&client, &name, &mechanisms, request, |_| "removed", args.output).await
        }
    }
}

/// Rejects a name with which no client could authenticate.
pub fn check_name(name: &str) -> Result<(), CliError> {
    if is_name_too_long(name) {
        return Err(CliError::Usage(format!(
            "the name has {} bytes, and a SCRAM user name can have {MAX_NAME_BYTES}, with `,` and `=` counted as three: \
             choose a shorter name",
            name.len()
        )));
    }
    Ok(())
}

/// Reports what `user remove` would do.
fn show_removal(name: &str, mechanisms: &[Mechanism], known: &[Listed], report: &mut Report) -> Result<(), CliError> {
    for mechanism in mechanisms.iter().map(|mechanism| mechanism.name()) {
        if !known.iter().any(|known| known.mechanism == mechanism) {
            return Err(CliError::Failed(format!("user {name} has no {mechanism} credential")));
        }
        let entry = json!({"user": name, "mechanism": mechanism, "result": "would remove"});
        report.done(format!("would remove user {name}: {mechanism}"), entry)?;
    }
    Ok(())
}

/// Salts a password.
pub fn credential(name: &str, mechanism: Mechanism, password: &str, iterations: i32) -> ScramCredentialUpsertion {
    let salt = random_bytes(SALT_BYTES);
    ScramCredentialUpsertion::default()
        .with_name(text(name))
        .with_mechanism(mechanism.code())
        .with_iterations(iterations)
        .with_salted_password(mechanism.hash().salted_password(password.as_bytes(), &salt, iterations).into())
        .with_salt(salt.into())
}

/// The credentials of one user or of all, by user.
pub async fn credentials(client: &Client, name: Option<&str>) -> Result<Vec<Listed>, ClientError> {
    let users = name.map(|name| vec![UserName::default().with_name(text(name))]);
    let answer = client.ask(&DescribeUserScramCredentialsRequest::default().with_users(users)).await?;
    ClientError::check("users", answer.error_code, answer.error_message.as_deref())?;
    let mut listed = Vec::new();
    for result in answer.results {
        let what = format!("user {}", output::visible(&result.user));
        let message = match result.error_code == ResponseError::ResourceNotFound.code() {
            true => Some("there is no such user; `jackdaw user list` shows all"),
            false => result.error_message.as_deref(),
        };
        ClientError::check(what, result.error_code, message)?;
        listed.extend(result.credential_infos.iter().map(|info| Listed {
            user: result.user.to_string(),
            mechanism: Mechanism::of_code(info.mechanism).map_or("unknown", Mechanism::name).to_owned(),
            iterations: info.iterations,
        }));
    }
    listed.sort_by(|one, other| (&one.user, &one.mechanism).cmp(&(&other.user, &other.mechanism)));
    Ok(listed)
}

/// Puts the client's own credential last, because its removal closes the client's connections.
pub fn removal_order(client: &Client, name: &str, mut mechanisms: Vec<Mechanism>) -> Vec<Mechanism> {
    mechanisms.sort_by_key(|mechanism| client.authenticates_as(name, mechanism.name()));
    mechanisms
}

/// The request that deletes one credential.
pub fn deletion_request(name: &str, mechanism: Mechanism) -> AlterUserScramCredentialsRequest {
    let deletion = ScramCredentialDeletion::default().with_name(text(name)).with_mechanism(mechanism.code());
    AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion])
}

/// Sends a change of one user, and checks its result. Returns the broker's warning, if it has one.
pub async fn send(
    controller: &Connection,
    name: &str,
    request: &AlterUserScramCredentialsRequest,
) -> Result<Option<String>, ClientError> {
    let what = format!("user {}", output::visible(name));
    let results = controller.send(request).await?.results;
    results.iter().try_for_each(|it| ClientError::check(&what, it.error_code, it.error_message.as_deref()))?;
    let warning = results.iter().find_map(|it| it.error_message.as_deref()).filter(|it| !it.is_empty());
    Ok(warning.map(|it| format!("warning: {what}: {}", output::visible(it))))
}

/// Changes each way to log in by a request of its own: one request may change a user once.
async fn alter(
    client: &Client,
    name: &str,
    mechanisms: &[Mechanism],
    request: impl Fn(Mechanism) -> AlterUserScramCredentialsRequest,
    done: impl Fn(Mechanism) -> &'static str,
    output: OutputArgs,
) -> Result<(), CliError> {
    let (controller, mut report) = (client.controller().await?, Report::new(output));
    for mechanism in mechanisms {
        let (shown, way, done) = (output::visible(name), mechanism.name(), done(*mechanism));
        let sent = send(&controller, name, &request(*mechanism)).await;
        let sent = sent.map(|warning| warning.iter().for_each(|it| output::complain(it)));
        let entry = json!({"user": name, "mechanism": way, "result": done});
        let sent =
            sent.map_err(CliError::from).and_then(|()| report.done(format!("{done} user {shown}: {way}"), entry));
        if sent.is_err() {
            return report.end(sent);
        }
    }
    report.end(Ok(()))
}

/// From the file, else from who sits at the terminal, else from standard input. Never from the command line, which others see.
fn password(name: &str, file: Option<&Path>) -> Result<String, CliError> {
    let password = match file {
        Some(path) => {
            let shown = path.display().to_string();
            first_line(&shown, &std::fs::read(path).map_err(CliError::io(shown.clone()))?)?
        }
        None if io::stdin().is_terminal() => {
            let shown = output::visible(name);
            show_again_when_interrupted()?;
            let first = asked(&format!("password of {shown}: "))?;
            if asked("confirm password: ")? != first {
                return Err(CliError::Failed("the passwords do not match: nothing was changed".to_owned()));
            }
            first
        }
        None => {
            let mut all = Vec::new();
            io::stdin().read_to_end(&mut all).map_err(CliError::io("standard input"))?;
            first_line("standard input", &all)?
        }
    };
    match password.is_empty() {
        true => Err(CliError::Usage("the password is empty".to_owned())),
        false => Ok(password),
    }
}

fn first_line(source: &str, bytes: &[u8]) -> Result<String, CliError> {
    let file = Decoded::new(bytes);
    let line = file.text.lines().next().unwrap_or_default();
    match file.is_intact(line) {
        true => Ok(line.to_owned()),
        false => Err(CliError::Failed(format!("{source}: {}", Undecodable { line: 1 }))),
    }
}

/// Asks on the terminal without showing what is typed.
fn asked(question: &str) -> Result<String, CliError> {
    if !echo(false) {
        return Err(CliError::Failed("the terminal would show the password: use --password-file".to_owned()));
    }
    let (mut err, mut answer) = (io::stderr(), String::new());
    let asked = write!(err, "{question}").and_then(|()| err.flush());
    let read = asked.and_then(|()| io::stdin().read_line(&mut answer));
    echo(true);
    // The end of the line was not shown either.
    let _ = writeln!(err);
    read.map_err(CliError::io("the terminal"))?;
    first_line("the terminal", answer.as_bytes())
}

/// A user who gives up at a question sees again what he types.
fn show_again_when_interrupted() -> Result<(), CliError> {
    let mut interrupt = signal(SignalKind::interrupt()).map_err(CliError::io("signals"))?;
    tokio::spawn(async move {
        interrupt.recv().await;
        echo(true);
        std::process::exit(130);
    });
    Ok(())
}

/// Whether the terminal now does as told.
fn echo(is_on: bool) -> bool {
    let set = Command::new("stty").arg(if is_on { "echo" } else { "-echo" }).stdin(Stdio::inherit()).status();
    set.is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests;
