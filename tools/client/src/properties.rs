//! Reads a file of Kafka's client properties, and reports its mistakes with their keys, values and lines.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use jackdaw_security::client::ClientSecurity;
use jackdaw_security::properties::{self, Pair};
use jackdaw_security::providers::{PROVIDERS, Providers};
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::jaas::file::JaasFile;
use jackdaw_security::sasl::kerberos;
use jackdaw_security::sasl::oauth::redacted_url;
use parking_lot::Mutex;

const JAAS: &str = "sasl.jaas.config";

/// The keys whose misspelling changes how a command connects.
const CONNECTION_KEYS: &[&str] = &[
    PROVIDERS,
    JAAS,
    kerberos::SERVICE_NAME,
    "sasl.mechanism",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.endpoint.url",
    "security.protocol",
    "ssl.cipher.suites",
    "ssl.crl.location",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Keys of librdkafka, and what Kafka's Java clients have in their place.
const LIBRDKAFKA_KEYS: &[(&str, &str)] = &[
    ("enable.ssl.certificate.verification", "ssl.truststore.location with the broker's CA"),
    ("sasl.kerberos.keytab", "the option keyTab of sasl.jaas.config"),
    ("sasl.kerberos.principal", "the option principal of sasl.jaas.config"),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("sasl.oauthbearer.client.id", "sasl.oauthbearer.client.credentials.client.id"),
    ("sasl.oauthbearer.client.secret", "sasl.oauthbearer.client.credentials.client.secret"),
    ("sasl.password", "the option password of sasl.jaas.config"),
    ("sasl.username", "the option username of sasl.jaas.config"),
    ("ssl.ca.location", "ssl.truststore.location with ssl.truststore.type=PEM"),
    ("ssl.ca.pem", "ssl.truststore.certificates"),
    ("ssl.certificate.location", "ssl.keystore.location with one PEM file of the key and the certificate"),
    ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ("ssl.key.location", "ssl.keystore.location with one PEM file of the key and the certificate"),
    ("ssl.key.pem", "ssl.keystore.key"),
];

/// The edit distance up to which an unknown key counts as a misspelling.
const MAX_TYPOS: usize = 2;

pub(crate) fn read_file(path: &str) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| error.to_string())
}

/// Reads the TLS and SASL settings of a file. Suspicious lines are part of the error, or else are printed as warnings.
pub fn read_security(path: &Path) -> Result<ClientSecurity, String> {
    read_connection(path).map(|(security, _)| security)
}

/// Like [`read_security`], and also returns the properties, with the credentials of the JAAS file. The file is read once,
/// because it may be a pipe.
pub fn read_connection(path: &Path) -> Result<(ClientSecurity, BTreeMap<String, String>), String> {
    read_connection_with(path, read_file)
}

/// Like [`read_connection`], with the function that reads keystores and truststores.
pub fn read_connection_with(
    path: &Path,
    read: impl Fn(&str) -> Result<Vec<u8>, String>,
) -> Result<(ClientSecurity, BTreeMap<String, String>), String> {
    let file = File::read(path)?;
    let properties = with_jaas_file(file.resolve()?).map_err(|error| file.explain(&error))?;
    let security = ClientSecurity::new(&properties, read).map_err(|error| file.explain(&error.to_string()))?;
    file.warn();
    Ok((security, properties))
}

/// Reads a file and resolves its references to config providers. Suspicious lines are printed as warnings.
pub fn read_properties(path: &Path) -> Result<BTreeMap<String, String>, String> {
    let file = File::read(path)?;
    file.warn();
    file.resolve()
}

/// The TLS and SASL settings of these properties.
pub fn security_of(properties: BTreeMap<String, String>) -> Result<ClientSecurity, String> {
    ClientSecurity::new(&with_jaas_file(properties)?, read_file).map_err(|error| error.to_string())
}

/// The value of `default.api.timeout.ms`, if these properties have it.
pub fn api_timeout(properties: &BTreeMap<String, String>) -> Result<Option<Duration>, String> {
    let Some(value) = properties.get("default.api.timeout.ms") else { return Ok(None) };
    let ms =
        value.trim().parse().map_err(|_| format!("Invalid value {value} for configuration default.api.timeout.ms"))?;
    Ok(Some(Duration::from_millis(ms)))
}

/// Without `sasl.jaas.config`, the credentials are those of the `KafkaClient` section in the JAAS file that `KAFKA_OPTS` names.
fn with_jaas_file(mut properties: BTreeMap<String, String>) -> Result<BTreeMap<String, String>, String> {
    let get = |key: &str| properties.get(key).map_or("", |value| value.trim());
    let env = environment();
    let module = match get("sasl.mechanism") {
        "" => Some(Mechanism::Gssapi.login_module()),
        name => Mechanism::from_name(name).map(Mechanism::login_module),
    };
    if get("security.protocol").to_ascii_uppercase().starts_with("SASL_")
        && get(JAAS).is_empty()
        && let Some(module) = module
        && let Some(path) = JaasFile::path_in(&env)
    {
        let file = JaasFile::load(&path, &env, read_file)?;
        if let Some(entry) = file.module(file.client_section(), module)? {
            properties.insert(JAAS.to_owned(), entry.to_setting());
        }
    }
    Ok(properties)
}

