//! What a browser has to present, and which credentials the console then uses with the cluster.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;

use jackdaw_client::registry::Settings;
use jackdaw_client::{read_connection_with, read_properties};
use jackdaw_security::client::{ClientSecurity, Login};
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::{Mechanism, Secret};
use jackdaw_security::tls::Dialer;
use jackdaw_terminal::registry::{default_urls, properties_for};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use crate::options::Options;

const TOKEN_VARIABLE: &str = "JACKDAW_CONSOLE_TOKEN";
const MIN_TOKEN_LENGTH: usize = 16;
/// The choice of the sign-in form that tries several mechanisms.
pub(crate) const AUTOMATIC: &str = "Automatic";
/// PLAIN is last, because it sends the password itself.
const PASSWORD_MECHANISMS: [Mechanism; 3] = [Mechanism::ScramSha256, Mechanism::ScramSha512, Mechanism::Plain];

/// How the users of a console authenticate.
pub(crate) enum Access {
    /// They do not, which is allowed only on a loopback address, and only if the console has no credentials.
    Open(ClientSecurity),
    /// With one shared token. All sessions use the console's credentials.
    Token(Secret, ClientSecurity),
    /// With their SASL credentials. The console has none of its own.
    Kafka(KafkaAuth),
}

/// The connection settings of sessions that bring their own SASL credentials.
pub(crate) struct KafkaAuth {
    transport: ClientSecurity,
    /// The choices of the sign-in form.
    pub(crate) mechanisms: Vec<Mechanism>,
    /// Whether [`AUTOMATIC`] leaves out PLAIN, which would expose a mistyped SCRAM password on the network.
    pub(crate) skips_plain: bool,
}

/// Everything that an [`Access`] is built from. It is read once, at startup, so that a restarted console needs neither the
/// broker's environment nor files that were pipes or have changed since. Only TLS files are reread. It holds secrets.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct AccessInputs {
    token: Option<String>,
    kafka_auth: bool,
    pub(crate) registry_urls: Option<String>,
    /// The client properties, with their references resolved.
    properties: BTreeMap<String, String>,
    /// The keystores and truststores, by path.
    files: RefCell<BTreeMap<String, Vec<u8>>>,
}

impl AccessInputs {
    fn read_file(&self, path: &str) -> Result<Vec<u8>, String> {
        let mut files = self.files.borrow_mut();
        if !files.contains_key(path) {
            files.insert(path.to_owned(), std::fs::read(path).map_err(|error| error.to_string())?);
        }
        Ok(files[path].clone())
    }

    /// Rereads the TLS files, and returns the paths of those that have changed. A pipe or an unreadable file keeps its
    /// contents.
    pub(crate) fn reread_files(&mut self) -> Vec<String> {
        let mut changed = Vec::new();
        for (path, contents) in self.files.get_mut() {
            if Path::new(path).is_file()
                && let Ok(current) = std::fs::read(path)
                && current != *contents
            {
                *contents = current;
                changed.push(path.clone());
            }
        }
        changed
    }

    /// The Schema Registry that the options name.
    pub(crate) fn registry(&self, access: &Access) -> Result<Option<Settings>, String> {
        self.registry_urls.as_deref().map(|urls| self.registry_at(urls, access)).transpose()
    }

    /// The registry URLs of the environment or the properties. Those may be meant for other programs, so a mistake there
    /// does not fail startup, and the passwords of users are not sent there.
    pub(crate) fn default_registry(&self, access: &Access) -> Option<String> {
        if self.kafka_auth {
            return None;
        }
        self.if_usable(default_urls(&self.properties).inspect_err(|error| warn_of_registry(error)).ok()??, access)
    }

    /// Registry URLs that no option has named. If the properties do not suit them, the console starts without schemas.
    pub(crate) fn if_usable(&self, urls: String, access: &Access) -> Option<String> {
        self.registry_at(&urls, access).inspect_err(|error| warn_of_registry(error)).ok()?;
        Some(urls)
    }

    fn registry_at(&self, urls: &str, access: &Access) -> Result<Settings, String> {
        let mut properties = properties_for(urls, &self.properties);
        if self.kafka_auth {
            // A session must not get the permissions of the console's credentials or of its certificate for Kafka.
            properties.retain(|key, _| !key.contains(".auth.") && !key.starts_with("ssl.keystore."));
        }
        Settings::new(urls, &properties, access.security().login.as_ref(), &|path| self.read_file(path))
    }

    fn security(&self, properties: &BTreeMap<String, String>) -> Result<ClientSecurity, String> {
        ClientSecurity::new(properties, |path| self.read_file(path)).map_err(|error| error.to_string())
    }
}

impl Access {
    /// Reads the token and the client properties that the options name.
    pub(crate) fn read(options: &Options) -> Result<(Access, AccessInputs), String> {
        let (token, kafka_auth, prefix) = (read_token(options)?, options.kafka_auth, options.flag_prefix);
        if kafka_auth && token.is_some() {
            return Err(format!("a token and {prefix}kafka-auth exclude each other; remove one of them"));
        }
        let registry_urls = options.schema_registry.clone();
        let mut inputs = AccessInputs { token, kafka_auth, registry_urls, ..AccessInputs::default() };
        let Some(path) = &options.command_config else { return Ok((Access::new(&inputs)?, inputs)) };
        inputs.properties = match kafka_auth {
            true => read_properties(path)?,
            false => read_connection_with(path, |path| inputs.read_file(path))?.1,
        };
        Ok((Access::new(&inputs).map_err(|error| format!("{}: {error}", path.display()))?, inputs))
    }

