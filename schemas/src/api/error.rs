//! The errors of the HTTP API. Clients switch on their codes.

use serde_json::json;

use crate::error::Error;

/// The first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    BadRequest = 400,
    NoRoute = 404,
    MethodNotAllowed = 405,
    RequestTimeout = 408,
    Incompatible = 409,
    UnsupportedMediaType = 415,
    Unauthenticated = 40101,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoOwnConfig = 40408,
    NoOwnMode = 40409,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    IdMismatch = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
    ContextNotEmpty = 42211,
    Store = 50001,
    Timeout = 50002,
}

impl Code {
    pub fn because(self, message: impl Into<String>) -> ApiError {
        ApiError { code: self, message: message.into() }
    }

    pub fn status(self) -> u16 {
        let code = self as u16;
        if code < 1000 { code } else { code / 100 }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    pub code: Code,
    pub message: String,
}

impl ApiError {
    pub fn body(&self) -> String {
        json!({ "error_code": self.code as u16, "message": self.message }).to_string()
    }
}

impl From<Error> for ApiError {
    fn from(error: Error) -> ApiError {
        Code::InvalidSchema.because(format!("Invalid schema: {error}"))
    }
}