fn environment() -> BTreeMap<String, String> {
    let variables = std::env::vars_os();
    variables.filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?))).collect()
}

struct File<'a> {
    path: &'a Path,
    /// The last line of each key, in the order of the file.
    pairs: Vec<Pair>,
    providers: Providers,
}

impl<'a> File<'a> {
    fn read(path: &'a Path) -> Result<File<'a>, String> {
        let name = path.display();
        let bytes = std::fs::read(path).map_err(|error| format!("cannot read {name}: {error}"))?;
        let pairs = properties::parse(&bytes).map_err(|error| format!("{name}: {error}"))?;
        let by_key: BTreeMap<String, Pair> = pairs.into_iter().map(|pair| (pair.key.clone(), pair)).collect();
        let providers = Providers::new(|key| by_key.get(key).map(|pair| pair.value.as_str()));
        let mut pairs: Vec<Pair> = by_key.into_values().collect();
        pairs.sort_by_key(|pair| pair.line);
        Ok(File { path, pairs, providers })
    }

    fn place(&self, pair: &Pair) -> String {
        format!("{}:{}", self.path.display(), pair.line)
    }

    fn resolve(&self) -> Result<BTreeMap<String, String>, String> {
        let env = environment();
        let resolve = |pair: &Pair| match self.providers.resolve(&pair.value, &env, read_file) {
            Ok(value) => Ok((pair.key.clone(), value)),
            // The file may also serve other clients, whose settings need providers that only they have.
            Err(_) if !CONNECTION_KEYS.contains(&pair.key.as_str()) => Ok((pair.key.clone(), pair.value.clone())),
            Err(reason) => Err(format!("{}: {}: {reason}", self.place(pair), pair.key)),
        };
        self.pairs.iter().map(resolve).collect()
    }

    /// One message for each line that probably does not do what its author intended.
    fn suspicious_lines(&self) -> impl Iterator<Item = String> {
        self.pairs.iter().filter_map(|pair| {
            let problem = if !CONNECTION_KEYS.contains(&pair.key.as_str()) {
                unknown_key(&pair.key)?
            } else if properties::is_quoted(&pair.value) {
                "the quotes are part of the value; remove them".to_owned()
            } else {
                self.providers.undeclared(&pair.value)?
            };
            Some(format!("{}: {}={}: {problem}", self.place(pair), pair.key, shown_value(pair)))
        })
    }

    /// Prints each warning once, although a command may read its file several times.
    fn warn(&self) {
        static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        for line in self.suspicious_lines().filter(|line| PRINTED.lock().insert(line.clone())) {
            // There is nowhere to report that standard error is closed.
            let _ = writeln!(io::stderr(), "jackdaw: warning: {}", jackdaw_security::text::escape(&line));
        }
    }

    /// An error that begins with a key, with the line of that key and the suspicious lines.
    fn explain(&self, error: &str) -> String {
        let key = error.split(['=', ':', ' ']).next().unwrap_or_default();
        let pair = self.pairs.iter().find(|pair| pair.key == key);
        let place = pair.map_or_else(|| self.path.display().to_string(), |pair| self.place(pair));
        let causes: String = self.suspicious_lines().map(|line| line + ". ").collect();
        format!("{causes}{place}: {error}")
    }
}

fn unknown_key(key: &str) -> Option<String> {
    if let Some((_, replacement)) = LIBRDKAFKA_KEYS.iter().find(|(name, _)| *name == key) {
        return Some(format!("this key of librdkafka is ignored; use {replacement}"));
    }
    let normal = key.to_ascii_lowercase().replace(['_', '-'], ".");
    let distances = CONNECTION_KEYS.iter().map(|known| (strsim::osa_distance(&normal, known), known));
    let (_, nearest) = distances.min().filter(|(distance, _)| *distance <= MAX_TYPOS)?;
    Some(format!("this unknown key is ignored; did you mean {nearest}?"))
}

/// The value, if the key shows that it is no secret, even when it is misspelled.
fn shown_value(pair: &Pair) -> String {
    const PUBLIC: [&str; 10] = [
        "algorithm",
        "id",
        "location",
        "mechanism",
        "protocol",
        "providers",
        "scope",
        "type",
        "username",
        "verification",
    ];
    let last = pair.key.rsplit(['.', '_', '-']).next().unwrap_or_default().to_ascii_lowercase();
    let value = pair.value.trim();
    if last == "url" {
        redacted_url(value)
    } else if PUBLIC.iter().any(|word| strsim::osa_distance(&last, word) <= word.len() / 4) {
        value.to_owned()
    } else {
        "(hidden)".to_owned()
    }
}
