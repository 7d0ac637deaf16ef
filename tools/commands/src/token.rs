//! `jackdaw token`: delegation tokens (KIP-48).
//!
//! Kafka's requests name a token by its HMAC, which is also its password. The commands take the token's id and fetch the
//! HMAC, so that it is in no command line: a principal that may renew a token may also describe it.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use clap::{Args, Subcommand};
use jackdaw_client::{Client, ClientError, human, text};
use jackdaw_protocol::messages::create_delegation_token_request::CreatableRenewers;
use jackdaw_protocol::messages::describe_delegation_token_response::DescribedDelegationToken;
use jackdaw_protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest, ResponseError,
};
use jackdaw_security::Principal;
use jackdaw_terminal::output::{self, CliError, Confirmation, ConnectArgs, OutputArgs};
use jackdaw_terminal::report::Report;
use jackdaw_terminal::runtime;
use serde::Serialize;
use serde_json::json;

/// As a lifetime or a renewal period.
const BROKER_DEFAULT: i64 = -1;
/// As an expiry period.
const IMMEDIATELY: i64 = -1;
/// A new token reaches the brokers shortly after the controller has created it.
const LOOKUP_DELAYS_MS: [u64; 3] = [0, 200, 800];

/// Create, list, renew and expire delegation tokens
///
/// Needs --command-config with SASL credentials other than a token, or with a client certificate.
#[derive(Debug, Args)]
pub struct TokenArgs {
    #[command(flatten)]
    connect: ConnectArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Debug, Subcommand)]
