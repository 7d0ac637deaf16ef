//! TLS and SASL as Bitnami's image configures them. Its default password is not copied: a user exists only if a variable gives
//! its password.

use std::collections::BTreeMap;

use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::jaas::Entry;

use super::{Defaults, KEYSTORE, PEM_KEY, TRUSTSTORE};
use crate::config::listener::Listeners;
use crate::config::sources::mounts;

pub(super) const CLIENT_PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const TLS_TYPE: &str = "KAFKA_TLS_TYPE";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";

/// Completes the settings of the listeners with TLS from the files in `certs/`.
pub(super) fn set_tls(defaults: &mut Defaults<'_>, listeners: &[&str]) {
    let env = defaults.env;
    let file = |name: &str| mounts::bitnami_file(env, &format!("certs/kafka.{name}"));
    let kind = defaults.variable(TLS_TYPE).map_or_else(|| "JKS".to_owned(), |kind| kind.trim().to_ascii_uppercase());
    let extension = match kind.as_str() {
        "JKS" => "jks",
        "PEM" => "pem",
        _ => return defaults.fail(TLS_TYPE, format!("{TLS_TYPE}={kind} must be JKS or PEM.")),
    };
    let keystore = file(&format!("keystore.{extension}"));
    if let Some(keystore) = &keystore {
        defaults.set("ssl.keystore.type", &kind, TLS_TYPE);
        if kind == "JKS" {
            defaults.set(KEYSTORE, keystore, TLS_TYPE);
        } else if !defaults.is_given(KEYSTORE) {
            let key = file("keystore.key").unwrap_or_else(|| keystore.clone());
            for (setting, path) in [(PEM_KEY, &key), ("ssl.keystore.certificate.chain", keystore)] {
                if let Some(pem) = defaults.read(TLS_TYPE, path) {
                    defaults.set(setting, &pem, TLS_TYPE);
                }
            }
        }
    }
    let truststore = defaults.variable("KAFKA_TLS_TRUSTSTORE_FILE");
    if let Some(truststore) = truststore.or_else(|| file(&format!("truststore.{extension}"))) {
        defaults.set("ssl.truststore.type", &kind, TLS_TYPE);
        defaults.set(TRUSTSTORE, &truststore, TLS_TYPE);
    }
    const PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
    if let Some(password) = defaults.variable(PASSWORD) {
        let keys = ["ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"];
        for key in if kind == "JKS" { &keys[..] } else { &keys[..1] } {
            defaults.set(key, &password, PASSWORD);
        }
    }
    if let Some(client_auth) = defaults.variable(CLIENT_AUTH).or_else(|| keystore.map(|_| "required".to_owned())) {
        defaults.set("ssl.client.auth", &client_auth, CLIENT_AUTH);
    }
    for listener in listeners {
        let variable = format!("KAFKA_TLS_{listener}_CLIENT_AUTH");
        if let Some(client_auth) = defaults.variable(&variable) {
            defaults.set(&format!("{}ssl.client.auth", prefix(listener)), &client_auth, &variable);
        }
    }
}

fn prefix(listener: &str) -> String {
    format!("listener.name.{}.", listener.to_ascii_lowercase())
}

#[derive(Clone)]
struct User {
    name: String,
    password: String,
}

fn client_users(defaults: &mut Defaults<'_>) -> Vec<User> {
    let split = |text: String| -> Vec<String> {
        let items = text.split(|c: char| c == ',' || c == ';' || c.is_whitespace());
        items.filter(|item| !item.is_empty()).map(str::to_owned).collect()
    };
    let Some(passwords) = defaults.variable(CLIENT_PASSWORDS).map(split) else { return Vec::new() };
    let names = split(defaults.variable("KAFKA_CLIENT_USERS").unwrap_or_else(|| "user".to_owned()));
    if names.len() != passwords.len() {
        let (names, passwords) = (names.len(), passwords.len());
        let message = format!(
            "KAFKA_CLIENT_USERS has {names} entries and {CLIENT_PASSWORDS} has {passwords}: give each user one password."
        );
        defaults.fail(CLIENT_PASSWORDS, message);
    }
    names.into_iter().zip(passwords).map(|(name, password)| User { name, password }).collect()
}

