//! The login of one connection: which mechanism it asked for, how far it has got, and for how long it holds.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use jackdaw_broker_core::config::sasl::TokenRules;
use jackdaw_broker_core::limits;
use jackdaw_kerberos::server as kerberos;
use jackdaw_security::Principal;
use jackdaw_security::sasl::jwt::{self, Invalid};
use jackdaw_security::sasl::scram::server::{Challenged, Hello};
use jackdaw_security::sasl::scram::{Hash, fresh_nonce};
use jackdaw_security::sasl::{Mechanism, Refusal, oauth};
use jackdaw_security::text::escape;
use parking_lot::Mutex;

use super::confirm::NO_METADATA;
use super::own_credential::{INVALID_CREDENTIALS, NOT_CAUGHT_UP};
use super::scram_credentials::Claim;
use super::scram_sessions::ScramSession;
use super::{Authentication, EnabledMechanism, ListenerAuth, MetadataState};
use crate::authorizer::shown;

/// A re-authentication that follows another one sooner is rejected: it could only keep the broker busy.
const MIN_PAUSE_MS: u64 = 1000;
/// The first byte of a GSS-API exchange (RFC 2743, 3.1). No API key begins with it.
const GSS_TAG: u8 = 0x60;
/// The characters of a Kerberos error that are logged. It may repeat names from an unverified ticket.
const KERBEROS_ERROR_CHARACTERS: usize = 500;

/// Who a connection belongs to, and how that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authenticated {
    /// Who it is.
    pub principal: Principal,
    /// By a delegation token: such a connection may ask for no other token.
    pub by_token: bool,
}

/// Why a connection is closed that has not logged in, or not again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind}: {why}")]
pub(crate) struct Barred {
    /// Failures of one kind are told once for each peer.
    pub kind: &'static str,
    /// What the log says.
    pub why: String,
}

/// Why a handshake does not begin a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotBegun {
    /// The listener does not accept this mechanism.
    Mechanism,
    /// It is not the time for one.
    State,
}

/// Why a token does not go on with a login, as the client is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotTaken {
    /// It is not the time for one.
    State(&'static str),
    /// The client is not who it says, or its token is malformed.
    Refused(String),
}

/// What a client's token comes to.
#[derive(Debug, PartialEq, Eq)]
pub struct Answer {
    pub token: Vec<u8>,
    /// 0 while the login goes on, and where it holds as long as the connection.
    pub session_ms: i64,
}

/// The login of one connection, on a listener that speaks SASL.
pub struct Login {
    listener: Arc<ListenerAuth>,
    /// The id of the connection.
    connection: u64,
    /// Until when requests are taken, by the coarse clock: 0 before the login.
    open_until_ms: AtomicU64,
    /// The latest authentication used a delegation token.
    by_token: AtomicBool,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    state: State,
    /// Tokens come without a request around them.
    is_raw: bool,
    /// The mechanism of the first authentication, and the earliest time of the next one.
    before: Option<(&'static str, u64)>,
    /// The name that the client gave, escaped for the log.
    user: Option<String>,
    barred: Option<Barred>,
    /// The session of the latest successful authentication, if that used SCRAM. It lasts during a re-authentication.
    scram_session: Option<ScramSession>,
    /// See [`Login::mark_as_node`].
    is_of_node: bool,
}

#[derive(Default)]
enum State {
    /// No login is going on.
    #[default]
    Idle,
    /// The mechanism is agreed on.
    Begun(usize),
    /// GSSAPI is agreed on. The next token has the ticket, and goes to [`Login::verify_ticket`] first.
    AwaitsTicket,
    /// The result of that verification.
    Verified(Result<kerberos::Step, String>),
    /// The ticket is valid, and the security layer is being negotiated.
    Negotiating(kerberos::Exchange),
    /// The client has to prove what it claims, for either credential.
    Challenged(Box<(Challenged, Option<Challenged>)>, Claim, ScramSession),
    /// The client has received the reason for rejecting its bearer token, and must acknowledge it.
    Rejecting(Refusal),
    /// Another mechanism than before: the next token is refused.
    OtherMechanism(String),
}

/// The result of one token of the client, with the token to respond with.
enum Step {
    Continue(State, Vec<u8>),
    Done(Claim, Vec<u8>),
}

impl Login {
    pub(super) fn new(listener: Arc<ListenerAuth>, connection: u64) -> Login {
        Login {
            listener,
            connection,
            open_until_ms: AtomicU64::new(0),
            by_token: AtomicBool::new(false),
            progress: Mutex::default(),
        }
    }

