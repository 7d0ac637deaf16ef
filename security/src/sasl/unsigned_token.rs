//! The unsigned tokens that a client creates for itself from the `unsecuredLogin*` options of `OAuthBearerLoginModule`. They
//! prove nothing, and only a listener without signing keys accepts them.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use serde_json::{Map, Number, Value};

use super::Secret;
use super::jaas::Entry;
use crate::text;

const PREFIX: &str = "unsecuredLogin";
/// The prefix of the options that are sent as SASL extensions.
pub(super) const EXTENSION_PREFIX: &str = "unsecuredLoginExtension_";
const DEFAULT_LIFETIME_SECONDS: u32 = 3600;

/// The contents of a client's tokens, without their times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsignedToken {
    claims: Map<String, Value>,
    lifetime_seconds: u32,
}

impl UnsignedToken {
    /// Whether the module has options for such tokens.
    pub fn is_configured(module: &Entry) -> bool {
        module.options.keys().any(|option| option.starts_with(PREFIX))
    }

    /// The error names the option that is invalid or missing.
    pub(super) fn new(module: &Entry) -> Result<UnsignedToken, String> {
        let mut token = UnsignedToken { claims: Map::new(), lifetime_seconds: DEFAULT_LIFETIME_SECONDS };
        for (option, value) in &module.options {
            let Some(name) = option.strip_prefix(PREFIX) else { continue };
            token.set(name, value.reveal()).map_err(|reason| {
                format!("the option {} of OAuthBearerLoginModule is invalid: {reason}", text::escape(option))
            })?;
        }
        let claim = module.option("unsecuredLoginPrincipalClaimName").map(str::trim).filter(|name| !name.is_empty());
        let claim = claim.unwrap_or("sub");
        if token.claims.get(claim).and_then(Value::as_str).is_none_or(|name| name.trim().is_empty()) {
            return Err(format!(
                "an unsigned token needs a principal: add {PREFIX}StringClaim_{}=\"NAME\" to OAuthBearerLoginModule",
                text::escape(claim)
            ));
        }
        Ok(token)
    }

    fn set(&mut self, option: &str, value: &str) -> Result<(), &'static str> {
        if option == "LifetimeSeconds" {
            let seconds = value.trim().parse().ok().filter(|seconds| *seconds > 0);
            self.lifetime_seconds = seconds.ok_or("it must be a positive number of seconds")?;
            return Ok(());
        }
        let (name, claim) = match option.split_once('_') {
            Some(("StringClaim", name)) => (name, Value::from(value)),
            Some(("NumberClaim", name)) => {
                let number = value.trim().parse().ok().and_then(Number::from_f64);
                (name, Value::Number(number.ok_or("it must be a number")?))
            }
            Some(("ListClaim", name)) => (name, list(value)),
            _ => return Ok(()),
        };
        if matches!(name, "iat" | "exp") {
            return Err("the claims iat and exp follow from unsecuredLoginLifetimeSeconds");
        }
        self.claims.insert(name.to_owned(), claim);
        Ok(())
    }

    /// The token that is issued at this time.
    pub fn issue(&self, now_ms: i64) -> Secret {
        let (mut claims, issued) = (self.claims.clone(), now_ms / 1000);
        claims.insert("iat".to_owned(), issued.into());
        claims.insert("exp".to_owned(), (issued + i64::from(self.lifetime_seconds)).into());
        let [header, claims] =
            [r#"{"alg":"none"}"#, &Value::Object(claims).to_string()].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part));
        format!("{header}.{claims}.").into()
    }
}

/// The first character is the delimiter, as in `|read|write`.
fn list(value: &str) -> Value {
    let mut characters = value.chars();
    match (characters.next(), characters.as_str()) {
        (Some(delimiter), items) if !items.is_empty() => items.split(delimiter).collect(),
        _ => Value::Array(Vec::new()),
    }
}

#[cfg(test)]
mod tests;
