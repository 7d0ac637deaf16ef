//! The client's side: obtains a ticket, authenticates the server, and declines a security layer.
//!
//! The tickets of a keytab are cached in memory. The library replaces them at their first use after half of their lifetime.

#![expect(clippy::disallowed_methods, reason = "the commands have no other clock")]

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_security::sasl::kerberos::{Client, Keytab, Tickets};
use tokio::sync::Mutex;

use crate::library::{Context, Credential, Keys, Library, Name, Usage};
use crate::{LAYER_MESSAGE, NO_LAYER};

/// How long an exchange waits for the KDC before it uses cached tickets that are due for replacement.
const KDC_GRACE: Duration = Duration::from_millis(500);
/// How long a failure to get a ticket is repeated without a request to the KDC.
const BACKOFF: Duration = Duration::from_secs(2);

/// The state of a ticket cache. Its lock is held during calls to the KDC, so an unreachable KDC occupies one thread for each.
#[derive(Default)]
struct Cache {
    has_worked: bool,
    /// A server has rejected a ticket, which may be for a key that it no longer has.
    is_suspect: bool,
    emptied_at: Option<Instant>,
    /// The time and the message of recent failures, by `SERVICE/HOST`.
    failures: BTreeMap<String, (Instant, String)>,
}

/// Exchanges with an existing cache wait only for those with the same host, because another host's may wait for the KDC.
fn cache(tickets: &Tickets, host: &str) -> Arc<Mutex<Cache>> {
    type Key = (Tickets, Option<String>);
    static CACHES: parking_lot::Mutex<BTreeMap<Key, Arc<Mutex<Cache>>>> = parking_lot::Mutex::new(BTreeMap::new());
    let host = matches!(tickets, Tickets::Cache { .. }).then(|| host.to_owned());
    let mut caches = CACHES.lock();
    // Requests for mirrors can name any number of principals that do not exist.
    caches.retain(|_, cache| Arc::strong_count(cache) > 1 || cache.try_lock().is_ok_and(|cache| cache.is_needed()));
    caches.entry((tickets.clone(), host)).or_default().clone()
}

/// An exchange whose first token has been created.
pub struct Exchange {
    context: Context,
    credential: Credential,
    target: Name,
    expected: Expected,
}

/// The server's next token.
#[derive(Clone, Copy)]
enum Expected {
    Proof,
    Offer,
    End,
}

/// Begins an exchange with the broker on `host`, and returns the first token.
pub async fn begin(client: &Client, host: &str) -> Result<(Exchange, Vec<u8>), String> {
    let mut renewing = pin!(attempt(client, host));
    if let Tickets::Keytab(keytab) = &client.tickets {
        if let Ok(result) = tokio::time::timeout(KDC_GRACE, &mut renewing).await {
            return result;
        }
        let tickets = Tickets::Cache { name: Some(cache_name(keytab)), principal: Some(keytab.principal.clone()) };
        if let Ok(begun) = attempt(&Client { tickets, ..client.clone() }, host).await {
            return Ok(begun);
        }
    }
    renewing.await
}

fn cache_name(Keytab { path, principal }: &Keytab) -> String {
    format!("MEMORY:jackdaw {path:?} {principal:?}")
}

async fn attempt(client: &Client, host: &str) -> Result<(Exchange, Vec<u8>), String> {
    let mut cache = cache(&client.tickets, host).lock_owned().await;
    let (client, host) = (client.clone(), host.to_owned());
    tokio::task::spawn_blocking(move || cache.begin_with_backoff(&client, &host))
        .await
        .map_err(|error| error.to_string())?
}

/// Notes that a server has rejected a ticket, so that a later exchange requests a new one.
pub async fn note_rejection(client: &Client, host: &str) {
    let cache = cache(&client.tickets, host);
    cache.lock().await.is_suspect = true;
}

/// Requests a ticket for the host as it is configured, like Java, or else for its canonical name, like librdkafka. Returns the
/// target and the first token, or the error of the first request.
fn initiate(
    library: &'static Library,
    credential: &Credential,
    service: &str,
    host: &str,
) -> Result<(Context, Name, Vec<u8>), String> {
    /// The services for which the canonical name has worked. It comes first for them, so that a cached ticket needs no KDC.
    static CANONICAL: parking_lot::Mutex<BTreeSet<String>> = parking_lot::Mutex::new(BTreeSet::new());
    let key = format!("{service}/{host}");
    let request = |is_canonical: bool| -> Result<_, String> {
        let name = if is_canonical { Library::canonical_service } else { Library::literal_service };
        let (target, mut context) = (name(library, service, host)?, Context::new(library));
        let first = context.initiate(credential, &target, &[])?;
        if is_canonical {
            CANONICAL.lock().insert(key.clone());
        } else {
            CANONICAL.lock().remove(&key);
        }
        Ok((context, target, first.token))
    };
    let is_canonical = CANONICAL.lock().contains(&key);
    request(is_canonical).or_else(|error| request(!is_canonical).map_err(|_| error))
}

