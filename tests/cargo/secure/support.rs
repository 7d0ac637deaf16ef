//! What the modules here begin with: a certificate authority and its certificates, a broker with some listeners and settings, and
//! clients that come over TLS.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_test_support::{Broker, Client, Options, PATIENCE};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use tempfile::TempDir;

/// The setting with which a listener without signing keys accepts unsigned OAUTHBEARER tokens.
pub(crate) const UNSIGNED_TOKENS: (&str, &str) = (
    "sasl.server.callback.handler.class",
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
);

/// Who signs certificates.
pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
}

/// A certificate with those that vouch for it, and its key; both as PEM.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) chain: String,
    pub(crate) key: String,
}

impl Authority {
    pub(crate) fn new(name: &str) -> Authority {
        Authority::with(name, |_| {})
    }

    /// An authority whose own certificate has these changes.
    pub(crate) fn with(name: &str, change: impl FnOnce(&mut CertificateParams)) -> Authority {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        change(&mut params);
        Authority { issuer: CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap() }
    }

    /// Its own certificate, as PEM: what others trust.
    pub(crate) fn pem(&self) -> String {
        self.issuer.pem()
    }

    /// A certificate for `CN=name`, good for a server on this machine and for a client.
    pub(crate) fn issue(&self, name: &str) -> Identity {
        self.issue_with(name, |_| {})
    }

    /// The same with something changed.
    pub(crate) fn issue_with(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Identity {
        let names = ["localhost", "127.0.0.1"].map(str::to_owned);
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        Identity { chain: certificate.pem(), key: key.serialize_pem() }
    }

    /// A list that revokes the certificates with these serial numbers, as PEM.
    pub(crate) fn revocation_list(&self, serials: &[u64]) -> String {
        let entry = |serial: &u64| rcgen::RevokedCertParams {
            serial_number: (*serial).into(),
            revocation_time: rcgen::date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let params = rcgen::CertificateRevocationListParams {
            this_update: rcgen::date_time_ymd(2020, 1, 1),
            next_update: rcgen::date_time_ymd(2100, 1, 1),
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: serials.iter().map(entry).collect(),
            key_identifier_method: rcgen::KeyIdMethod::Sha256,
        };
        params.signed_by(&self.issuer).unwrap().pem().unwrap()
    }

    /// A client that trusts this authority, and says who it is if it has a certificate.
    pub(crate) fn client(&self, identity: Option<&Identity>) -> Arc<ClientConfig> {
        self.client_with(jackdaw_security::tls::cryptography(), identity)
    }

    /// The same with other cryptography.
    pub(crate) fn client_with(&self, provider: CryptoProvider, identity: Option<&Identity>) -> Arc<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(self.pem().as_bytes()).unwrap()).unwrap();
        let builder =
            ClientConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions().unwrap();
        let builder = builder.with_root_certificates(roots);
        Arc::new(match identity {
            None => builder.with_no_client_auth(),
            Some(Identity { chain, key }) => {
                let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).map(Result::unwrap).collect();
                builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap()).unwrap()
            }
        })
    }
}

impl Identity {
    /// Both in one text, as `ssl.keystore.location` takes it.
    pub(crate) fn pem(&self) -> String {
        format!("{}{}", self.key, self.chain)
    }

    /// The certificate alone.
    pub(crate) fn certificate(&self) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(self.chain.as_bytes()).unwrap()
    }
}

/// Files that settings name. They go with the test.
pub(crate) struct Files(TempDir);

impl Files {
    pub(crate) fn new() -> Files {
        Files(TempDir::new().unwrap())
    }

    /// Writes one at once, as who renews certificates should; its path.
    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let (path, beside) = (self.0.path().join(name), self.0.path().join("new"));
        std::fs::write(&beside, content).unwrap();
        std::fs::rename(&beside, &path).unwrap();
        path.to_str().unwrap().to_owned()
    }
}

/// A broker with a listener of each of these names (the first one is to be PLAINTEXT) on free ports, and these settings.
pub(crate) fn start(listeners: &[&str], settings: &[(&str, &str)]) -> Broker {
    options(listeners, settings).start()
}

/// The same, not started yet.
pub(crate) fn options(listeners: &[&str], settings: &[(&str, &str)]) -> Options {
    let options = settings.iter().fold(Options::new(), |options, (key, value)| options.set(key, value));
    let listen = |options: Options, name: &&str| options.argument("--listen").argument(format!("{name}://127.0.0.1:0"));
    listeners.iter().fold(options, listen)
}

/// Where a listener of that name is.
pub(crate) fn address_of(broker: &Broker, listener: &str) -> SocketAddr {
    let said = broker.said();
    let ready = said.lines().find_map(|line| line.strip_prefix("ready: listening on ")).unwrap();
    let address = ready.split(", ").find_map(|place| place.strip_prefix(listener)?.strip_prefix("://"));
    address.unwrap_or_else(|| panic!("no listener {listener} in: {ready}")).parse().unwrap()
}

/// Shakes hands, and waits until it is clear that the broker took this client, or why it did not.
pub(crate) fn handshake(address: SocketAddr, config: &Arc<ClientConfig>) -> Result<ClientConnection, String> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut tls = ClientConnection::new(config.clone(), ServerName::try_from("localhost").unwrap()).unwrap();
    while tls.is_handshaking() {
        tls.complete_io(&mut stream).map_err(|error| error.to_string())?;
    }
    // With TLS 1.3 the client is done before the server has seen its certificate: only an answer tells.
    let api_versions = b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff";
    let mut stream_over_tls = rustls::Stream::new(&mut tls, &mut stream);
    stream_over_tls.write_all(api_versions).map_err(|error| error.to_string())?;
    stream_over_tls.read_exact(&mut [0; 8]).map_err(|error| error.to_string())?;
    Ok(tls)
}

/// A client whose bytes go to the broker over TLS.
pub(crate) fn over_tls(address: SocketAddr, config: Arc<ClientConfig>) -> Client {
    let door = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::connect(door.local_addr().unwrap());
    let (plain, _) = door.accept().unwrap();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async move {
            plain.set_nonblocking(true).unwrap();
            let mut plain = tokio::net::TcpStream::from_std(plain).unwrap();
            plain.set_nodelay(true).unwrap();
            let connector = tokio_rustls::TlsConnector::from(config);
            let connect = async {
                let stream = tokio::net::TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                connector.connect(ServerName::try_from("localhost").unwrap(), stream).await
            };
            // A broker that refuses or leaves closes the client's connection too.
            let Ok(Ok(mut tls)) = tokio::time::timeout(PATIENCE, connect).await else { return };
            let _ = tokio::io::copy_bidirectional(&mut plain, &mut tls).await;
        });
        runtime.shutdown_timeout(Duration::ZERO);
    });
    client
}
