//! Loads the public keys that verify OAUTHBEARER tokens: at startup, periodically, and when a token names an unknown
//! key.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::sasl::{KeySource, redacted_url};
use jackdaw_broker_core::config::{Config, read_named_file};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_security::sasl::jwt::Keys;
use jackdaw_security::tls::Settings;
use tokio::task::JoinSet;

use crate::authentication::Authentication;
use crate::authentication::keys::KeySet;
use crate::spawn::{OnFailure, Supervisor};

/// A client that makes up names of keys must not keep the broker, or the server of the keys, busy.
const PAUSE: Duration = Duration::from_secs(10);
/// A set of keys is read before the listeners open, if it comes so soon.
const FIRST: Duration = Duration::from_secs(10);

async fn read(set: &KeySet) -> Result<(), String> {
    let json = match &set.source {
        KeySource::File(path) => jackdaw_broker_core::config::read_file(path).map_err(|error| error.to_string())?,
        KeySource::Url { url, tls } => {
            let tls = Settings::new(tls.iter().map(|(name, value)| (&**name, value.reveal())), read_named_file);
            jackdaw_oauth::fetch(url, &tls).await?
        }
    };
    set.keys.store(Arc::new(Keys::parse(&json)?));
    Ok(())
}

async fn read_or_complain(set: &KeySet) {
    if let Err(error) = read(set).await {
        complain(set, &error);
    }
}

fn complain(set: &KeySet, error: &str) {
    let source = match &set.source {
        KeySource::File(path) => path.display().to_string(),
        KeySource::Url { url, .. } => redacted_url(url),
    };
    tracing::warn!(source, error, "cannot load the OAUTHBEARER signing keys (sasl.oauthbearer.jwks.endpoint.url)");
}

/// When a set is read again.
#[derive(Clone, Copy)]
struct Pace {
    refresh: Duration,
    /// The first pause after a failure, and the longest.
    backoff: Duration,
    longest: Duration,
}

impl Pace {
    fn of(config: &Config) -> Pace {
        Pace {
            refresh: Duration::from_millis(config.sasl.jwks_refresh_ms),
            backoff: Duration::from_millis(config.sasl.jwks_retry_backoff_ms),
            longest: Duration::from_millis(config.sasl.jwks_retry_backoff_max_ms),
        }
    }

    /// The pauses between failed attempts.
    fn pauses(self) -> Backoff {
        let first = self.backoff.max(Duration::from_millis(1));
        Backoff::new(first, self.longest.max(first))
    }
}

/// Reads all sets, so that the first who come are not refused: other controllers come before there is a cluster. Then keeps the sets as
/// their sources have them, until what it returns is dropped.
pub(crate) async fn begin(
    authentication: &Authentication,
    config: &Config,
    supervisor: &Arc<Supervisor>,
) -> JoinSet<()> {
    read_all(authentication).await;
    let pace = Pace::of(config);
    let mut readers = JoinSet::new();
    for set in &authentication.key_sets {
        let set = set.clone();
        readers.spawn(supervisor.supervise("signing-keys", OnFailure::Restart, move || keep(set.clone(), pace)));
    }
    readers
}

async fn read_all(authentication: &Authentication) {
    let sets = &authentication.key_sets;
    let _ =
        tokio::time::timeout(FIRST, futures_util::future::join_all(sets.iter().map(|set| read_or_complain(set)))).await;
    sets.iter().filter(|set| set.load().is_empty()).for_each(|set| set.ask_again());
}

async fn keep(set: Arc<KeySet>, pace: Pace) {
    loop {
        let _ = tokio::time::timeout(pace.refresh, set.wanted.notified()).await;
        let mut backoff = pace.pauses();
        while let Err(error) = read(&set).await {
            if backoff.failures() == 0 {
                complain(&set, &error);
            }
            tokio::time::sleep(backoff.next_pause(rand::random())).await;
        }
        tokio::time::sleep(PAUSE.min(pace.refresh)).await;
    }
}

#[cfg(test)]
mod tests;
