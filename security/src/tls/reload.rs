//! Decides which new keys and truststores may replace those that a node uses.
//!
//! A node uses the settings of one listener name in two directions: to accept connections, and to connect to that listener on
//! other nodes. Both are validated together and replaced together, so that the node always has one identity.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ConnectionCommon, Error, ServerConnection};

use super::expiry::Expiry;
use super::settings::{Dialer, Server, Settings, TlsError};
use super::{explain, names};

/// The prefix of `ssl.keystore.*` and `ssl.key.password`.
const KEY_SETTINGS: &str = "ssl.key";
/// The prefix of `ssl.truststore.*`.
const TRUST_SETTINGS: &str = "ssl.trust";
/// The prefix of `ssl.crl.location`.
const CRL_SETTINGS: &str = "ssl.crl";

/// What a node does with the settings of one listener name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// It has a listener of that name.
    pub accepts: bool,
    /// It connects to that listener on other nodes.
    pub connects: bool,
}

/// The settings in use for one listener name, and the TLS configurations built from them.
#[derive(Clone)]
pub struct Active {
    settings: Settings,
    usage: Usage,
    server: Option<Arc<Server>>,
    dialer: Option<Dialer>,
    expiry: Option<Expiry>,
}

/// The result of a reload. Both fields are set if only a part of the new settings is usable.
pub struct Reloaded {
    /// What to use from now on; none if nothing changes.
    pub active: Option<Active>,
    /// Why the new settings were not accepted as a whole.
    pub rejected: Option<TlsError>,
}

impl Active {
    /// Builds the configurations that `usage` needs.
    ///
    /// # Errors
    /// A setting or a store is unusable.
    pub fn new(settings: Settings, usage: Usage) -> Result<Active, TlsError> {
        let server = usage.accepts.then(|| settings.server().map(Arc::new)).transpose()?;
        let dialer = usage.connects.then(|| settings.dialer()).transpose()?;
        Ok(Active { expiry: settings.first_expiry(), settings, usage, server, dialer })
    }

    /// The settings in use.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The configuration for incoming connections.
    pub fn server(&self) -> Option<&Arc<Server>> {
        self.server.as_ref()
    }

    /// The configuration for outgoing connections.
    pub fn dialer(&self) -> Option<&Dialer> {
        self.dialer.as_ref()
    }

    /// The certificate that needs renewal first; none without a key.
    pub fn expiry(&self) -> Option<&Expiry> {
        self.expiry.as_ref()
    }

    /// Whether it rejects every peer's certificate, because the configured truststore or revocation list is unusable.
    pub fn trusts_no_peer(&self) -> bool {
        self.settings.trusts_no_peer
    }

    /// Applies the settings that were stored before a restart. The certificate may differ in any way from the present one.
    pub fn restore(&self, settings: &Settings) -> Reloaded {
        self.replace(settings, |settings| Active::new(settings, self.usage))
    }

    /// Applies settings that changed while the node runs. `now_s` is in seconds since 1970.
    pub fn reload(&self, settings: &Settings, now_s: u64) -> Reloaded {
        self.replace(settings, |settings| self.successor(settings, now_s))
    }

    /// Validates a requested change. This is stricter than [`Active::reload`], which never ignores a valid truststore: a stored
    /// truststore that disconnects the node from its cluster could not be corrected by another request.
    ///
    /// # Errors
    /// The reason to reject the request.
    pub fn validate(&self, settings: Settings, now_s: u64) -> Result<(), TlsError> {
        self.check_trusted(&self.successor(settings, now_s)?.settings)
    }

