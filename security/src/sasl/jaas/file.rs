//! The JAAS file that the JVM option `-Djava.security.auth.login.config` names: sections of the form `NAME { ENTRIES };`.

use std::collections::BTreeMap;

use super::{Entry, Token, Tokens, entry};
use crate::client::file_of;
use crate::encoding::{Decoded, Undecodable};

const PROPERTY: &str = "java.security.auth.login.config";

/// The variables whose options reach the JVM through Kafka's scripts. A later one overrides an earlier one.
const OPTION_VARIABLES: [&str; 7] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
];

/// A parsed JAAS file. It contains secrets, and so has no `Debug`.
pub struct JaasFile {
    path: String,
    sections: BTreeMap<String, Vec<Entry>>,
    system_properties: BTreeMap<String, String>,
}

/// The `-DNAME=VALUE` options in these environment variables.
pub(crate) fn system_properties(env: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let options = OPTION_VARIABLES.iter().filter_map(|name| env.get(*name)).flat_map(|all| all.split_whitespace());
    let unquoted = |text: &str| text.trim_matches(['"', '\'']).to_owned();
    let property = |option: &str| {
        let option = unquoted(option);
        let (name, value) = option.strip_prefix("-D")?.split_once('=')?;
        Some((name.to_owned(), unquoted(value)))
    };
    options.filter_map(property).collect()
}

impl JaasFile {
    /// The path that the JVM options in these environment variables name.
    pub fn path_in(env: &BTreeMap<String, String>) -> Option<String> {
        let value = system_properties(env).remove(PROPERTY)?;
        // `==` tells the JVM to ignore its default files.
        let value = value.strip_prefix('=').unwrap_or(&value);
        Some(file_of(value).unwrap_or(value).to_owned()).filter(|path| !path.is_empty())
    }

    /// Reads a file with `read`, and parses it.
    ///
    /// # Errors
    /// The path, the line and the cause. The message repeats nothing of the file.
    pub fn load(
        path: &str,
        env: &BTreeMap<String, String>,
        read: impl Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<JaasFile, String> {
        let bytes = read(path).map_err(|error| format!("cannot read the JAAS file {path} (-D{PROPERTY}): {error}"))?;
        let file = Decoded::new(&bytes);
        let all_tokens = || Tokens { rest: file.text.chars().peekable() };
        let last_line = |tokens: Tokens<'_>| {
            let consumed = file.text.chars().count() - tokens.rest.count();
            file.text.chars().take(consumed).collect::<String>().trim_end().lines().count()
        };
        let mut tokens = all_tokens();
        if tokens.any(|token| matches!(token, Token::Text(text) if !file.is_intact(&text))) {
            return Err(format!("cannot read the JAAS file {path}: {}", Undecodable { line: last_line(tokens) }));
        }
        let mut tokens = all_tokens();
        let sections = sections(&mut tokens)
            .map_err(|reason| format!("cannot parse the JAAS file at {path}:{}: {reason}", last_line(tokens)))?;
        Ok(JaasFile { path: path.to_owned(), sections, system_properties: system_properties(env) })
    }

    /// The path from which it was read.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// The login modules for a listener: those of the section `LISTENER.KafkaServer`, or else of `KafkaServer`.
    pub fn server_section(&self, listener: &str) -> &[Entry] {
        let own = self.sections.get(&format!("{}.KafkaServer", listener.to_ascii_lowercase()));
        own.or_else(|| self.sections.get("KafkaServer")).map_or(&[], Vec::as_slice)
    }

    /// The login modules of the section `KafkaClient`.
    pub fn client_section(&self) -> &[Entry] {
        self.sections.get("KafkaClient").map_or(&[], Vec::as_slice)
    }

    /// The options of all entries of one login module in a section, with each `${NAME}` replaced by that system property. As in
    /// Kafka, the first entry that has an option decides.
    ///
    /// # Errors
    /// A value refers to a system property that is not set.
    pub fn module(&self, section: &[Entry], name: &str) -> Result<Option<Entry>, String> {
        let mut merged: Option<Entry> = None;
        for entry in section.iter().filter(|entry| entry.is_module(name)) {
            let merged = merged.get_or_insert_with(|| Entry { module: entry.module.clone(), options: BTreeMap::new() });
            for (key, value) in &entry.options {
                let value = self.expand(value.reveal()).ok_or_else(|| {
                    format!(
                        "the option {key} in the JAAS file {} refers to a system property that KAFKA_OPTS does not set with -D",
                        self.path
                    )
                })?;
                merged.options.entry(key.clone()).or_insert_with(|| value.into());
            }
        }
        Ok(merged)
    }

    fn expand(&self, mut rest: &str) -> Option<String> {
        let mut expanded = String::new();
        while let Some((before, after)) = rest.split_once("${")
            && let Some((name, after)) = after.split_once('}')
        {
            expanded.push_str(before);
            expanded.push_str(if name == "/" { name } else { self.system_properties.get(name)?.as_str() });
            rest = after;
        }
        Some(expanded + rest)
    }
}

fn sections(tokens: &mut Tokens<'_>) -> Result<BTreeMap<String, Vec<Entry>>, String> {
    let mut sections = BTreeMap::new();
    while let Some(first) = tokens.next() {
        let (Token::Text(name), Some(Token::Sign('{'))) = (first, tokens.next()) else {
            return Err("a section must begin with its name and a brace, as in KafkaServer {".to_owned());
        };
        if sections.contains_key(&name) {
            return Err("an earlier section has the same name".to_owned());
        }
        let mut entries = Vec::new();
        let mut next = tokens.next();
        while let Some(module @ Token::Text(_)) = next {
            entries.push(entry(module, tokens).map_err(|error| error.to_string())?);
            next = tokens.next();
        }
        if next != Some(Token::Sign('}')) || tokens.next() != Some(Token::Sign(';')) {
            return Err("a section must end with a brace and a semicolon".to_owned());
        }
        sections.insert(name, entries);
    }
    Ok(sections)
}

#[cfg(test)]
mod tests;