    /// The names of the enabled mechanisms.
    pub(crate) fn mechanism_names(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.listener.names()
    }

    /// Whether any request may come now.
    pub fn is_open(&self, coarse_ms: u64) -> bool {
        coarse_ms < self.open_until_ms.load(Ordering::Relaxed)
    }

    /// Whether somebody has logged in, were it only for a while.
    pub(crate) fn has_been_open(&self) -> bool {
        self.open_until_ms.load(Ordering::Relaxed) > 0
    }

    /// Whether the latest authentication used a delegation token.
    pub(crate) fn is_by_token(&self) -> bool {
        self.by_token.load(Ordering::Relaxed)
    }

    /// Records that the peer is a node, whose SCRAM credential cannot be removed while it is connected.
    pub(crate) fn mark_as_node(&self) {
        let mut progress = self.progress.lock();
        progress.is_of_node = true;
        progress.scram_session.iter().for_each(ScramSession::mark_as_node);
    }

    /// The mechanism in use, once the client has sent its first message.
    pub(crate) fn mechanism(&self) -> Option<&'static str> {
        self.progress.lock().before.map(|(mechanism, _)| mechanism)
    }

    /// Whether the next frame is a token without a request around it.
    pub(crate) fn expects_raw_token(&self) -> bool {
        !self.has_been_open() && self.progress.lock().is_raw
    }

    /// Whether this frame is a token without a request around it. Clients of Kafka 0.9 begin GSSAPI so, without a handshake.
    pub(crate) fn detect_raw_token(&self, frame: &[u8]) -> bool {
        if frame.first() == Some(&GSS_TAG) && self.listener.kerberos().is_some() {
            let mut progress = self.progress.lock();
            if matches!(progress.state, State::Idle) && progress.before.is_none() {
                progress.state = State::AwaitsTicket;
                progress.is_raw = true;
            }
        }
        self.expects_raw_token()
    }

    /// Whether the next token has a Kerberos ticket.
    pub(crate) fn awaits_ticket(&self) -> bool {
        matches!(self.progress.lock().state, State::AwaitsTicket)
    }

    /// Verifies that token on another thread, because it needs the keytab and the replay cache. [`Login::take`] uses the result.
    pub(crate) async fn verify_ticket(&self, token: Bytes) {
        let Some(service) = self.listener.kerberos().cloned() else { return };
        let result = tokio::time::timeout(limits::LOGIN, kerberos::accept(service, token)).await;
        let timed_out =
            |_| Err("the verification timed out: check the disks of the keytab and the replay cache".to_owned());
        self.progress.lock().state = State::Verified(result.unwrap_or_else(timed_out));
    }

    /// Fails an authentication that ApiVersions has interrupted. Returns whether one was in progress.
    pub(crate) fn interrupt(&self) -> bool {
        let mut progress = self.progress.lock();
        let is_in_progress = !matches!(progress.state, State::Idle);
        if is_in_progress {
            Login::bar(&mut progress, "unexpected ApiVersions", "received ApiVersions after SaslHandshake");
        }
        is_in_progress
    }

    /// Why the connection has to be closed, if it has to.
    pub(crate) fn barred(&self) -> Option<Barred> {
        self.progress.lock().barred.clone()
    }

