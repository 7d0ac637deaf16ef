//! Checks whether the cluster still accepts a client's password. Open connections do not show that: they outlive a change.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::client::{Credentials, Next};

use crate::connection::Connection;
use crate::error::{ClientError, code_name};
use crate::{Client, ClientSecurity, QUICK, first_to_answer, text};

/// Repeated checks of one password. They re-authenticate on one connection where the broker allows that, because each new
/// connection is a line in the audit log.
#[derive(Default)]
pub struct PasswordCheck {
    connection: Option<Connection>,
}

impl PasswordCheck {
    /// Authenticates as `client` does. Returns the salt of a SCRAM credential, which changes whenever the password is set.
    ///
    /// # Errors
    /// [`ClientError::NoEntry`] if the cluster rejects the password. After any other error, that is unknown.
    pub async fn run(&mut self, client: &Client) -> Result<Option<String>, ClientError> {
        let Some(Login::With(credentials)) = &client.security.login else { return Ok(None) };
        if let Some(connection) = self.connection.take()
            && let Ok(Ok(salt)) = tokio::time::timeout(QUICK, authenticate(&connection, credentials)).await
        {
            self.connection = Some(connection);
            return Ok(salt);
        }
        let addresses = client.known(&*client.state.lock().await);
        let without_sasl = Arc::new(ClientSecurity { tls: client.security.tls.clone(), login: None });
        let connection = first_to_answer(addresses, &client.client_id, &without_sasl).await?;
        let salt = authenticate(&connection, credentials).await?;
        self.connection = Some(connection);
        Ok(salt)
    }
}

async fn authenticate(connection: &Connection, credentials: &Credentials) -> Result<Option<String>, ClientError> {
    let rejected = |reason| ClientError::NoEntry { address: connection.address().to_owned(), reason };
    let handshake = SaslHandshakeRequest::default().with_mechanism(text(credentials.mechanism().name()));
    let error_code = connection.send(&handshake).await?.error_code;
    if error_code != 0 {
        return Err(rejected(code_name(error_code)));
    }
    let ((mut exchange, mut message), mut salt) = (credentials.begin(), None);
    loop {
        let response =
            connection.send(&SaslAuthenticateRequest::default().with_auth_bytes(Bytes::from(message))).await?;
        if response.error_code != 0 {
            return Err(rejected(code_name(response.error_code)));
        }
        salt = salt.or_else(|| salt_in(&response.auth_bytes));
        // The broker chooses SCRAM's iterations, which can take a second.
        let step = tokio::task::spawn_blocking(move || exchange.take(&response.auth_bytes).map(|it| (exchange, it)));
        match step.await.unwrap_or_else(|error| Err(error.to_string())).map_err(rejected)? {
            (_, Next::Done) => return Ok(salt),
            (continued, Next::Send(next)) => (exchange, message) = (continued, next),
        }
    }
}

/// The attribute `s` of SCRAM's challenge (RFC 5802).
fn salt_in(challenge: &[u8]) -> Option<String> {
    std::str::from_utf8(challenge).ok()?.split(',').find_map(|it| it.strip_prefix("s=")).map(str::to_owned)
}
