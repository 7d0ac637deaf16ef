//! Lists, adds and deletes SCRAM users, and changes their passwords.

use axum::Extension;
use axum::extract::Query;
use jackdaw_commands::user::{self, Listed, Mechanism};
use jackdaw_protocol::messages::{AlterUserScramCredentialsRequest, ResponseError};
use jackdaw_security::sasl::scram::{MAX_ITERATIONS, MIN_ITERATIONS};

use super::change::{Applied, Change, Effect, Field, failed_after, invalid};
use super::listing::Listing;
use super::security::{self, Tab};
use super::table::Row;
use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

const BACK: (&str, &str) = ("Users", "/security/users");
const BOTH: &str = "Both";
const TAB: Tab = Tab {
    noun: "SCRAM users",
    headings: &["User", "Mechanisms"],
    add_label: "Add user",
    add_link: "/security/users/set",
};

pub(super) async fn list(Extension(visit): Extension<Visit>, Query(listing): Query<Listing>) -> Outcome {
    let client = visit.viewer.client().await?;
    let found = user::credentials(&client, None).await;
    let row = |credentials: &&[Listed]| {
        let name = &credentials[0].user;
        let link = |action: &str| format!("/security/users/{action}?name={}", name.url());
        let mechanisms = Vec::from_iter(credentials.iter().map(|it| it.mechanism.as_str())).join(", ");
        let actions = vec![("Change password", link("set")), ("Delete", link("delete"))];
        Row { cells: vec![name.clone(), mechanisms], actions }
    };
    let users = found.as_ref().map(|all| all.chunk_by(|left, right| left.user == right.user).collect());
    security::page(&visit, &listing, &TAB, users.map_err(Clone::clone), &row)
}

pub(super) async fn set(change: &mut Change) -> Applied {
    let fields = vec![
        Field::text("name", "Name", "You enter the password after the preview."),
        Field::choice("mechanism", "Mechanism", vec![BOTH, Mechanism::Sha256.name(), Mechanism::Sha512.name()]),
    ];
    change.form("Save user", BACK, fields)?;
    let name = change.value("name").to_owned();
    if name.is_empty() {
        return Err(invalid("Enter the name of the user."));
    }
    user::check_name(&name).map_err(|error| invalid(error.to_string()))?;
    let client = change.client_with_controller().await?;
    let existing = match user::credentials(&client, Some(&name)).await {
        Err(error) if error.code() == Some(ResponseError::ResourceNotFound) => Vec::new(),
        result => result?,
    };
    let mut effect = Effect {
        summary: "The cluster receives only a salted hash of the password.".to_owned(),
        headings: &["User", "Mechanism", "Iterations", "Credential"],
        warnings: own_user_warning(change, &name),
        needs_password: true,
        ..Effect::default()
    };
    let mut selected = Vec::new();
    for mechanism in Mechanism::ALL {
        let (label, old) = (mechanism.name(), existing.iter().find(|it| it.mechanism == mechanism.name()));
        let is_selected = [BOTH, label].contains(&change.value("mechanism"));
        if old.is_some() {
            let consequence = if is_selected { "no longer" } else { "still" };
            effect.warnings.push(format!("The current password will {consequence} work with {label}."));
        }
        if is_selected {
            let iterations = old.map_or(MIN_ITERATIONS, |it| it.iterations.clamp(MIN_ITERATIONS, MAX_ITERATIONS));
            let result = if old.is_some() { "Replaced" } else { "New" };
            effect.rows.push(Row::new(&[&name, label, &iterations.grouped(), result]));
            selected.push((mechanism, iterations));
        }
    }
    if !existing.is_empty() {
        effect.summary += " Console sessions with a replaced password end. Other connections stay open.";
    }
    if selected.is_empty() {
        return Err(invalid("Select a mechanism."));
    }
    change.confirm(effect)?;
    let (controller, mut applied) = (client.controller().await?, String::new());
    for (mechanism, iterations) in selected {
        let credential = user::credential(&name, mechanism, change.password(), iterations);
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]);
        user::send(&controller, &name, &request).await.map_err(|error| failed_after(&applied, error))?;
        applied = format!("The {} credential was saved.", mechanism.name());
    }
    Ok(format!("Saved user {}.", name.shown()))
}

pub(super) async fn delete(change: &mut Change) -> Applied {
    change.form("Delete user", BACK, Vec::new())?;
    let (name, client) = (change.parameter("name").to_owned(), change.client_with_controller().await?);
    let existing = user::credentials(&client, Some(&name)).await?;
    let mut mechanisms = Mechanism::ALL.to_vec();
    mechanisms.retain(|mechanism| existing.iter().any(|it| it.mechanism == mechanism.name()));
    let effect = Effect {
        summary:
            "The user will no longer be able to authenticate with SCRAM, and its console sessions end. Jackdaw also \
                  closes its connections and deletes its delegation tokens. Its ACLs and quotas remain."
                .to_owned(),
        headings: &["User", "Mechanism"],
        rows: mechanisms.iter().map(|mechanism| Row::new(&[&name, mechanism.name()])).collect(),
        warnings: own_user_warning(change, &name),
        name_to_confirm: Some(name.clone()),
        ..Effect::default()
    };
    change.confirm(effect)?;
    let (controller, mut applied) = (client.controller().await?, String::new());
    for mechanism in user::removal_order(&client, &name, mechanisms) {
        let request = user::deletion_request(&name, mechanism);
        user::send(&controller, &name, &request).await.map_err(|error| failed_after(&applied, error))?;
        applied = format!("The {} credential was deleted.", mechanism.name());
    }
    Ok(format!("Deleted user {}.", name.shown()))
}

fn own_user_warning(change: &Change, name: &str) -> Vec<String> {
    let warning = "The console is connected as this user, and may lose its access to the cluster.";
    Vec::from_iter((change.user() == Some(name)).then(|| warning.to_owned()))
}