    fn bar(progress: &mut Progress, kind: &'static str, why: impl Into<String>) {
        progress.barred = Some(Barred { kind, why: why.into() });
        progress.state = State::Idle;
    }

    /// SaslHandshake: agrees on a mechanism. With version 0, tokens follow without requests around them.
    pub fn begin(&self, mechanism: &str, is_raw: bool, now_ms: u64) -> Result<(), NotBegun> {
        let mut progress = self.progress.lock();
        if !matches!(progress.state, State::Idle) {
            Login::bar(
                &mut progress,
                "unexpected SaslHandshake",
                "received a second SaslHandshake during authentication",
            );
            return Err(NotBegun::State);
        }
        if let Some((_, earliest_ms)) = progress.before
            && (is_raw || now_ms < earliest_ms)
        {
            return Err(NotBegun::State);
        }
        let Some(position) = self.listener.position(mechanism) else {
            let shown: String = mechanism.chars().take(40).collect();
            Login::bar(
                &mut progress,
                "mechanism not enabled",
                format!("the client requested {shown:?}: see sasl.enabled.mechanisms"),
            );
            return Err(NotBegun::Mechanism);
        };
        progress.is_raw = is_raw;
        progress.state = match progress.before {
            Some((before, _)) if before != mechanism => State::OtherMechanism(format!(
                "SASL mechanism '{mechanism}' requested by client is not supported for re-authentication of mechanism '{before}'"
            )),
            _ if mechanism == Mechanism::Gssapi.name() => State::AwaitsTicket,
            _ => State::Begun(position),
        };
        Ok(())
    }

    /// SaslAuthenticate: takes the client's next token. `who` gets whom the connection belongs to, once that is proven.
    pub fn take(
        &self,
        token: &[u8],
        authentication: &Authentication,
        who: &OnceLock<Authenticated>,
    ) -> Result<Answer, NotTaken> {
        let mut progress = self.progress.lock();
        let mut scram_session = None;
        let step = match std::mem::take(&mut progress.state) {
            State::Idle => return Err(self.out_of_turn(&mut progress)),
            State::OtherMechanism(why) => Err(Refusal::told(why)),
            State::Rejecting(refusal) => Err(refusal),
            State::Begun(position) => {
                let enabled = &self.listener.mechanisms[position];
                let mechanism = enabled.accepted.mechanism;
                progress.before.get_or_insert((mechanism.name(), 0));
                progress.user = claimed_user(mechanism, token);
                enabled.first(token, authentication, self.connection)
            }
            State::AwaitsTicket => Err(Refusal::silent("the Kerberos ticket was not verified")),
            State::Verified(result) => {
                progress.before.get_or_insert((Mechanism::Gssapi.name(), 0));
                kerberos_step(result)
            }
            State::Negotiating(exchange) => kerberos_step(exchange.step(token)),
            State::Challenged(challenged, claim, session) => {
                scram_session = Some(session);
                let (stored, own) = *challenged;
                let proof = stored.finish(token).or_else(|refusal| own.map_or(Err(refusal), |own| own.finish(token)));
                proof.map(|answer| Step::Done(claim, answer))
            }
        };
        match step {
            Ok(Step::Continue(state, token)) => {
                progress.state = state;
                Ok(Answer { token, session_ms: 0 })
            }
            Ok(Step::Done(claim, token)) => match admit(&claim, who) {
                Ok(()) => {
                    scram_session.iter().filter(|_| progress.is_of_node).for_each(ScramSession::mark_as_node);
                    progress.scram_session = scram_session;
                    Ok(Answer { token, session_ms: self.open(&mut progress, &claim, authentication) })
                }
                Err(refusal) => Err(self.refuse(&mut progress, refusal, authentication)),
            },
            Err(refusal) => Err(self.refuse(&mut progress, refusal, authentication)),
        }
    }

