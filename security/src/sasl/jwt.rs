//! Tokens of OAUTHBEARER: JSON Web Tokens, whom they name, and whether they hold now.

use std::collections::HashSet;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use p521::ecdsa::signature::Verifier;
use serde_json::{Map, Value};

const BAD_SIGNATURE: &str = "its signature is invalid";

type Claims = Map<String, Value>;

/// Whom a token names, and until when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    pub name: String,
    pub until_ms: i64,
}

/// Why a token is not taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// The key may be new: then the set of keys is to be read again.
    #[error("no key in the JWKS matches its header (kid {0:?})")]
    UnknownKey(Option<String>),
    #[error("it lacks a required scope")]
    Scope,
    #[error("{0}")]
    Other(String),
}

fn other(why: impl Into<String>) -> Invalid {
    Invalid::Other(why.into())
}

/// The public keys of who signs tokens: a JSON Web Key Set.
#[derive(Clone, Debug, Default)]
pub struct Keys(Vec<Jwk>);

impl Keys {
    /// Reads a set. Keys that sign nothing are passed over, and so are secret ones: such a set is public.
    pub fn parse(json: &[u8]) -> Result<Keys, String> {
        let set: Value = serde_json::from_slice(json).map_err(|error| format!("it is not JSON: {error}"))?;
        let keys = set.get("keys").and_then(Value::as_array).ok_or("it has no list named keys")?;
        let keys = keys.iter().filter_map(|key| serde_json::from_value::<Jwk>(normalized(key.clone())?).ok());
        let signs = |key: &Jwk| {
            !matches!(key.algorithm, AlgorithmParameters::OctetKey(_))
                && !matches!(key.common.public_key_use, Some(PublicKeyUse::Encryption))
        };
        let keys: Vec<Jwk> = keys.filter(signs).collect();
        if keys.is_empty() { Err("it has no public signing key".to_owned()) } else { Ok(Keys(keys)) }
    }

    /// Whether no set was read.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The claims of a token that one of the keys has signed.
    fn open(&self, token: &str) -> Result<Claims, Invalid> {
        let fields = token.split('.').next().and_then(json_part);
        let fields = fields.ok_or_else(|| other("it is not a signed JSON Web Token"))?;
        check_critical(&fields)?;
        if fields.get("alg").and_then(Value::as_str) == Some("ES512") {
            return self.open_es512(token, fields.get("kid").and_then(Value::as_str));
        }
        let header = jsonwebtoken::decode_header(token).map_err(|_| other("it is not a signed JSON Web Token"))?;
        let fits = |key: &&Jwk| {
            let is_of = |algorithm: KeyAlgorithm| algorithm.to_string().parse() == Ok::<Algorithm, _>(header.alg);
            (header.kid.is_none() || key.common.key_id == header.kid) && key.common.key_algorithm.is_none_or(is_of)
        };
        let mut validation = Validation::new(header.alg);
        (validation.validate_exp, validation.validate_aud) = (false, false);
        validation.required_spec_claims = HashSet::new();
        let mut failure = unknown_key(header.kid.as_deref());
        for key in self.0.iter().filter(fits) {
            // `jsonwebtoken` accepts an RSA key of any size.
            if matches!(&key.algorithm, AlgorithmParameters::RSA(rsa) if rsa.n.len() * 6 < 2048) {
                failure = other("its key in the JWKS is too weak: an RSA key needs at least 2048 bits");
                continue;
            }
            let Ok(decoding) = DecodingKey::from_jwk(key) else { continue };
            if let Ok(opened) = jsonwebtoken::decode::<Claims>(token, &decoding, &validation) {
                return Ok(opened.claims);
            }
            failure = other(BAD_SIGNATURE);
        }
        Err(failure)
    }

