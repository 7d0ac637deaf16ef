//! Kafka's built-in config providers (KIP-297, KIP-421), which replace `${NAME:PATH:KEY}` and `${NAME:KEY}` in the values of
//! settings.
//!
//! Kafka leaves a reference as it is if the provider has no value for it. Here that is an error, because the reference itself
//! would become the password.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use crate::{encoding, properties};

/// The setting that lists the providers' names. The settings of each provider begin with it.
pub const PROVIDERS: &str = "config.providers";

const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
/// The classes, each with the name that Kafka's documentation gives it.
const CLASSES: [(&str, &str); 3] =
    [("env", "EnvVarConfigProvider"), ("file", "FileConfigProvider"), ("dir", "DirectoryConfigProvider")];

/// The providers that a configuration declares, by name.
#[derive(Clone, Debug, Default)]
pub struct Providers(BTreeMap<String, Provider>);

#[derive(Clone, Debug)]
struct Provider {
    class: String,
    allowlist_pattern: Option<String>,
    allowed_paths: Option<String>,
}

/// One `${...}` in a value.
struct Reference<'a> {
    /// All of it, with the braces.
    text: &'a str,
    start: usize,
    provider: &'a str,
    path: &'a str,
    key: &'a str,
}

fn references(value: &str) -> impl Iterator<Item = Reference<'_>> {
    value.match_indices("${").filter_map(|(start, _)| {
        let text = &value[start..=start + value[start..].find('}')?];
        let (provider, rest) = text[2..text.len() - 1].split_once(':')?;
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        Some(Reference { text, start, provider, path, key })
    })
}

impl Providers {
    /// Reads the declarations from the settings that `get` returns. A wrong declaration is an error only where it is used.
    pub fn new<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Providers {
        let provider = |name: &str| {
            let own = |suffix: &str| {
                let value = get(&format!("{PROVIDERS}.{name}.{suffix}"))?.trim();
                (!value.is_empty()).then(|| value.to_owned())
            };
            let provider = Provider {
                class: own("class").unwrap_or_default(),
                allowlist_pattern: own("param.allowlist.pattern"),
                allowed_paths: own("param.allowed.paths"),
            };
            (name.to_owned(), provider)
        };
        let names = get(PROVIDERS).unwrap_or_default().split(',').map(str::trim).filter(|name| !name.is_empty());
        Providers(names.map(provider).collect())
    }

    /// Replaces the references to declared providers. Other text, and the text that is inserted, stays as it is.
    ///
    /// # Errors
    /// The first reference that has no value, and why.
    pub fn resolve(
        &self,
        value: &str,
        env: &BTreeMap<String, String>,
        read: impl Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<String, String> {
        let (mut resolved, mut end) = (String::new(), 0);
        for reference in references(value) {
            let Some(provider) = self.0.get(reference.provider).filter(|_| reference.start >= end) else { continue };
            let replacement = provider.get(&reference, env, &read);
            resolved.push_str(&value[end..reference.start]);
            resolved.push_str(&replacement.map_err(|reason| format!("cannot resolve {}: {reason}", reference.text))?);
            end = reference.start + reference.text.len();
        }
        Ok(resolved + &value[end..])
    }

    /// A warning if the value seems to refer to a built-in provider that is not declared, and so is used literally.
    pub fn undeclared(&self, value: &str) -> Option<String> {
        let mut unknown = references(value).filter(|reference| !self.0.contains_key(reference.provider));
        let (name, class) =
            unknown.find_map(|reference| CLASSES.iter().find(|(name, _)| *name == reference.provider))?;
        Some(format!(
            "${{{name}:...}} is used literally: to resolve it, add {name} to {PROVIDERS} and set \
             {PROVIDERS}.{name}.class={PACKAGE}{class}"
        ))
    }
}

impl Provider {
    fn get(
        &self,
        reference: &Reference<'_>,
        env: &BTreeMap<String, String>,
        read: &impl Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<String, String> {
        let Reference { provider, path, key, .. } = *reference;
        let bytes_of = |file: &Path| {
            read(&file.to_string_lossy()).map_err(|error| format!("cannot read {}: {error}", file.display()))
        };
        let kind = CLASSES.iter().find(|(_, class)| self.class.strip_prefix(PACKAGE) == Some(*class));
        match kind.map(|(kind, _)| *kind) {
            Some("env") => self.variable(reference, env),
            Some("file") => {
                let bytes = bytes_of(&self.allowed_path(reference)?)?;
                let pairs = properties::parse(&bytes).map_err(|error| format!("{path}: {error}"))?;
                let pair = pairs.into_iter().rfind(|pair| pair.key == key);
                pair.map(|pair| pair.value).ok_or_else(|| format!("{path} has no key {key}"))
            }
            Some(_) if key.contains('/') => {
                Err(format!("{key} is not a file name: write ${{{provider}:DIRECTORY:FILE}}"))
            }
            Some(_) => {
                let file = self.allowed_path(reference)?.join(key);
                encoding::decode(&bytes_of(&file)?).map_err(|error| format!("{}: {error}", file.display()))
            }
            None => {
                let problem = match self.class.as_str() {
                    "" => "has no class".to_owned(),
                    class => format!("is the Java class {class}, which Jackdaw cannot load"),
                };
                let classes = CLASSES.map(|(_, class)| format!("{PACKAGE}{class}")).join(", ");
                Err(format!("provider {provider} {problem}; set {PROVIDERS}.{provider}.class to one of {classes}"))
            }
        }
    }

    fn variable(&self, reference: &Reference<'_>, env: &BTreeMap<String, String>) -> Result<String, String> {
        let Reference { provider, path, key, .. } = *reference;
        if !path.is_empty() {
            return Err(format!("this provider takes no path: write ${{{provider}:VARIABLE}}"));
        }
        if let Some(pattern) = &self.allowlist_pattern {
            let setting = format!("{PROVIDERS}.{provider}.param.allowlist.pattern={pattern}");
            let matches = fancy_regex::Regex::new(&format!("^(?:{pattern})$")).and_then(|regex| regex.is_match(key));
            if !matches.map_err(|error| format!("{setting} is invalid: {error}"))? {
                return Err(format!("{setting} does not allow {key}"));
            }
        }
        env.get(key).cloned().ok_or_else(|| format!("the environment variable {key} is not set"))
    }

    fn allowed_path(&self, reference: &Reference<'_>) -> Result<PathBuf, String> {
        let Reference { provider, path, .. } = *reference;
        if path.is_empty() {
            return Err(format!("this provider needs a path: write ${{{provider}:PATH:KEY}}"));
        }
        let Some(allowed) = &self.allowed_paths else { return Ok(path.into()) };
        let normal = normalized(path);
        let mut parents =
            allowed.split(',').map(|parent| normalized(parent.trim())).filter(|parent| parent.is_absolute());
        if parents.any(|parent| normal.starts_with(parent)) {
            return Ok(normal);
        }
        Err(format!("{PROVIDERS}.{provider}.param.allowed.paths={allowed} does not allow {path}"))
    }
}

/// The path without `..` components. Links are not followed, as in Kafka.
fn normalized(path: &str) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in Path::new(path).components() {
        if component == Component::ParentDir {
            normal.pop();
        } else {
            normal.push(component);
        }
    }
    normal
}

#[cfg(test)]
mod tests;
