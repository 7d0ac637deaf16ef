//! Rejects the requests that a page of another site makes through the user's browser.

use std::net::IpAddr;

use axum::http::header::{HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method};

/// The host names under which the console may be requested.
pub(crate) struct Hosts {
    listen: Option<Authority>,
    allowed: Vec<Authority>,
}

/// Why a request was rejected.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error(
        "The console does not serve this host name. If the name is yours, pass it to `jackdaw console --allow-host` or \
         `jackdaw serve --console-allow-host`."
    )]
    Host,
    #[error(
        "The request did not come from a page of this console. Behind a proxy, pass the host and port of the browser's \
         address to `jackdaw console --allow-host` or `jackdaw serve --console-allow-host`."
    )]
    Origin,
}

impl Hosts {
    pub(crate) fn new(listen: &str, allowed: &[String]) -> Result<Hosts, String> {
        let parse = |host: &String| {
            authority(host).ok_or_else(|| format!("{host:?} is not HOST or HOST:PORT, such as console.example.com"))
        };
        Ok(Hosts { listen: authority(listen), allowed: allowed.iter().map(parse).collect::<Result<_, _>>()? })
    }

    /// Checks the Host header against DNS rebinding, and the origin against cross-site requests.
    pub(crate) fn check(&self, method: &Method, headers: &HeaderMap) -> Result<(), Rejection> {
        let header = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
        let host = header(HOST.as_str()).and_then(authority).filter(|host| self.serves(host.host()));
        let host = host.ok_or(Rejection::Host)?;
        let is_permitted = match header(ORIGIN.as_str()) {
            Some(origin) => {
                let origin = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
                origin.and_then(authority).is_some_and(|origin| origin == host || self.allowed.contains(&origin))
            }
            // Browsers send an origin with every POST. Another site may link to a page, but not load it.
            None => {
                let is_foreign = matches!(header("sec-fetch-site"), Some("cross-site" | "same-site"));
                method.is_safe() && (!is_foreign || header("sec-fetch-dest") == Some("document"))
            }
        };
        if is_permitted { Ok(()) } else { Err(Rejection::Origin) }
    }

    /// DNS rebinding needs a name that another party controls, so an IP address is always accepted. The port is
    /// ignored, because tunnels and containers change it.
    fn serves(&self, host: &str) -> bool {
        host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || host.eq_ignore_ascii_case("localhost")
            || self.listen.iter().chain(&self.allowed).any(|known| known.host().eq_ignore_ascii_case(host))
    }
}

fn authority(text: &str) -> Option<Authority> {
    text.parse().ok().filter(|_| !text.contains('@'))
}
