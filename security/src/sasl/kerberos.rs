//! The settings of SASL GSSAPI: the options of `Krb5LoginModule`, and `sasl.kerberos.*`. The crate `jackdaw-kerberos` has the
//! exchange.

pub mod rules;

use std::collections::BTreeMap;
use std::time::Duration;

use super::Mechanism;
use super::jaas::Entry;
use super::jaas::file::system_properties;
use rules::Rules;

pub const LOGIN_MODULE: &str = Mechanism::Gssapi.login_module();
pub const SERVICE_NAME: &str = "sasl.kerberos.service.name";
/// The setting with the keytabs that a mirror may use.
pub const ALLOWED_KEYTABS: &str = "sasl.kerberos.mirror.allowed.keytabs";
const MIN_RELOGIN: &str = "sasl.kerberos.min.time.before.relogin";

/// A principal, and the file with its keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Keytab {
    pub path: String,
    pub principal: String,
}

/// GSSAPI on one listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    pub keytab: Keytab,
    pub rules: Rules,
}

/// Where a client's tickets come from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tickets {
    Keytab(Keytab),
    /// A cache that `kinit` fills. The library has defaults for both fields.
    Cache {
        name: Option<String>,
        principal: Option<String>,
    },
}

/// The settings of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// The first component of the brokers' principals.
    pub service: String,
    pub tickets: Tickets,
    /// The shortest time between two replacements of rejected tickets.
    pub min_relogin: Duration,
}

fn option<'a>(module: &'a Entry, name: &str) -> Option<&'a str> {
    module.option(name).filter(|value| !value.is_empty())
}

fn is_set(module: &Entry, name: &str) -> bool {
    module.option(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

impl Keytab {
    /// Reads the options of a login module. The error names those that it needs.
    pub fn of(module: &Entry) -> Result<Keytab, String> {
        let (true, Some(path), Some(principal)) =
            (is_set(module, "useKeyTab"), option(module, "keyTab"), option(module, "principal"))
        else {
            return Err(format!("{LOGIN_MODULE} needs useKeyTab=true, keyTab=\"FILE\" and principal=\"NAME\""));
        };
        let path = ["file://", "file:", "FILE:"].iter().find_map(|prefix| path.strip_prefix(prefix)).unwrap_or(path);
        Ok(Keytab { path: path.to_owned(), principal: principal.to_owned() })
    }
}

impl Tickets {
    fn of(module: &Entry) -> Result<Tickets, String> {
        let owned = |name| option(module, name).map(str::to_owned);
        match Keytab::of(module) {
            Ok(keytab) => Ok(Tickets::Keytab(keytab)),
            Err(_) if is_set(module, "useTicketCache") => {
                Ok(Tickets::Cache { name: owned("ticketCache"), principal: owned("principal") })
            }
            Err(error) => Err(format!("{error}, or else useTicketCache=true")),
        }
    }
}

impl Client {
    /// Reads the settings. Without a login module, the client uses the default ticket cache.
    pub fn new<'a>(setting: impl Fn(&str) -> Option<&'a str>, module: Option<&'a Entry>) -> Result<Client, String> {
        let service = match (module.and_then(|module| option(module, "serviceName")), setting(SERVICE_NAME)) {
            (Some(one), Some(other)) if one != other => {
                return Err(format!(
                    "Conflicting serviceName values found in JAAS and Kafka configs: remove serviceName={one} or \
                     {SERVICE_NAME}={other}"
                ));
            }
            (one, other) => one.or(other).ok_or_else(|| {
                format!("No serviceName defined in either JAAS or Kafka config: set {SERVICE_NAME}, usually to kafka")
            })?,
        };
        if service.contains(['/', '@']) {
            return Err(format!("{SERVICE_NAME}={service} has a host or a realm: remove them"));
        }
        let min_relogin = setting(MIN_RELOGIN).unwrap_or("60000");
        let ms: i64 = min_relogin.parse().map_err(|_| format!("{MIN_RELOGIN}={min_relogin} is not a number"))?;
        Ok(Client {
            service: service.to_owned(),
            tickets: module.map_or(Ok(Tickets::Cache { name: None, principal: None }), Tickets::of)?,
            min_relogin: Duration::from_millis(ms.max(0).unsigned_abs()),
        })
    }

    /// Checks the settings of a mirror against the comma-separated list `allowed`. They come from a request, which must not borrow
    /// the identity of a broker.
    pub fn check_for_mirror(&self, allowed: &str) -> Result<(), String> {
        let Tickets::Keytab(Keytab { path, .. }) = &self.tickets else {
            return Err(format!("a mirror cannot use a ticket cache: give {LOGIN_MODULE} a keytab and a principal"));
        };
        if !path.is_empty() && allowed.split(',').any(|allowed| allowed.trim() == path) {
            return Ok(());
        }
        Err(format!(
            "keyTab={path} is not allowed: add the exact path to {ALLOWED_KEYTABS} in the configuration of each \
             controller, and restart them"
        ))
    }
}

/// The `krb5.conf` that the JVM options in these environment variables name.
pub fn config_file_in(env: &BTreeMap<String, String>) -> Option<String> {
    system_properties(env).remove("java.security.krb5.conf").filter(|path| !path.is_empty())
}