    fn out_of_turn(&self, progress: &mut Progress) -> NotTaken {
        if self.has_been_open() {
            return NotTaken::State("SaslAuthenticate request received after successful authentication");
        }
        Login::bar(progress, "unexpected SaslAuthenticate", "received SaslAuthenticate before SaslHandshake");
        NotTaken::State("SaslAuthenticate request received without a SaslHandshake before it")
    }

    fn refuse(&self, progress: &mut Progress, refusal: Refusal, authentication: &Authentication) -> NotTaken {
        let why = match &progress.user {
            Some(user) => format!("{} (user \"{user}\")", refusal.why),
            None => refusal.why,
        };
        Login::bar(progress, "authentication failed", why);
        let (again, mechanism) = match progress.before {
            Some((mechanism, _)) => (self.has_been_open(), mechanism),
            None => (false, "none"),
        };
        let during = if again { "re-authentication" } else { "authentication" };
        let is_scram = Mechanism::from_name(mechanism).and_then(Mechanism::hash).is_some();
        let hint = if is_scram && authentication.started_empty.load(Ordering::Relaxed) {
            NO_METADATA
        } else if is_scram && authentication.metadata_state() != MetadataState::Current {
            NOT_CAUGHT_UP
        } else {
            ""
        };
        let usual = || {
            format!("Authentication failed during {during} {INVALID_CREDENTIALS} with SASL mechanism {mechanism}{hint}")
        };
        NotTaken::Refused(refusal.told.unwrap_or_else(usual))
    }

    /// Lets requests in; for how long, in milliseconds, or 0 for as long as the connection lives.
    fn open(&self, progress: &mut Progress, claim: &Claim, authentication: &Authentication) -> i64 {
        let clock = &authentication.clock;
        let now_ms = authentication.monotonic_ms();
        let mechanism = progress.before.map(|(mechanism, _)| mechanism);
        let session_ms = mechanism.and_then(|mechanism| self.listener.session_ms(mechanism));
        let until_expiry = claim.until_ms.map(|until| u64::try_from(until - clock.now_ms()).unwrap_or(0));
        let session_ms = [session_ms, until_expiry].into_iter().flatten().min();
        // As in Kafka, the first re-authentication may come at once: the first token may have been about to expire.
        let earliest_ms = if self.has_been_open() { now_ms.saturating_add(MIN_PAUSE_MS) } else { 0 };
        progress.before = mechanism.map(|mechanism| (mechanism, earliest_ms));
        self.by_token.store(claim.by_token, Ordering::Relaxed);
        authentication.logins.inc();
        self.open_until_ms.store(session_ms.map_or(u64::MAX, |ms| (now_ms + ms).max(1)), Ordering::Relaxed);
        i64::try_from(session_ms.unwrap_or(0)).unwrap_or(i64::MAX)
    }
}

fn kerberos_step(result: Result<kerberos::Step, String>) -> Result<Step, Refusal> {
    match result {
        Ok(kerberos::Step::Challenge(exchange, token)) => Ok(Step::Continue(State::Negotiating(exchange), token)),
        Ok(kerberos::Step::Authenticated(principal)) => {
            Ok(Step::Done(Claim { principal, by_token: false, until_ms: None }, Vec::new()))
        }
        Err(error) => {
            let error: String = error.chars().take(KERBEROS_ERROR_CHARACTERS).collect();
            Err(Refusal::silent(format!("Kerberos: {}", escape(&error))))
        }
    }
}

/// The user name in a client's first message, escaped for the log. A bearer token has none that can be shown unverified.
fn claimed_user(mechanism: Mechanism, token: &[u8]) -> Option<String> {
    match mechanism {
        Mechanism::Plain => {
            // In a message of another shape, the second field may be the password.
            let fields: Vec<&[u8]> = token.splitn(4, |byte| *byte == 0).collect();
            let [_, user, _] = fields[..] else { return None };
            Some(shown(&String::from_utf8_lossy(user)))
        }
        Mechanism::ScramSha256 | Mechanism::ScramSha512 => Hello::parse(token).ok().map(|hello| shown(&hello.name)),
        Mechanism::OAuthBearer | Mechanism::Gssapi => None,
    }
}

