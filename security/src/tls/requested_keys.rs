//! Finds the inline keys in the settings of a request, and checks what decrypting them would cost.

use std::collections::BTreeMap;

use super::key_cost::check_pem;
use super::settings::{KEY, TlsError};
use crate::client::{JAAS, given};
use crate::sasl::jaas;

/// Checks the keys in the `requested` client properties or broker settings. A value that is `stored` already stays allowed.
///
/// # Errors
/// The first key whose derivation is too costly.
pub fn check(requested: &BTreeMap<String, String>, stored: Option<&BTreeMap<String, String>>) -> Result<(), TlsError> {
    let is_new = |name: &str| stored.and_then(|stored| stored.get(name)) != requested.get(name);
    let check_key = |place: &str, key: &str| {
        check_pem(key.as_bytes()).map_err(|fault| TlsError::Store { place: place.to_owned(), fault })
    };
    // A broker's setting has the prefix of a listener.
    for (name, key) in requested.iter().filter(|(name, _)| name.ends_with(KEY) && is_new(name)) {
        check_key(name, key)?;
    }
    // A login module has its own key for the token endpoint.
    let modules = given(requested, JAAS).filter(|_| is_new(JAAS)).and_then(|text| jaas::parse(text).ok());
    for key in modules.iter().flatten().filter_map(|module| module.option(KEY)) {
        check_key(&format!("{KEY} in {JAAS}"), key)?;
    }
    Ok(())
}