    /// The same for ECDSA on P-521, which `jsonwebtoken` lacks.
    fn open_es512(&self, token: &str, kid: Option<&str>) -> Result<Claims, Invalid> {
        let keys = self.0.iter().filter(|key| kid.is_none() || key.common.key_id.as_deref() == kid);
        let keys = keys.filter(|key| key.common.key_algorithm.is_none()).filter_map(|key| match &key.algorithm {
            AlgorithmParameters::EllipticCurve(point) if point.curve == EllipticCurve::P521 => {
                p521::ecdsa::VerifyingKey::from_sec1_bytes(&[vec![4], decode(&point.x)?, decode(&point.y)?].concat())
                    .ok()
            }
            _ => None,
        });
        let keys: Vec<_> = keys.collect();
        if keys.is_empty() {
            return Err(unknown_key(kid));
        }
        let claims = token.rsplit_once('.').and_then(|(message, signature)| {
            let signature = p521::ecdsa::Signature::from_slice(&decode(signature)?).ok()?;
            keys.iter().find(|key| key.verify(message.as_bytes(), &signature).is_ok())?;
            json_part(message.split_once('.')?.1)
        });
        claims.ok_or_else(|| other(BAD_SIGNATURE))
    }
}

fn unknown_key(kid: Option<&str>) -> Invalid {
    // The client chose it, and it is logged.
    Invalid::UnknownKey(kid.map(|kid| kid.chars().take(40).collect()))
}

/// Rewrites the numbers of a key in the form of RFC 7518. Providers that are written in Java publish them with a leading zero or
/// without one that a coordinate needs, and some in padded or standard base64. Kafka accepts all of these.
fn normalized(mut key: Value) -> Option<Value> {
    let key_fields = key.as_object_mut()?;
    let (numbers, len) = match (key_fields.get("kty")?.as_str()?, key_fields.get("crv").and_then(Value::as_str)) {
        ("RSA", _) => (&["n", "e"][..], 0usize),
        ("EC", Some("P-256")) => (&["x", "y"][..], 32),
        ("EC", Some("P-384")) => (&["x", "y"][..], 48),
        ("EC", Some("P-521")) => (&["x", "y"][..], 66),
        ("OKP", _) => (&["x"][..], 32),
        _ => return None,
    };
    for name in numbers {
        let field = key_fields.get_mut(*name)?;
        let bytes = decode(&field.as_str()?.replace('+', "-").replace('/', "_"))?;
        let digits = &bytes[bytes.iter().take_while(|byte| **byte == 0).count()..];
        *field = BASE64_URL_SAFE_NO_PAD.encode([&vec![0; len.saturating_sub(digits.len())], digits].concat()).into();
    }
    // `jsonwebtoken` does not know the name, and the curve implies it.
    if len == 66 && key_fields.get("alg").is_some_and(|name| name == "ES512") {
        key_fields.remove("alg");
    }
    Some(key)
}

/// What a signed token must say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rules {
    /// It is for one of these; none means that it may not say whom it is for.
    pub audience: Vec<String>,
    /// Who made it; none for anybody who has a key of the set.
    pub issuer: Option<String>,
    /// How far the clocks may be apart.
    pub skew_ms: i64,
    pub scope_claim: String,
    /// The claim that names the user.
    pub name_claim: String,
}

impl Rules {
    /// Checks a token at a time.
    pub fn check(&self, token: &str, keys: &Keys, now_ms: i64) -> Result<Token, Invalid> {
        let claims = keys.open(token)?;
        time(&claims, "iat")?.ok_or_else(|| other("it has no issue time (iat)"))?;
        let audience = texts(claims.get("aud"));
        if !self.audience.is_empty() && !audience.iter().any(|one| self.audience.contains(one)) {
            return Err(other(format!("its audience {audience:?} does not match sasl.oauthbearer.expected.audience")));
        }
        if self.audience.is_empty() && !audience.is_empty() {
            return Err(other(format!("its audience is {audience:?}: add that to sasl.oauthbearer.expected.audience")));
        }
        let issuer = claims.get("iss").and_then(Value::as_str);
        if self.issuer.is_some() && issuer != self.issuer.as_deref() {
            return Err(other(format!("its issuer {issuer:?} does not match sasl.oauthbearer.expected.issuer")));
        }
        let scopes = texts(claims.get(&self.scope_claim));
        let mut seen = HashSet::new();
        if scopes.iter().any(|scope| scope.trim().is_empty() || !seen.insert(scope.trim())) {
            return Err(other(format!("its {} contains a duplicate or empty scope", self.scope_claim)));
        }
        accept(&claims, &self.name_claim, self.skew_ms, now_ms)
    }
}

