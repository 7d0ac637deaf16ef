//! Verifies an HTTP `Authorization` header with the SASL mechanisms of a listener.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jackdaw_broker_core::metadata::access::Access;
use jackdaw_security::Principal;
use jackdaw_security::sasl::scram::Credential;
use jackdaw_security::sasl::{Mechanism, plain};
use subtle::ConstantTimeEq;

use super::{Authentication, EnabledMechanism};
use crate::authorizer::shown;

impl Authentication {
    /// The principal with the expiry time of its token, or a reason for the log. Takes milliseconds of CPU time.
    pub(crate) fn verify_http(
        &self,
        listener: &str,
        access: &Access,
        header: &str,
    ) -> Result<(Principal, Option<i64>), String> {
        let mut mechanisms = self.listeners.get(listener).into_iter().flat_map(|it| &it.mechanisms);
        let (scheme, value) = header.split_once(' ').unwrap_or_default();
        if scheme.eq_ignore_ascii_case("Bearer") {
            let found = mechanisms.find_map(|it| Some((it, it.accepted.tokens.as_ref()?)));
            let (mechanism, rules) = found.ok_or_else(|| format!("listener {listener} lacks OAUTHBEARER"))?;
            let token = mechanism.check_token(rules, value.trim(), self.clock.now_ms());
            let token = token.map_err(|error| format!("invalid token: {error}"))?;
            return Ok((Principal::user(token.name), Some(token.until_ms)));
        }
        let decoded = STANDARD.decode(value.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("Basic"));
        let decoded = decoded.and_then(|it| String::from_utf8(it).ok()).unwrap_or_default();
        let (user, password) = decoded.split_once(':').ok_or("the credentials are neither Basic nor Bearer")?;
        if mechanisms.any(|it| self.is_password(it, access, user, password)) {
            return Ok((Principal::user(user), None));
        }
        Err(format!("listener {listener} has no PLAIN or SCRAM user \"{}\" with this password", shown(user)))
    }

    fn is_password(&self, enabled: &EnabledMechanism, access: &Access, user: &str, password: &str) -> bool {
        let mechanism = enabled.accepted.mechanism;
        let Some(hash) = mechanism.hash() else {
            let message = plain::message(user, &password.to_owned().into());
            return mechanism == Mechanism::Plain && enabled.passwords.check(&message).is_ok();
        };
        // An unknown user gets a made-up credential, so it takes the same time.
        let (known, _) = self.of_user(access, self.metadata_state(), mechanism, hash, user);
        let given = Credential::of_password(hash, password.as_bytes(), known.salt, known.iterations);
        given.stored_key.ct_eq(&known.stored_key).into()
    }
}
