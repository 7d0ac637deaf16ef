//! Signing in with the token or with Kafka credentials, and signing out.

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::extract::{Form, Query, State};
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use jackdaw_client::ClientError;
use serde::Deserialize;

use crate::access::{AUTOMATIC, Access, is_same_secret};
use crate::gate::Gate;
use crate::show::Text;
use crate::viewer::Viewer;
use crate::visit::{Outcome, html};

/// How long a failed attempt keeps its permit, which limits the rate of guesses.
const FAILURE_DELAY: Duration = Duration::from_secs(1);
const PLAIN_NOT_TRIED: &str = "The cluster rejected this user name or password with SCRAM. For a PLAIN user, select \
                               PLAIN, which sends the password unencrypted.";
const NO_SASL: &str = "The cluster's listener does not use SASL, so it accepts no password. Start the console with the \
                       address of a SASL listener, or without --kafka-auth.";

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Target {
    next: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Attempt {
    token: String,
    user: String,
    password: String,
    mechanism: String,
}

#[derive(Template)]
#[template(path = "sign_in.html")]
struct SignIn<'a> {
    next: &'a str,
    user: &'a str,
    /// Each with whether it is selected. Empty for a token.
    mechanisms: Vec<(&'static str, bool)>,
    error: Option<&'static str>,
}

impl Target {
    /// The page to open after signing in, which must be one of this console.
    fn path(&self) -> &str {
        let is_plain = self.next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
        if is_plain && self.next.starts_with('/') && !self.next.starts_with("//") { &self.next } else { "/" }
    }
}

pub(super) async fn form(State(gate): State<Arc<Gate>>, Query(target): Query<Target>) -> Outcome {
    match gate.requires_sign_in() {
        true => render(&gate, &target, &Attempt::default(), None),
        false => Ok(Redirect::to(target.path()).into_response()),
    }
}

pub(super) async fn submit(
    State(gate): State<Arc<Gate>>,
    Query(target): Query<Target>,
    headers: HeaderMap,
    Form(attempt): Form<Attempt>,
) -> Response {
    let permit = Arc::clone(&gate.sign_ins).acquire_owned().await;
    // A task of its own, so that closing the connection does not release the permit early.
    let checking = tokio::spawn(async move {
        let result = authenticate(&gate, &attempt).await;
        if result.is_err() {
            tokio::time::sleep(FAILURE_DELAY).await;
        }
        drop(permit);
        match result {
            Ok(viewer) => {
                ([(SET_COOKIE, gate.open_session(viewer, &headers))], Redirect::to(target.path())).into_response()
            }
            Err((status, error)) => (status, render(&gate, &target, &attempt, Some(error))).into_response(),
        }
    });
    checking.await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

pub(super) async fn sign_out(State(gate): State<Arc<Gate>>, headers: HeaderMap) -> Response {
    ([(SET_COOKIE, gate.close_session(&headers))], Redirect::to("/sign-in")).into_response()
}

/// The errors reveal nothing about the cluster, because the caller is not authenticated. The log has the details.
async fn authenticate(gate: &Gate, attempt: &Attempt) -> Result<Arc<Viewer>, (StatusCode, &'static str)> {
    match &gate.access {
        Access::Open(_) => Err((StatusCode::BAD_REQUEST, "This console needs no sign-in.")),
        Access::Token(token, _) => {
            let viewer = gate.shared.clone().filter(|_| is_same_secret(token.reveal(), attempt.token.trim()));
            viewer.ok_or((StatusCode::FORBIDDEN, "The token is not correct."))
        }
        Access::Kafka(kafka) => {
            let mut errors = Vec::new();
            let is_rejection = |error: &ClientError| matches!(error, ClientError::NoEntry { .. });
            for login in kafka.logins(&attempt.mechanism, &attempt.user, &attempt.password) {
                let viewer = Viewer::new(&gate.bootstrap, &gate.reloader, Some(login));
                let connect = async {
                    viewer.client().await?;
                    // The first check records the credential that later ones must find.
                    viewer.is_authenticated(Duration::ZERO).await
                };
                let Err(error) = connect.await else { return Ok(viewer) };
                errors.push(error);
                if !errors.iter().all(is_rejection) {
                    break;
                }
            }
            for error in &errors {
                let reason: String = error.to_string().shown().chars().take(400).collect();
                tracing::info!("console: a sign-in failed: {reason}");
            }
            Err(if errors.iter().any(ClientError::is_sasl_disabled) {
                (StatusCode::BAD_GATEWAY, NO_SASL)
            } else if !errors.iter().all(is_rejection) {
                (StatusCode::BAD_GATEWAY, "Cannot connect to the cluster. The console's log has the reason.")
            } else if kafka.skips_plain && attempt.mechanism == AUTOMATIC {
                (StatusCode::FORBIDDEN, PLAIN_NOT_TRIED)
            } else {
                (StatusCode::FORBIDDEN, "The cluster rejected this user name, password or mechanism.")
            })
        }
    }
}

fn render(gate: &Gate, target: &Target, attempt: &Attempt, error: Option<&'static str>) -> Outcome {
    let mut choices = match &gate.access {
        Access::Kafka(kafka) => kafka.mechanisms.iter().map(|it| it.name()).collect(),
        _ => Vec::new(),
    };
    if choices.len() > 1 {
        choices.insert(0, AUTOMATIC);
    }
    let mechanisms = choices.into_iter().map(|name| (name, name == attempt.mechanism)).collect();
    html(&SignIn { next: target.path(), user: &attempt.user, mechanisms, error })
}
