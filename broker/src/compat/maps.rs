//! Released methods that take a `BTreeMap`. A field of `Access` coerces to their arguments. They copy all entries.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::metadata::access::DelegationToken;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::acl::Acl;
use uuid::Uuid;

use crate::authentication::tokens::{Refused, Tokens, Told};
use crate::topics::Topics;

/// Delegation tokens by id.
pub type Known = BTreeMap<String, DelegationToken>;

impl Topics {
    /// Whether `acls` was taken from an image whose ACLs are still the published ones.
    pub fn has_acls(&self, acls: &Arc<BTreeMap<Uuid, Acl>>) -> bool {
        let image = self.image();
        let published: &Arc<BTreeMap<Uuid, Acl>> = &image.access.acls;
        Arc::ptr_eq(published, acls)
    }
}

impl Tokens {
    /// The new expiry time of the token with this HMAC, and its record. A period of 0 or less selects the default.
    pub fn renew(
        &self,
        tokens: &Known,
        who: &Principal,
        (hmac, period_ms): (&[u8], i64),
        now_ms: i64,
    ) -> Result<(i64, Record), Refused> {
        self.renew_in(&tokens.clone().into(), who, (hmac, period_ms), now_ms)
    }

    /// Like [`Tokens::renew`], but a negative period removes the token.
    pub fn expire(
        &self,
        tokens: &Known,
        who: &Principal,
        (hmac, period_ms): (&[u8], i64),
        now_ms: i64,
    ) -> Result<(i64, Record), Refused> {
        self.expire_in(&tokens.clone().into(), who, (hmac, period_ms), now_ms)
    }

    /// The tokens of these owners, or of all, that name the principal or that `may_see` allows.
    pub fn describe(
        &self,
        tokens: &Known,
        who: &Principal,
        owners: Option<&[Principal]>,
        may_see: impl Fn(&str, &Principal) -> bool,
    ) -> Result<Vec<Told>, Refused> {
        self.describe_in(&tokens.clone().into(), who, owners, may_see)
    }
}

#[cfg(test)]
mod tests;