/// What a token that nobody has signed must say: for trials only.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsecured {
    pub name_claim: String,
    pub scope_claim: String,
    pub required_scope: Vec<String>,
    pub skew_ms: i64,
}

impl Unsecured {
    /// Checks a token at a time.
    pub fn check(&self, token: &str, now_ms: i64) -> Result<Token, Invalid> {
        let parts: Vec<&str> = token.splitn(4, '.').collect();
        let [header, claims, ""] = parts[..] else { return Err(other("it is not an unsigned JSON Web Token")) };
        let header = json_part(header).ok_or_else(|| other("its header is not JSON"))?;
        check_critical(&header)?;
        if header.get("alg").and_then(Value::as_str) != Some("none") {
            return Err(other("its header does not mark it as unsigned"));
        }
        let claims = json_part(claims).ok_or_else(|| other("its claims are not JSON"))?;
        if time(&claims, "iat")?.is_some_and(|issued| issued > now_ms.saturating_add(self.skew_ms)) {
            return Err(other("it was issued in the future"));
        }
        let scopes = texts(claims.get(&self.scope_claim));
        let scopes: HashSet<&str> = scopes.iter().flat_map(|scope| scope.split_whitespace()).collect();
        if !self.required_scope.iter().all(|required| scopes.contains(&required[..])) {
            return Err(Invalid::Scope);
        }
        accept(&claims, &self.name_claim, self.skew_ms, now_ms)
    }
}

/// Decodes the header or the claims of a token.
fn json_part(part: &str) -> Option<Claims> {
    serde_json::from_slice(&decode(part)?).ok()
}

fn decode(base64url: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(base64url.trim_end_matches('=')).ok()
}

/// RFC 7515, 4.1.11: a token with a critical extension that the recipient does not implement is invalid. None is implemented.
fn check_critical(header: &Claims) -> Result<(), Invalid> {
    if header.contains_key("crit") { Err(other("its header requires an unsupported extension (crit)")) } else { Ok(()) }
}

fn accept(claims: &Claims, name_claim: &str, skew_ms: i64, now_ms: i64) -> Result<Token, Invalid> {
    let until_ms = time(claims, "exp")?.ok_or_else(|| other("it has no expiration time (exp)"))?;
    if now_ms >= until_ms.saturating_add(skew_ms) {
        return Err(other("it has expired"));
    }
    if time(claims, "nbf")?.is_some_and(|from| now_ms.saturating_add(skew_ms) < from) {
        return Err(other("it is not valid yet"));
    }
    let name = claims.get(name_claim).and_then(Value::as_str).map(str::trim).filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| other(format!("its claim {name_claim} contains no principal name")))?;
    Ok(Token { name: name.to_owned(), until_ms })
}

/// A claim that counts seconds, in milliseconds.
fn time(claims: &Claims, name: &str) -> Result<Option<i64>, Invalid> {
    let Some(value) = claims.get(name) else { return Ok(None) };
    let seconds = value.as_f64().filter(|seconds| *seconds >= 0.0);
    let seconds = seconds.ok_or_else(|| other(format!("its claim {name} is not a timestamp")))?;
    Ok(Some((seconds * 1000.0) as i64))
}

/// A text, or a list of texts.
fn texts(value: Option<&Value>) -> Vec<String> {
    match value {
        Some(Value::String(one)) => vec![one.clone()],
        Some(Value::Array(several)) => several.iter().filter_map(|one| one.as_str().map(str::to_owned)).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