impl Cache {
    fn is_needed(&self) -> bool {
        self.has_worked || self.failures.values().any(|(at, _)| at.elapsed() < BACKOFF)
    }

    fn begin_with_backoff(&mut self, client: &Client, host: &str) -> Result<(Exchange, Vec<u8>), String> {
        let key = format!("{}/{host}", client.service);
        self.failures.retain(|_, (at, _)| at.elapsed() < BACKOFF);
        if let Some((_, error)) = self.failures.get(&key) {
            return Err(error.clone());
        }
        self.begin(client, host).inspect_err(|error| {
            self.failures.insert(key, (Instant::now(), error.clone()));
        })
    }

    fn begin(&mut self, client: &Client, host: &str) -> Result<(Exchange, Vec<u8>), String> {
        let (library, service) = (Library::get()?, &client.service);
        let credential = match &client.tickets {
            Tickets::Keytab(keytab) => self.credential(library, keytab, client.min_relogin)?,
            Tickets::Cache { name, principal } => {
                // Only an empty keytab keeps the library from contacting the KDC for a renewal. A missing one does not.
                let mut store = vec![(c"client_keytab", "MEMORY:jackdaw-empty".to_owned())];
                store.extend(name.clone().map(|name| (c"ccache", name)));
                let found = library.credential(principal.as_deref(), Usage::Initiate, &store);
                found.map_err(|error| format!("the Kerberos ticket cache is unusable: {error}; run kinit"))?
            }
        };
        let (context, target, first) = initiate(library, &credential, service, host).map_err(|error| {
            let kinit = if matches!(client.tickets, Tickets::Cache { .. }) { "run kinit, or " } else { "" };
            format!(
                "cannot get a Kerberos ticket for {service}/{host}: {error}; {kinit}check sasl.kerberos.service.name, \
                 the host name and krb5.conf"
            )
        })?;
        Ok((Exchange { context, credential, target, expected: Expected::Proof }, first))
    }

    fn credential(&mut self, library: &Library, keytab: &Keytab, min_relogin: Duration) -> Result<Credential, String> {
        let Keytab { path, principal } = keytab;
        let (name, keys) = (cache_name(keytab), Keys::open(library, keytab)?);
        let acquire = |cache: &str| {
            let store = [(c"client_keytab", keys.name.clone()), (c"ccache", cache.to_owned())];
            library.credential(Some(principal.as_str()), Usage::Initiate, &store)
        };
        if std::mem::take(&mut self.is_suspect) && self.emptied_at.is_none_or(|at| at.elapsed() >= min_relogin) {
            // The tickets for other hosts are still valid, so they stay unless the KDC can replace them.
            let trial = format!("{name} trial");
            if acquire(&trial).is_ok() {
                library.destroy_cache(&name);
            }
            library.destroy_cache(&trial);
            self.emptied_at = Some(Instant::now());
        }
        let found = acquire(&name);
        self.has_worked |= found.is_ok();
        found.map_err(|error| {
            // It has no valid ticket, and would delay the library's next attempt.
            library.destroy_cache(&name);
            format!(
                "cannot authenticate to the KDC as {principal} with the keytab {path}: {error}; check it with \
                 `kinit -k -t {path} {principal}`"
            )
        })
    }
}

impl Exchange {
    /// Takes the server's token, and returns the client's next one; none at the end.
    pub fn step(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, String> {
        let invalid = |error: String| format!("the server's Kerberos response is invalid: {error}");
        match self.expected {
            Expected::Proof => {
                let outcome = self.context.initiate(&self.credential, &self.target, token).map_err(invalid)?;
                if !outcome.is_complete {
                    return Err(invalid("it does not authenticate the server".to_owned()));
                }
                self.expected = Expected::Offer;
                Ok(Some(outcome.token))
            }
            Expected::Offer => match self.context.verify(token).map_err(invalid)?[..] {
                [layers, _, _, _] if layers & NO_LAYER != 0 => {
                    self.expected = Expected::End;
                    self.context.sign(&LAYER_MESSAGE).map(Some)
                }
                _ => Err(invalid("it requires a security layer".to_owned())),
            },
            Expected::End => Ok(None),
        }
    }
}
