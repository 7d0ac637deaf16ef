//! The data of the registry's API, and how users name a version.

use std::fmt;
use std::str::FromStr;

use jackdaw_schemas::{Dependency, Error, Format, Schema};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

/// A schema as a registry stores it. It is deserialized from the API's fields, and serialized to those of `--json`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Definition {
    #[serde(rename(serialize = "type", deserialize = "schemaType"), default, deserialize_with = "nullable")]
    pub format: Format,
    pub schema: String,
    #[serde(default, deserialize_with = "nullable")]
    pub references: Vec<Reference>,
    pub guid: Option<String>,
    pub metadata: Option<Value>,
    #[serde(rename(deserialize = "ruleSet"))]
    pub rule_set: Option<Value>,
}

impl Definition {
    pub(super) fn request(&self) -> Value {
        json!({ "schemaType": self.format, "schema": self.schema, "references": self.references })
    }
}

/// One version of a subject.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Versioned {
    pub subject: String,
    pub version: i32,
    pub id: i32,
    #[serde(flatten)]
    pub definition: Definition,
}

/// Written as `NAME=SUBJECT:VERSION`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

impl Reference {
    /// A reference that names no context stays in that of the referring subject.
    pub fn in_context_of(&self, referrer: &str) -> Reference {
        let context = if context_of(&self.subject).is_empty() { context_of(referrer) } else { "" };
        Reference { subject: format!("{context}{}", self.subject), ..self.clone() }
    }
}

impl FromStr for Reference {
    type Err = String;

    fn from_str(text: &str) -> Result<Reference, String> {
        match text.split_once('=').map(|(name, selector)| (name, selector.parse())) {
            Some((name, Ok(Selector { subject, version: Some(Version::Number(version)) }))) if !name.is_empty() => {
                Ok(Reference { name: name.to_owned(), subject, version })
            }
            _ => Err("write NAME=SUBJECT:VERSION with a version number, such as shop.Money=money:1".to_owned()),
        }
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}:{}", self.name, self.subject, self.version)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    Latest,
    Number(i32),
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Latest => f.write_str("latest"),
            Version::Number(number) => number.fmt(f),
        }
    }
}

/// Written as `SUBJECT[:VERSION]`. A subject may contain colons, so only a number or `latest` is a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selector {
    pub subject: String,
    pub version: Option<Version>,
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Selector, String> {
        let versioned = text.rsplit_once(':').filter(|(subject, _)| subject.len() >= context_of(text).len());
        let (subject, version) = match versioned {
            Some((subject, "latest" | "-1")) => (subject, Some(Version::Latest)),
            Some((subject, digits)) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
                let number = digits.parse().ok().filter(|number| *number > 0);
                let invalid = || format!("{digits:?} is not a version: use a number from 1, or latest");
                (subject, Some(Version::Number(number.ok_or_else(invalid)?)))
            }
            _ => (text, None),
        };
        if subject.is_empty() {
            return Err("the subject is empty".to_owned());
        }
        Ok(Selector { subject: subject.to_owned(), version })
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.subject)?;
        self.version.map_or(Ok(()), |version| write!(f, ":{version}"))
    }
}

/// The result of a compatibility check.
#[derive(Debug, Serialize, Deserialize)]
pub struct Verdict {
    #[serde(rename(serialize = "compatible"))]
    pub is_compatible: bool,
    #[serde(rename(deserialize = "messages"), default, deserialize_with = "nullable")]
    pub reasons: Vec<String>,
}

/// A setting of a subject or of the whole registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setting {
    Compatibility,
    Mode,
}

impl Setting {
    pub fn name(self) -> &'static str {
        if self == Setting::Mode { "mode" } else { "compatibility" }
    }
}

/// A schema with all that it references.
#[derive(Debug, Clone)]
pub struct Resolved {
    pub format: Format,
    pub text: String,
    /// Names and texts, each after those that it references.
    pub dependencies: Vec<(String, String)>,
}

impl Resolved {
    pub fn parse(&self) -> Result<Schema, Error> {
        let dependencies: Vec<_> = self.dependencies.iter().map(|(name, text)| Dependency { name, text }).collect();
        Schema::parse(self.format, &self.text, &dependencies)
    }
}

/// The prefix `:.NAME:` of a subject, or nothing.
fn context_of(subject: &str) -> &str {
    let name = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    name.map_or("", |(_, rest)| &subject[..subject.len() - rest.len()])
}

/// Some registries send null where others omit the field.
fn nullable<'a, D: Deserializer<'a>, T: Deserialize<'a> + Default>(deserializer: D) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