    pub(crate) fn new(inputs: &AccessInputs) -> Result<Access, String> {
        if inputs.kafka_auth {
            return KafkaAuth::new(inputs).map(Access::Kafka);
        }
        let security = inputs.security(&inputs.properties)?;
        Ok(match &inputs.token {
            Some(token) => Access::Token(token.as_str().into(), security),
            None => Access::Open(security),
        })
    }

    /// Requires a random token if the console would otherwise lend credentials to every user, and returns that token.
    pub(crate) fn protect_credentials(&mut self, inputs: &mut AccessInputs) -> Result<Option<String>, String> {
        // This also reads the registry's TLS stores for a child process.
        let registry = inputs.registry(self)?;
        let Access::Open(security) = self else { return Ok(None) };
        let has_credentials = security.login.is_some()
            || security.tls.as_ref().is_some_and(Dialer::has_certificate)
            || registry.as_ref().is_some_and(Settings::has_credentials);
        if has_credentials {
            // The generator of `rand::random` is cryptographically secure.
            inputs.token = Some(format!("{:032x}", rand::random::<u128>()));
            *self = Access::new(inputs)?;
        }
        Ok(inputs.token.clone())
    }

    /// The settings that connections have before any sign-in.
    pub(crate) fn security(&self) -> &ClientSecurity {
        match self {
            Access::Open(security) | Access::Token(_, security) => security,
            Access::Kafka(kafka) => &kafka.transport,
        }
    }

    /// Resolves the address to listen on, and rejects it if other machines could use it without authentication.
    pub(crate) fn permitted_addresses(&self, options: &Options) -> Result<Vec<SocketAddr>, String> {
        let Options { listen, flag_prefix: prefix, .. } = options;
        let addresses = listen.to_socket_addrs().map_err(|error| {
            format!("the console cannot listen on {listen}: {error}; write HOST:PORT, such as 127.0.0.1:8080")
        })?;
        let addresses: Vec<SocketAddr> = addresses.collect();
        if matches!(self, Access::Open(_)) && !addresses.iter().all(|address| address.ip().is_loopback()) {
            return Err(format!(
                "{listen} is not a loopback address, so the console requires authentication: set {TOKEN_VARIABLE}, \
                 or pass {prefix}token-file FILE or {prefix}kafka-auth"
            ));
        }
        Ok(addresses)
    }
}

impl KafkaAuth {
    /// Takes the TLS settings and the mechanisms from the client properties, and ignores their SASL credentials.
    fn new(inputs: &AccessInputs) -> Result<KafkaAuth, String> {
        let mut properties = inputs.properties.clone();
        if let Some(protocol) = properties.get_mut("security.protocol") {
            *protocol = protocol.trim().to_ascii_uppercase().trim_start_matches("SASL_").to_owned();
        }
        let mut mechanisms = PASSWORD_MECHANISMS.to_vec();
        let listed = properties.get("sasl.mechanism");
        if let Some(list) = listed {
            let names = BTreeSet::from_iter(list.split(',').map(str::trim));
            mechanisms.retain(|known| names.contains(known.name()));
            if mechanisms.len() < names.len() {
                return Err(format!("sasl.mechanism={list}: signing in needs PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"));
            }
        }
        let transport = inputs.security(&properties)?;
        Ok(KafkaAuth { skips_plain: listed.is_none() && transport.tls.is_none(), transport, mechanisms })
    }

    /// The credentials to try for a choice of the form, in order. Empty if the form does not offer it.
    pub(crate) fn logins(&self, choice: &str, user: &str, password: &str) -> Vec<Login> {
        let is_selected = |mechanism: &Mechanism| match choice {
            AUTOMATIC => !self.skips_plain || *mechanism != Mechanism::Plain,
            _ => mechanism.name() == choice,
        };
        let credentials = |mechanism| Credentials::Password {
            mechanism,
            name: user.to_owned(),
            password: password.into(),
            is_token: false,
        };
        self.mechanisms.iter().copied().filter(is_selected).map(credentials).map(Login::With).collect()
    }
}

fn warn_of_registry(error: &dyn std::fmt::Display) {
    tracing::warn!("console: schemas are off: {error}");
}

fn read_token(options: &Options) -> Result<Option<String>, String> {
    let (source, token) = match (&options.token_file, std::env::var_os(TOKEN_VARIABLE)) {
        (Some(path), _) => {
            let token = std::fs::read_to_string(path);
            (path.display().to_string(), token.map_err(|error| format!("cannot read {}: {error}", path.display()))?)
        }
        (None, Some(token)) => (TOKEN_VARIABLE.to_owned(), token.to_string_lossy().into_owned()),
        (None, None) => return Ok(None),
    };
    if token.trim().chars().count() < MIN_TOKEN_LENGTH {
        return Err(format!(
            "the token in {source} has fewer than {MIN_TOKEN_LENGTH} characters; `openssl rand -hex 24` creates a good one"
        ));
    }
    Ok(Some(token.trim().into()))
}

/// Compares two secrets in a time that does not depend on where they differ.
pub(crate) fn is_same_secret(left: &str, right: &str) -> bool {
    left.as_bytes().ct_eq(right.as_bytes()).into()
}