/// The user of `KAFKA_ROLE_USER` and `KAFKA_ROLE_PASSWORD`.
fn node_user(defaults: &mut Defaults<'_>, role: &str, default_name: &str) -> Option<User> {
    let password = defaults.variable(&format!("KAFKA_{role}_PASSWORD"))?;
    let name = defaults.variable(&format!("KAFKA_{role}_USER")).unwrap_or_else(|| default_name.to_owned());
    Some(User { name, password })
}

/// The value of `sasl.jaas.config` with which a node authenticates as `own`, and accepts `users` for PLAIN.
fn jaas_setting(mechanism: Mechanism, own: Option<&User>, users: &[User]) -> String {
    let mut options = BTreeMap::new();
    if let Some(own) = own {
        options.insert("username".to_owned(), own.name.as_str().into());
        options.insert("password".to_owned(), own.password.as_str().into());
    }
    if mechanism == Mechanism::Plain {
        options.extend(users.iter().map(|user| (format!("user_{}", user.name), user.password.as_str().into())));
    }
    Entry { module: mechanism.login_module().to_owned(), options }.to_setting()
}

/// Completes the settings of the listeners with SASL, and returns the first SCRAM users.
pub(super) fn set_sasl(
    defaults: &mut Defaults<'_>,
    with_sasl: &[&str],
    listeners: &Listeners,
    has_jaas_file: bool,
) -> Vec<Credentials> {
    defaults.set(MECHANISMS, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "KAFKA_CFG_SASL_ENABLED_MECHANISMS");
    let clients = client_users(defaults);
    let broker = node_user(defaults, "INTER_BROKER", "user");
    let controller = node_user(defaults, "CONTROLLER", "controller_user");
    let mut scram_users = BTreeMap::new();
    for listener in with_sasl {
        let prefix = prefix(listener);
        let own_mechanisms = format!("{prefix}{MECHANISMS}");
        let is_controller = listeners.clients.iter().all(|other| *other.name != **listener);
        let (own, mut users, variable) = if is_controller {
            (controller.as_ref(), Vec::new(), "KAFKA_CONTROLLER_PASSWORD")
        } else {
            (broker.as_ref().filter(|_| listeners.inter_broker == *listener), clients.clone(), CLIENT_PASSWORDS)
        };
        users.extend(own.cloned());
        let to_controllers = defaults.values.given("sasl.mechanism.controller.protocol").map(str::to_owned);
        if let Some(mechanism) = to_controllers.filter(|_| is_controller && own.is_some()) {
            defaults.set(&own_mechanisms, &mechanism, variable);
        }
        let enabled =
            defaults.values.list(if defaults.is_given(&own_mechanisms) { &own_mechanisms } else { MECHANISMS });
        let mechanisms = enabled.iter().filter_map(|name| Mechanism::from_name(name));
        for mechanism in mechanisms.filter(|mechanism| !matches!(mechanism, Mechanism::OAuthBearer | Mechanism::Gssapi))
        {
            if mechanism != Mechanism::Plain {
                scram_users.extend(users.iter().map(|user| ((mechanism, user.name.clone()), user.password.clone())));
            }
            let key = format!("{prefix}{}.{JAAS}", mechanism.name().to_ascii_lowercase());
            if has_jaas_file
                || [key.as_str(), format!("{prefix}{JAAS}").as_str(), JAAS].iter().any(|key| defaults.is_given(key))
            {
                continue;
            }
            if !users.is_empty() {
                defaults.set(&key, &jaas_setting(mechanism, own, &users), variable);
            } else if mechanism == Mechanism::Plain
                && listeners.controllers.iter().chain(&listeners.clients).any(|own| *own.name == **listener)
            {
                let message =
                    format!("Listener {listener} has no users, and Jackdaw has no default password: set {variable}.");
                defaults.fail(variable, message);
            }
        }
    }
    let credentials = |((mechanism, name), password): ((Mechanism, String), String)| Credentials::Password {
        mechanism,
        name,
        password: password.into(),
        is_token: false,
    };
    scram_users.into_iter().map(credentials).collect()
}
