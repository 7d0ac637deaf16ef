//! The TLS configuration of one listener name, and when it is reloaded. `jackdaw_security::tls::reload` decides which
//! replacements are valid.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use jackdaw_security::tls::reload::{Active, Reloaded, Usage};
use jackdaw_security::tls::{Server, Settings, TlsError};
use parking_lot::Mutex;

/// Rejected settings are retried after this many seconds, because a certificate may have become valid.
const RETRY_S: u64 = 10;

/// One listener name with TLS, for incoming and outgoing connections.
pub(super) struct Endpoint {
    listener: Arc<str>,
    usage: Usage,
    /// The maximum request size before SASL authentication; `None` if the certificate identifies the client.
    pub(super) login: Option<usize>,
    /// The configuration in use. `None` during startup, while the static settings are unusable and the dynamic ones are unknown.
    active: ArcSwapOption<Active>,
    pending: Mutex<Option<Pending>>,
    /// Why the configured settings are not in use.
    rejection: ArcSwapOption<TlsError>,
}

/// Changed settings that are not applied yet.
struct Pending {
    settings: Settings,
    next_attempt_s: u64,
    is_logged: bool,
}

impl Endpoint {
    pub(super) fn new(listener: Arc<str>, usage: Usage, login: Option<usize>) -> Endpoint {
        let (active, rejection) = (ArcSwapOption::empty(), ArcSwapOption::empty());
        Endpoint { listener, usage, login, active, pending: Mutex::default(), rejection }
    }

    pub(super) fn active(&self) -> Option<Arc<Active>> {
        self.active.load_full()
    }

    pub(super) fn server(&self) -> Option<Arc<Server>> {
        self.active()?.server().cloned()
    }

    pub(super) fn rejection(&self) -> Option<Arc<TlsError>> {
        self.rejection.load_full()
    }

    pub(super) fn trusts_no_peer(&self) -> bool {
        self.active().is_some_and(|active| active.trusts_no_peer())
    }

    /// Applies settings at once, during startup.
    ///
    /// # Errors
    /// The settings are unusable, and there is no earlier configuration to fall back on.
    pub(super) fn restore(&self, settings: Settings) -> Result<(), TlsError> {
        match self.active() {
            None => self.activate(Active::new(settings, self.usage)?),
            Some(active) if *active.settings() == settings => {}
            Some(active) => self.apply(active.restore(&settings), true),
        }
        Ok(())
    }

    /// Applies the settings of [`Endpoint::restore`] again, if their truststore was unusable.
    pub(super) fn restore_trust(&self, settings: &Settings) {
        if let Some(active) = self.active().filter(|active| active.trusts_no_peer()) {
            self.apply(active.restore(settings), false);
        }
    }

    /// Applies changed settings when a second poll finds them the same, because at the first the files may still be being
    /// written.
    pub(super) fn poll(&self, settings: Settings, now_s: u64) {
        let mut pending = self.pending.lock();
        let Some(active) = self.active().filter(|active| *active.settings() != settings) else {
            *pending = None;
            self.rejection.store(None);
            return;
        };
        let Some(seen) = pending.as_mut().filter(|seen| seen.settings == settings) else {
            *pending = Some(Pending { settings, next_attempt_s: 0, is_logged: false });
            return;
        };
        if now_s >= seen.next_attempt_s {
            self.apply(active.reload(&settings, now_s), !seen.is_logged);
            (seen.next_attempt_s, seen.is_logged) = (now_s + RETRY_S, true);
        }
    }

    fn apply(&self, Reloaded { active, rejected }: Reloaded, logs_rejection: bool) {
        if let Some(active) = active {
            self.activate(active);
        }
        self.rejection.store(rejected.clone().map(Arc::new));
        if let Some(error) = rejected.filter(|_| logs_rejection) {
            let listener = &*self.listener;
            if self.trusts_no_peer() {
                tracing::error!(
                    listener, %error,
                    "the configured TLS truststore or revocation list is unusable, so every peer's certificate is rejected: \
                     restore the file, or change the dynamic setting through another listener"
                );
            } else {
                tracing::error!(listener, %error, "rejected a new TLS keystore or truststore: the previous one stays in use");
            }
        }
    }

    fn activate(&self, active: Active) {
        for reason in active.server().into_iter().flat_map(|server| server.skipped_keys()) {
            tracing::warn!(listener = &*self.listener, %reason, "skipped one of the keys in the keystore");
        }
        let subject = active.server().and(active.expiry()).map(|expiry| expiry.holder.clone());
        self.active.store(Some(Arc::new(active)));
        if let Some(subject) = subject {
            tracing::info!(listener = &*self.listener, subject, "loaded the TLS key and certificate");
        }
    }
}
