//! Gives the HTTP clients of a store the process's resolver, so that a slow or failed name server does not stop them.

use std::net::SocketAddr;
use std::sync::Arc;

use object_store::client::{DnsFuture, DnsResolver, HttpClient, HttpConnector, ReqwestConnector};
use object_store::{ClientConfigKey, ClientOptions};
use rand::seq::SliceRandom;

/// Unlike `with_client_options`, a connector keeps the options that the environment has set.
#[derive(Debug)]
pub(super) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let shuffles = options.get_config_value(&ClientConfigKey::RandomizeAddresses).as_deref() != Some("false");
        ReqwestConnector::default().connect(&options.clone().with_dns_resolver(Arc::new(Resolver { shuffles })))
    }
}

#[derive(Debug)]
struct Resolver {
    /// Spreads the connections over the store's servers.
    shuffles: bool,
}

impl DnsResolver for Resolver {
    fn resolve(&self, host: &str) -> DnsFuture {
        let (host, shuffles) = (host.to_owned(), self.shuffles);
        Box::pin(async move {
            let mut addresses = Vec::from_iter(jackdaw_dns::resolve(&host, 0).await?.iter().map(SocketAddr::ip));
            if shuffles {
                addresses.shuffle(&mut rand::rng());
            }
            Ok(addresses)
        })
    }
}
