//! The client properties that brokers use for the source: those of `--from-config`, with the stores inlined as PEM, so
//! that no broker needs the files.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jackdaw_security::tls::store::{self, Identity};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

type Properties = BTreeMap<String, String>;

const PROTOCOL: &str = "security.protocol";
const KEYSTORE: &str = "ssl.keystore.location";
const TRUSTSTORE: &str = "ssl.truststore.location";
const CRL: &str = "ssl.crl.location";
const TRUSTED: &str = "ssl.truststore.certificates";
const KEYSTORE_PASSWORD: &str = "ssl.keystore.password";
const KEY_PASSWORD: &str = "ssl.key.password";
const TRUSTSTORE_PASSWORD: &str = "ssl.truststore.password";

/// Reads a file of Kafka's client properties, and the stores that it names.
pub(super) fn read(path: &Path) -> Result<Properties, String> {
    let (_, properties) = jackdaw_client::read_connection(path)?;
    let read = |path: &str| std::fs::read(path).map_err(|error| error.to_string());
    inline(properties, read).map_err(|error| format!("{}: {error}", path.display()))
}

/// Keeps the client id and the settings that the security protocol uses, and replaces each store with its contents.
fn inline(mut properties: Properties, read: impl Fn(&str) -> Result<Vec<u8>, String>) -> Result<Properties, String> {
    let protocol = properties.get(PROTOCOL).map(|protocol| protocol.trim().to_ascii_uppercase()).unwrap_or_default();
    properties.retain(|name, _| {
        [PROTOCOL, "client.id"].contains(&name.as_str())
            || name.starts_with("ssl.") && protocol.ends_with("SSL")
            || name.starts_with("sasl.") && protocol.starts_with("SASL")
    });
    let failed = |setting: &str, path: &str, error: &dyn std::fmt::Display| format!("{setting}={path}: {error}");

    if let Some(path) = take(&mut properties, CRL) {
        return Err(failed(CRL, &path, &"a mirror does not check revocation lists: remove this setting"));
    }

    let password = take(&mut properties, TRUSTSTORE_PASSWORD);
    if let Some(path) = take(&mut properties, TRUSTSTORE)
        && properties.get(TRUSTED).is_none_or(|text| text.trim().is_empty())
    {
        let bytes = read(&path).map_err(|error| failed(TRUSTSTORE, &path, &error))?;
        let trusted = store::trusted(&bytes, password.as_deref()).map_err(|error| failed(TRUSTSTORE, &path, &error))?;
        properties.insert(TRUSTED.to_owned(), certificates(&trusted));
        properties.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
    }

    let password = take(&mut properties, KEYSTORE_PASSWORD);
    if let Some(path) = take(&mut properties, KEYSTORE) {
        let key_password = take(&mut properties, KEY_PASSWORD);
        let bytes = read(&path).map_err(|error| failed(KEYSTORE, &path, &error))?;
        let identities = Identity::from_store(&bytes, password.as_deref(), key_password.as_deref())
            .map_err(|error| failed(KEYSTORE, &path, &error))?;
        let [identity] = identities.as_slice() else {
            let error =
                format!("it has {} keys, but a mirror stores one: use a keystore with only that key", identities.len());
            return Err(failed(KEYSTORE, &path, &error));
        };
        let label = match identity.key {
            PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
            PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
            _ => "PRIVATE KEY",
        };
        properties.insert("ssl.keystore.key".to_owned(), pem(label, identity.key.secret_der()));
        properties.insert("ssl.keystore.certificate.chain".to_owned(), certificates(&identity.chain));
        properties.insert("ssl.keystore.type".to_owned(), "PEM".to_owned());
    }
    Ok(properties)
}

/// Removes a setting, and returns its value unless that is empty.
fn take(properties: &mut Properties, name: &str) -> Option<String> {
    properties.remove(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

fn certificates(chain: &[CertificateDer<'_>]) -> String {
    chain.iter().map(|certificate| pem("CERTIFICATE", certificate)).collect()
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der))
}
