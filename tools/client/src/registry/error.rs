//! Why a call to a Schema Registry failed. No message contains credentials.

use std::time::Duration;

/// A subject, version, schema or setting is missing or soft-deleted. A bare 404 comes from a wrong URL instead.
const NOT_FOUND: [u32; 7] = [40401, 40402, 40403, 40404, 40406, 40408, 40409];

#[derive(Debug, Clone, thiserror::Error)]
pub enum RegistryError {
    /// `reasons` has the last failure of each URL.
    #[error("the Schema Registry was unavailable for {} s: {reasons}", .timeout.as_secs())]
    Unavailable { timeout: Duration, reasons: String },
    /// A failure of TLS or of the credentials, which a retry would repeat.
    #[error("cannot connect to the Schema Registry: {0}")]
    Connect(String),
    /// `code` is the `error_code`, or else the HTTP status.
    #[error("Schema Registry error {code}: {message}{}", hint(*.status))]
    Rejected { status: u16, code: u32, message: String },
    #[error("the Schema Registry sent a malformed response: {0}; check its URL")]
    Malformed(String),
    /// The registry has a schema that this client cannot use.
    #[error("{0}")]
    Schema(String),
}

impl RegistryError {
    pub fn is_not_found(&self) -> bool {
        matches!(self, RegistryError::Rejected { code, .. } if NOT_FOUND.contains(code))
    }

    /// Whether the principal lacks a permission.
    pub fn is_denied(&self) -> bool {
        matches!(self, RegistryError::Rejected { status: 403, .. })
    }
}

fn hint(status: u16) -> &'static str {
    match status {
        401 => {
            " (the client properties need a valid basic.auth.user.info or bearer.auth.token, or \
             basic.auth.credentials.source=SASL_INHERIT)"
        }
        _ => "",
    }
}
