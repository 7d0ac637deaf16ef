//! The server's side: verifies a ticket, then negotiates the security layer.

use std::sync::Arc;

use jackdaw_security::Principal;
use jackdaw_security::sasl::kerberos::{Keytab, Service};
use tokio::sync::Semaphore;

use crate::library::{Context, Credential, Keys, Library, Usage};
use crate::{LAYER_MESSAGE, NO_LAYER};

/// The blocking threads that unauthenticated clients can occupy.
static THREADS: Semaphore = Semaphore::const_new(4);

/// An exchange whose ticket is valid.
pub struct Exchange {
    context: Context,
    principal: Principal,
    has_offered_layers: bool,
}

/// What follows a client's token.
pub enum Step {
    /// The token for the client.
    Challenge(Exchange, Vec<u8>),
    Authenticated(Principal),
}

/// Checks that the library is available, and that the keytab has a key of its principal. It blocks, but needs no KDC.
pub fn check(keytab: &Keytab) -> Result<(), String> {
    credential(Library::get()?, keytab).map(drop)
}

/// Reads the keytab each time, so a rotated key needs no restart.
fn credential(library: &Library, keytab: &Keytab) -> Result<Credential, String> {
    let (Keytab { path, principal }, keys) = (keytab, Keys::open(library, keytab)?);
    library.credential(Some(principal.as_str()), Usage::Accept, &[(c"keytab", keys.name.clone())]).map_err(|error| {
        format!("cannot read a key of {principal} from the keytab {path}: {error}; check it with `klist -k {path}`")
    })
}

/// Verifies a client's first token. The error may contain text from that token.
pub async fn accept(service: Arc<Service>, token: impl AsRef<[u8]> + Send + 'static) -> Result<Step, String> {
    let permit = THREADS.acquire().await.map_err(|error| error.to_string())?;
    let verified = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        verify(&service, token.as_ref())
    });
    verified.await.map_err(|error| error.to_string())?
}

fn verify(service: &Service, token: &[u8]) -> Result<Step, String> {
    let library = Library::get()?;
    let (context, name, response) = accept_with(library, &credential(library, &service.keytab)?, token)
        .or_else(|error| accept_any_key_version(library, &service.keytab, token).ok_or(error))?;
    let principal = service.rules.principal(&name, library.default_realm().as_deref())?;
    let exchange = Exchange { context, principal, has_offered_layers: false };
    // Without mutual authentication, the offer follows at once.
    if response.is_empty() { exchange.step(&[]) } else { Ok(Step::Challenge(exchange, response)) }
}

/// The context, the client's principal, and the response for mutual authentication.
type Accepted = (Context, String, Vec<u8>);

fn accept_with(library: &'static Library, credential: &Credential, token: &[u8]) -> Result<Accepted, String> {
    let mut context = Context::new(library);
    let (name, response) = context.accept(credential, token)?;
    Ok((context, name, response))
}

/// As Java does, accepts the right key under another version than the KDC's, which is usual in a keytab from `ktutil`.
fn accept_any_key_version(library: &'static Library, keytab: &Keytab, token: &[u8]) -> Option<Accepted> {
    let (service, _) = keytab.principal.split_once('/')?;
    let keys = Keys::open(library, keytab).ok()?;
    let credential = library.keys_of_service(service, &[(c"keytab", keys.name.clone())]).ok()?;
    let (mut context, name, response) = accept_with(library, &credential, token).ok()?;
    // The keytab may have keys of other hosts too.
    context.is_for(&keytab.principal).ok()?.then_some((context, name, response))
}

impl Exchange {
    /// Takes the client's next token. It does not block.
    pub fn step(mut self, token: &[u8]) -> Result<Step, String> {
        if !self.has_offered_layers {
            if !token.is_empty() {
                return Err("expected an empty token after mutual authentication".to_owned());
            }
            self.has_offered_layers = true;
            let offer = self.context.sign(&LAYER_MESSAGE)?;
            return Ok(Step::Challenge(self, offer));
        }
        match self.context.verify(token)?[..] {
            [NO_LAYER, _, _, _, ..] => Ok(Step::Authenticated(self.principal)),
            _ => Err("the client chose a security layer that was not offered: use SASL_SSL for encryption".to_owned()),
        }
    }
}