/// A connection keeps the principal of its first login.
fn admit(claim: &Claim, who: &OnceLock<Authenticated>) -> Result<(), Refusal> {
    let new = Authenticated { principal: claim.principal.clone(), by_token: claim.by_token };
    let known = who.get_or_init(|| new.clone());
    if known.principal == new.principal {
        return Ok(());
    }
    let name = |principal: &Principal| format!("{}.{}", principal.kind, principal.name);
    let (before, now) = (name(&known.principal), name(&new.principal));
    Err(Refusal::told(format!("Cannot change principals during re-authentication from {before}: {now}")))
}

impl EnabledMechanism {
    /// Takes the first token of a login.
    fn first(&self, token: &[u8], authentication: &Authentication, connection: u64) -> Result<Step, Refusal> {
        match (self.accepted.mechanism.hash(), &self.accepted.tokens) {
            (Some(hash), _) => self.challenge(hash, token, authentication, connection),
            (None, Some(rules)) => self.bearer(rules, token, authentication.clock.now_ms()),
            (None, None) => {
                let principal = Principal::user(self.passwords.check(token)?);
                Ok(Step::Done(Claim { principal, by_token: false, until_ms: None }, Vec::new()))
            }
        }
    }

    fn challenge(
        &self,
        hash: Hash,
        token: &[u8],
        authentication: &Authentication,
        connection: u64,
    ) -> Result<Step, Refusal> {
        let hello = Hello::parse(token)?;
        let mechanism = self.accepted.mechanism;
        let (session, access) = authentication.scram_sessions.begin(connection, mechanism, &hello.name, hello.is_token);
        let (credential, own, claim) = authentication.credential(&access, mechanism, hash, &hello);
        let nonce = fresh_nonce();
        let own = own.map(|own| hello.clone().challenge(hash, own, &nonce).0);
        let (stored, challenge) = hello.challenge(hash, credential, &nonce);
        Ok(Step::Continue(State::Challenged(Box::new((stored, own)), claim, session), challenge))
    }

    pub(super) fn check_token(&self, rules: &TokenRules, text: &str, now_ms: i64) -> Result<jwt::Token, Invalid> {
        match (rules, &self.keys) {
            (TokenRules::Signed { rules, .. }, Some(keys)) => {
                let checked = rules.check(text, &keys.load(), now_ms);
                if matches!(checked, Err(Invalid::UnknownKey(_))) {
                    keys.ask_again();
                }
                checked
            }
            (TokenRules::Unsecured(rules), _) => rules.check(text, now_ms),
            (TokenRules::Signed { .. }, None) => Err(Invalid::Other("no signing keys are loaded".to_owned())),
        }
    }

    fn bearer(&self, rules: &TokenRules, token: &[u8], now_ms: i64) -> Result<Step, Refusal> {
        let bearer = oauth::parse(token)?;
        match self.check_token(rules, bearer.token.reveal(), now_ms) {
            Ok(jwt::Token { name, until_ms }) => {
                if !bearer.authorization.is_empty() && bearer.authorization != name {
                    return Err(Refusal::told(format!(
                        "Authentication failed: Client requested an authorization id ({}) that is different from the token's \
                         principal name ({name})",
                        bearer.authorization
                    )));
                }
                let claim = Claim { principal: Principal::user(name), by_token: false, until_ms: Some(until_ms) };
                Ok(Step::Done(claim, Vec::new()))
            }
            Err(invalid) => {
                let status = if invalid == Invalid::Scope { "insufficient_scope" } else { "invalid_token" };
                let told = format!("{{\"status\":\"{status}\"}}");
                let refusal = Refusal { told: Some(told.clone()), why: format!("invalid token: {invalid}") };
                Ok(Step::Continue(State::Rejecting(refusal), told.into_bytes()))
            }
        }
    }
}

#[cfg(test)]
mod tests;