enum TokenCommand {
    Create(CreateArgs),
    /// List the tokens that you may describe
    List {
        /// List only the tokens of this owner, such as User:alice; can be repeated
        #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
        owner: Vec<Principal>,
        /// Also print the HMAC of each token, which is its password
        #[arg(long)]
        show_hmac: bool,
    },
    /// Renew a token, up to its maximum lifetime
    Renew {
        /// Id of the token
        #[arg(allow_hyphen_values = true)]
        id: String,
        /// Time from now until the token expires, such as 12h [default and limit: delegation.token.expiry.time.ms]
        #[arg(long, value_name = "DURATION", value_parser = period)]
        period: Option<i64>,
    },
    /// Expire a token, so that it authenticates no new connection
    Expire {
        /// Id of the token
        #[arg(allow_hyphen_values = true)]
        id: String,
        /// Expire the token after this time, such as 10m [default: immediately]
        #[arg(long, value_name = "DURATION", value_parser = period)]
        after: Option<i64>,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

/// Create a token, and print its id and HMAC
///
/// A client authenticates with SCRAM and tokenauth="true", using the id as its user name and the HMAC as its password.
#[derive(Debug, Args)]
struct CreateArgs {
    /// Principal that the token authenticates, such as User:alice [default: your own]
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    owner: Option<Principal>,
    /// Another principal that may renew and expire the token; can be repeated
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    renewer: Vec<Principal>,
    /// Time beyond which the token cannot be renewed, such as 3d [default and limit: delegation.token.max.lifetime.ms]
    #[arg(long, value_name = "DURATION", value_parser = period)]
    max_lifetime: Option<i64>,
    /// Write the HMAC to this new file, which only you can read, instead of printing it
    #[arg(long, value_name = "FILE")]
    hmac_file: Option<PathBuf>,
}

/// Rejects an empty name, which a broker would read as the caller's own.
fn principal(text: &str) -> Result<Principal, &'static str> {
    text.parse()
        .ok()
        .filter(|it: &Principal| it.kind == "User" && !it.name.is_empty())
        .ok_or("expected a principal such as User:alice")
}

/// Rejects zero, which a broker would read as the longest period.
fn period(text: &str) -> Result<i64, String> {
    Some(human::length(text)?).filter(|ms| *ms > 0).ok_or_else(|| "the duration must be at least 1ms".to_owned())
}

#[derive(Serialize)]
struct Token {
    id: String,
    owner: String,
    /// Kafka reports it from 3.3 on.
    requester: Option<String>,
    renewers: Vec<String>,
    issue_time_ms: i64,
    expiry_time_ms: i64,
    max_time_ms: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    hmac: Option<String>,
}

fn requester(kind: &str, name: &str) -> Option<String> {
    (!kind.is_empty()).then(|| format!("{kind}:{name}"))
}

/// Runs a `token` command.
pub fn run(args: TokenArgs) -> ExitCode {
    runtime::run(execute(args))
}

async fn execute(args: TokenArgs) -> Result<(), CliError> {
    let (client, mut report) = (args.connect.client().await?, Report::new(args.output));
    let result = match args.command {
        TokenCommand::List { owner, show_hmac } => return list(&client, &owner, show_hmac, args.output).await,
        TokenCommand::Create(args) => create(&client, &args, &mut report).await,
        TokenCommand::Renew { id, period } => renew(&client, &id, period, &mut report).await,
        TokenCommand::Expire { id, after, confirmation } => {
            expire(&client, &id, after, confirmation, &mut report).await
        }
    };
    report.end(result)
}

/// The responses have no error messages, so this adds them.
fn check(what: &str, code: i16) -> Result<(), ClientError> {
    let message = ResponseError::try_from_code(code).and_then(|error| match error {
        ResponseError::DelegationTokenAuthDisabled => Some("set the same delegation.token.secret.key on all nodes"),
        ResponseError::DelegationTokenRequestNotAllowed => {
            Some("pass --command-config with SASL credentials other than a token, or with a client certificate")
        }
        ResponseError::DelegationTokenAuthorizationFailed => Some("--owner needs a CreateTokens ACL on that user"),
        ResponseError::DelegationTokenOwnerMismatch => Some("only its owner and its renewers may change it"),
        ResponseError::DelegationTokenExpired => Some("create a new token"),
        ResponseError::InvalidPrincipalType => Some("the owner and the renewers must be users, such as User:alice"),
        _ => None,
    });
    ClientError::check(what, code, message)
}

async fn create(client: &Client, args: &CreateArgs, report: &mut Report) -> Result<(), CliError> {
    let token = match &args.hmac_file {
        Some(path) => issue_to_file(client, args, path).await?,
        None => issue(client, args).await?,
    };
    report.done(format!("created token {} for {}", token.id, token.owner), &token)?;
    let [expiry, max] = [token.expiry_time_ms, token.max_time_ms].map(human::time_text);
    report.say(format!("expires at {expiry}, renewable until {max}"))?;
    token.hmac.map_or(Ok(()), |hmac| report.say(format!("HMAC: {hmac}")))
}

/// Creates the file first, so that a wrong path leaves no token behind.
async fn issue_to_file(client: &Client, args: &CreateArgs, path: &Path) -> Result<Token, CliError> {
    let file = File::options().write(true).create_new(true).mode(0o600).open(path);
    let mut file = file.map_err(CliError::io(format!("cannot create {}", path.display())))?;
    let written = issue(client, args).await.and_then(|mut token| {
        let what = format!("created token {}, but cannot write its HMAC to {}", token.id, path.display());
        writeln!(file, "{}", token.hmac.take().unwrap_or_default()).map_err(CliError::io(what))?;
        Ok(token)
    });
    if written.is_err()
        && let Err(error) = fs::remove_file(path)
    {
        output::complain(&format!("cannot remove {}: {error}", path.display()));
    }
    written
}

async fn issue(client: &Client, args: &CreateArgs) -> Result<Token, CliError> {
    let renewer = |it: &Principal| {
        CreatableRenewers::default().with_principal_type(text(&it.kind)).with_principal_name(text(&it.name))
    };
    let mut request = CreateDelegationTokenRequest::default()
        .with_renewers(args.renewer.iter().map(renewer).collect())
        .with_max_lifetime_ms(args.max_lifetime.unwrap_or(BROKER_DEFAULT));
    if let Some(owner) = &args.owner {
        request.owner_principal_type = Some(text(&owner.kind));
        request.owner_principal_name = Some(text(&owner.name));
    }
    // Sent once: a retry could create a second token.
    let created = client.controller().await?.send(&request).await?;
    check("cannot create a token", created.error_code)?;
    Ok(Token {
        id: created.token_id.to_string(),
        owner: format!("{}:{}", created.principal_type, created.principal_name),
        requester: requester(&created.token_requester_principal_type, &created.token_requester_principal_name),
        renewers: args.renewer.iter().map(Principal::to_string).collect(),
        issue_time_ms: created.issue_timestamp_ms,
        expiry_time_ms: created.expiry_timestamp_ms,
        max_time_ms: created.max_timestamp_ms,
        hmac: Some(BASE64_STANDARD.encode(&created.hmac)),
    })
}

async fn describe(client: &Client) -> Result<Vec<DescribedDelegationToken>, ClientError> {
    let response = client.ask(&DescribeDelegationTokenRequest::default().with_owners(None)).await?;
    check("tokens", response.error_code)?;
    Ok(response.tokens)
}

async fn list(client: &Client, owners: &[Principal], show_hmac: bool, output: OutputArgs) -> Result<(), CliError> {
    let token = |token: DescribedDelegationToken| Token {
        id: token.token_id.to_string(),
        owner: format!("{}:{}", token.principal_type, token.principal_name),
        requester: requester(&token.token_requester_principal_type, &token.token_requester_principal_name),
        renewers: token.renewers.iter().map(|it| format!("{}:{}", it.principal_type, it.principal_name)).collect(),
        issue_time_ms: token.issue_timestamp,
        expiry_time_ms: token.expiry_timestamp,
        max_time_ms: token.max_timestamp,
        hmac: show_hmac.then(|| BASE64_STANDARD.encode(&token.hmac)),
    };
    let mut tokens: Vec<Token> = describe(client).await?.into_iter().map(token).collect();
    // The request's own filter also matches requesters and renewers.
    tokens.retain(|token| owners.is_empty() || owners.iter().any(|owner| owner.to_string() == token.owner));
    tokens.sort_by_key(|token| token.issue_time_ms);
    if output.is_json() {
        return output::json(&tokens);
    }
    let mut headings = vec!["ID", "OWNER", "RENEWERS", "EXPIRES", "RENEWABLE-UNTIL"];
    headings.extend(show_hmac.then_some("HMAC"));
    let row = |token: Token| {
        let [expiry, max] = [token.expiry_time_ms, token.max_time_ms].map(human::time_text);
        [token.id, token.owner, token.renewers.join(","), expiry, max].into_iter().chain(token.hmac).collect()
    };
    output::table(&headings, &tokens.into_iter().map(row).collect::<Vec<_>>())
}

async fn find(client: &Client, id: &str) -> Result<DescribedDelegationToken, CliError> {
    for delay in LOOKUP_DELAYS_MS {
        tokio::time::sleep(Duration::from_millis(delay)).await;
        for token in describe(client).await? {
            if token.token_id.as_str() == id {
                return Ok(token);
            }
            // Kafka's tool takes the HMAC. The error below would print it.
            if BASE64_STANDARD.encode(&token.hmac) == id {
                return Err(CliError::Usage(format!("pass the token's id, {}, instead of its HMAC", token.token_id)));
            }
        }
    }
    // Anything longer than a UUID may be the HMAC of a token that is not listed.
    let id = if id.len() > 36 { "with that id" } else { id };
    Err(CliError::Failed(format!("token {id} does not exist, or you may not describe it; see `jackdaw token list`")))
}

async fn renew(client: &Client, id: &str, period: Option<i64>, report: &mut Report) -> Result<(), CliError> {
    let token = find(client, id).await?;
    let request = RenewDelegationTokenRequest::default()
        .with_hmac(token.hmac)
        .with_renew_period_ms(period.unwrap_or(BROKER_DEFAULT));
    let response = client.controller().await?.send(&request).await?;
    check(&format!("token {id}"), response.error_code)?;
    let expiry = response.expiry_timestamp_ms;
    let limit = if expiry >= token.max_timestamp { ", the end of its maximum lifetime" } else { "" };
    let line = format!("renewed token {id} until {}{limit}", human::time_text(expiry));
    report.done(line, json!({"id": id, "expiry_time_ms": expiry, "result": "renewed"}))
}

async fn expire(
    client: &Client,
    id: &str,
    after: Option<i64>,
    confirmation: Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    let token = find(client, id).await?;
    let mut expiry = human::now_ms().saturating_add(after.unwrap_or(0));
    // The broker would extend the token.
    if after.is_some() && expiry > token.expiry_timestamp {
        let current = human::time_text(token.expiry_timestamp);
        return Err(CliError::Failed(format!("token {id} already expires at {current}: pass a shorter --after")));
    }
    let what = format!("token {id} of {}:{}", token.principal_type, token.principal_name);
    if !confirmation.dry_run {
        confirmation.require(&format!("Expire {what}?"))?;
        let request = ExpireDelegationTokenRequest::default()
            .with_hmac(token.hmac)
            .with_expiry_time_period_ms(after.unwrap_or(IMMEDIATELY));
        let response = client.controller().await?.send(&request).await?;
        check(&what, response.error_code)?;
        expiry = response.expiry_timestamp_ms;
    }
    let result = match after {
        _ if confirmation.dry_run => "would expire",
        Some(_) => "will expire",
        None => "expired",
    };
    let time = after.map(|_| format!(" at {}", human::time_text(expiry))).unwrap_or_default();
    report.done(format!("{result} {what}{time}"), json!({"id": id, "expiry_time_ms": expiry, "result": result}))
}