    /// An unusable key must not hold back a new truststore or revocation list, which may revoke trust, nor the reverse. One that
    /// a setting has replaced is never a fallback: it may trust peers that its successor does not.
    fn replace(&self, settings: &Settings, build: impl Fn(Settings) -> Result<Active, TlsError>) -> Reloaded {
        let rejected = match build(settings.clone()) {
            Ok(active) => return Reloaded { active: Some(active), rejected: None },
            Err(error) => Some(error),
        };
        let closed = settings.without_unusable_trust(&self.settings);
        let wanted = closed.as_ref().unwrap_or(settings);
        let (key, trust, crl) = (KEY_SETTINGS, TRUST_SETTINGS, CRL_SETTINGS);
        let kept: [&[&str]; 6] = [&[key], &[crl], &[trust], &[key, crl], &[key, trust], &[trust, crl]];
        let keep = |mixed: Settings, part: &&str| mixed.with_part_of(&self.settings, part);
        let kept = kept.into_iter().filter(|parts| closed.is_none() || *parts == [key]);
        let partial = kept.map(|parts| parts.iter().fold(wanted.clone(), keep));
        let only_trust = self.settings.with_part_of(wanted, trust).with_part_of(wanted, crl);
        let partial = closed.clone().into_iter().chain(partial).chain([only_trust]);
        let mut partial = partial.filter(|partial| partial != settings && *partial != self.settings);
        Reloaded { active: partial.find_map(|partial| build(partial).ok()), rejected }
    }

    fn successor(&self, settings: Settings, now_s: u64) -> Result<Active, TlsError> {
        let next = Active::new(settings, self.usage)?;
        let (new, old) = (next.settings.certificates()?, self.settings.certificates()?);
        if new == old {
            return Ok(next);
        }
        if new.is_empty() {
            return Err(TlsError::NoKey);
        }
        next.settings.check_names(&new, &old)?;
        let fault = |certificate| match names::validity(certificate)? {
            (from, _) if now_s < from => Some(format!("is not valid for another {} s", from - now_s)),
            (_, until) if now_s > until => Some(format!("expired {} s ago: issue a new one", now_s - until)),
            _ => None,
        };
        // The keystore may keep an expired certificate that it had, but not only such ones.
        let has_valid = new.iter().any(|certificate| fault(certificate).is_none());
        match new.iter().filter(|certificate| !has_valid || !old.contains(certificate)).find_map(fault) {
            Some(fault) => Err(TlsError::Rustls(format!("the new certificate {fault}"))),
            None => self.check_trusted(&next.settings).map(|()| next),
        }
    }

    /// Checks that a node with these settings could connect to another node with the same settings. Nodes whose truststores
    /// list only the others' certificates never could, so the check applies only if the present settings pass it.
    fn check_trusted(&self, settings: &Settings) -> Result<(), TlsError> {
        if !self.usage.connects {
            return Ok(());
        }
        match connect_to_itself(settings) {
            Err(reason) if connect_to_itself(&self.settings).is_ok() => Err(TlsError::Rustls(format!(
                "nodes use this listener, and a handshake with the new keystore and truststore fails: {reason}"
            ))),
            _ => Ok(()),
        }
    }
}

fn connect_to_itself(settings: &Settings) -> Result<(), String> {
    let server = settings.server().map_err(|error| error.to_string())?;
    let dialer = settings.dialer_with(false).map_err(|error| error.to_string())?;
    handshake(&server, &dialer).map(drop).map_err(|error| explain(&error))
}

/// Runs a handshake in memory, and returns the client's side.
pub(super) fn handshake(server: &Server, dialer: &Dialer) -> Result<ClientConnection, Error> {
    let name = ServerName::try_from("localhost").expect("it is a valid host name");
    let mut client = ClientConnection::new(dialer.config.clone(), name)?;
    let mut server = ServerConnection::new(server.config.clone())?;
    while client.wants_write() || server.wants_write() {
        transfer(&mut client, &mut server)?;
        transfer(&mut server, &mut client)?;
    }
    if client.is_handshaking() || server.is_handshaking() { Err(Error::HandshakeNotComplete) } else { Ok(client) }
}

fn transfer<A, B>(from: &mut ConnectionCommon<A>, to: &mut ConnectionCommon<B>) -> Result<(), Error> {
    let failed = |error: std::io::Error| Error::General(error.to_string());
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(failed)?;
    }
    let mut left = &bytes[..];
    while !left.is_empty() {
        if to.read_tls(&mut left).map_err(failed)? == 0 {
            return Err(Error::HandshakeNotComplete);
        }
        to.process_new_packets()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
