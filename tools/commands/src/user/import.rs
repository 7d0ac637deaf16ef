//! `jackdaw user import`: adds the SCRAM credentials of another cluster, which has keys instead of passwords.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use jackdaw_client::{Client, pattern, text};
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::AlterUserScramCredentialsRequest;
use jackdaw_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use jackdaw_security::sasl::scram::Credential;
use jackdaw_terminal::output::{self, CliError, Confirmation};
use jackdaw_terminal::report::Report;
use serde_json::json;

use super::{Mechanism, credentials, send};

/// By user and the number of the mechanism.
type Credentials = BTreeMap<(String, i8), Credential>;
/// Reads the credentials in a directory of Apache Kafka, which needs the code of the log tools.
pub type ReadCredentials = fn(&Path) -> Result<Credentials, String>;

pub(super) async fn run(
    client: &Client,
    mut found: Credentials,
    patterns: &[String],
    confirmation: Confirmation,
    report: &mut Report,
) -> Result<(), CliError> {
    if let Some(text) = patterns.iter().find(|text| !found.keys().any(|(user, _)| pattern::matches(text, user))) {
        return Err(CliError::Failed(format!("Kafka has no SCRAM user {}", output::visible(text))));
    }
    found.retain(|(user, _), _| patterns.is_empty() || patterns.iter().any(|text| pattern::matches(text, user)));
    if found.is_empty() {
        return report.say("Kafka has no SCRAM user");
    }
    let existing = BTreeSet::from_iter(credentials(client, None).await?.into_iter().map(|it| it.user));
    let new = Vec::from_iter(found.iter().filter(|((user, _), _)| !existing.contains(user)));
    if !new.is_empty() && !confirmation.dry_run {
        let users = BTreeSet::from_iter(new.iter().map(|((user, _), _)| user.as_str()));
        confirmation.require(&output::visible(&format!("Import {}?", pattern::some(&Vec::from_iter(users)))))?;
    }
    let controller = client.controller().await?;
    for ((user, code), credential) in &found {
        let mechanism = Mechanism::of_code(*code).map_or("unknown", Mechanism::name);
        let (result, reason) = if existing.contains(user) {
            ("skipped", " (the user exists here)")
        } else if confirmation.dry_run {
            ("would import", "")
        } else if let Err(error) = send(&controller, user, &request(user, *code, credential)).await {
            report.failed(&error);
            continue;
        } else {
            ("imported", "")
        };
        let line = format!("{result} user {}: {mechanism}{reason}", output::visible(user));
        report.done(line, json!({"user": user, "mechanism": mechanism, "result": result}))?;
    }
    if new.len() == found.len() { Ok(()) } else { Err(CliError::Incomplete) }
}

/// A broker that does not know the extension rejects the 0 iterations, and so does not take the keys for a password.
fn request(user: &str, mechanism: i8, credential: &Credential) -> AlterUserScramCredentialsRequest {
    let upsertion = ScramCredentialUpsertion::default()
        .with_name(text(user))
        .with_mechanism(mechanism)
        .with_salt(credential.salt.clone().into())
        .with_salted_password([&credential.stored_key[..], &credential.server_key].concat().into())
        .with_field(fields::IMPORTED_ITERATIONS, credential.iterations);
    AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion])
}
