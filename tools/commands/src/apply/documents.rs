//! Finds the documents that concern the brokers, in files and directories that were written for kubectl.
//!
//! Everything else is skipped and reported. A kind that resembles one of ours is an error, because skipping it would hide a typo.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use jackdaw_terminal::input_file;
use jackdaw_terminal::output::CliError;

use super::yaml::{self, Node};

const KINDS: [&str; 7] = ["KafkaTopic", "KafkaUser", "Secret", "List", "KafkaTopicList", "KafkaUserList", "SecretList"];
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

#[derive(Default)]
pub(super) struct Documents {
    pub(super) topics: Vec<Node>,
    pub(super) users: Vec<Node>,
    pub(super) secrets: Vec<Node>,
    pub(super) paused_users: BTreeSet<String>,
    /// The number of documents of each other kind.
    other_kinds: BTreeMap<String, usize>,
    /// Our documents that Strimzi would not apply either, each with the reason.
    inactive: Vec<String>,
    /// Empty files and subdirectories.
    unread: Vec<String>,
    has_documents: bool,
}

impl Documents {
    pub(super) fn read(paths: &[PathBuf]) -> Result<Documents, CliError> {
        let mut documents = Documents::default();
        for path in paths {
            if path != Path::new("-") && path.is_dir() {
                documents.add_directory(path)?;
            } else {
                documents.add_file(path)?;
            }
        }
        let has_ours = !(documents.topics.is_empty() && documents.users.is_empty() && documents.inactive.is_empty());
        // An empty list is valid, because `export` prints that for an empty cluster.
        if paths.is_empty() || has_ours || documents.has_documents && documents.other_kinds.is_empty() {
            return Ok(documents);
        }
        let paths = Vec::from_iter(paths.iter().map(|path| path.to_string_lossy())).join(", ");
        let skipped = documents.skipped().map(|line| format!("; {line}")).unwrap_or_default();
        Err(CliError::Failed(format!(
            "the input ({paths}) has no documents of the kind KafkaTopic or KafkaUser{skipped}"
        )))
    }

    /// One line with all that was skipped.
    pub(super) fn skipped(&self) -> Option<String> {
        let kinds = self.other_kinds.iter().map(|(kind, count)| format!("{count} {kind}"));
        let all = Vec::from_iter(kinds.chain(self.inactive.iter().chain(&self.unread).cloned()));
        (!all.is_empty()).then(|| format!("skipped {}", all.join(", ")))
    }

    /// Like kubectl, this does not descend, because subdirectories often have the files of other clusters.
    fn add_directory(&mut self, directory: &Path) -> Result<(), CliError> {
        let list =
            || -> io::Result<BTreeSet<_>> { directory.read_dir()?.map(|entry| Ok(entry?.file_name())).collect() };
        let names = list().map_err(CliError::io(format!("cannot read {}", directory.display())))?;
        // Editors and mounted ConfigMaps keep copies under hidden names.
        for name in names.iter().filter(|name| !name.as_encoded_bytes().starts_with(b".")) {
            let path = directory.join(name);
            if path.is_dir() {
                self.unread.push(format!("the subdirectory {}", path.display()));
            } else if path.extension().is_some_and(|it| EXTENSIONS.iter().any(|known| it.eq_ignore_ascii_case(known))) {
                self.add_file(&path)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path) -> Result<(), CliError> {
        let documents =
            yaml::parse(&path.to_string_lossy(), &input_file::read_with_comments(path)?).map_err(CliError::Failed)?;
        self.unread.extend(documents.is_empty().then(|| format!("the empty file {}", path.display())));
        self.has_documents |= !documents.is_empty();
        documents.iter().try_for_each(|document| self.add(document)).map_err(CliError::Failed)
    }

    fn add(&mut self, document: &Node) -> Result<(), String> {
        let version = text_at(document, &["apiVersion"])?.unwrap_or_default();
        let node = document.required("kind")?;
        let kind = node.text()?;
        let is_foreign = is_foreign(version);
        match KINDS.into_iter().filter(|ours| resembles(kind, ours)).min_by_key(|ours| *ours != kind) {
            None => *self.other_kinds.entry(kind.to_owned()).or_default() += 1,
            Some(_) if is_foreign => *self.other_kinds.entry(format!("{kind} of {version}")).or_default() += 1,
            Some(ours) if ours != kind => {
                return Err(node.at.message(format!("unsupported kind `{kind}`: did you mean {ours}?")));
            }
            Some("KafkaTopic" | "KafkaUser") => self.add_unless_inactive(kind == "KafkaTopic", document)?,
            Some("Secret") => self.secrets.push(document.clone()),
            Some(_) => {
                let items = document.only(&["apiVersion", "kind", "metadata", "items"])?.get("items")?;
                items.map_or(Ok(&[][..]), Node::list)?.iter().try_for_each(|item| self.add(item))?;
            }
        }
        Ok(())
    }

    /// The `spec` of an inactive document may be outdated on purpose, so it is not validated.
    fn add_unless_inactive(&mut self, is_topic: bool, document: &Node) -> Result<(), String> {
        let name = document.required("metadata")?.required("name")?.text()?;
        let has = |annotation: &str, value: &str| {
            text_at(document, &["metadata", "annotations", annotation])
                .map(|it| it.is_some_and(|it| it.eq_ignore_ascii_case(value)))
        };
        let is_paused = has("strimzi.io/pause-reconciliation", "true")?;
        if !is_topic && is_paused {
            self.inactive.push(format!("KafkaUser {name} (paused)"));
            self.paused_users.insert(name.to_owned());
        } else if !is_topic {
            self.users.push(document.clone());
        } else if is_paused {
            self.inactive.push(format!("KafkaTopic {name} (paused)"));
        } else if has("strimzi.io/managed", "false")? {
            self.inactive.push(format!("KafkaTopic {name} (unmanaged)"));
        } else if document.find(&["metadata", "deletionTimestamp"])?.is_some() {
            self.inactive.push(format!("KafkaTopic {name} (being deleted)"));
        } else {
            self.topics.push(document.clone());
        }
        Ok(())
    }
}

pub(super) fn text_at<'a>(document: &'a Node, path: &[&str]) -> Result<Option<&'a str>, String> {
    document.find(path)?.map(Node::text).transpose()
}

/// Whether an `apiVersion` is that of another operator. Several have their own `KafkaTopic` or `Secret`.
fn is_foreign(version: &str) -> bool {
    let group = version.split_once('/').map_or("", |(group, _)| group);
    group.contains('.') && !group.split('.').any(|label| strsim::osa_distance(label, "strimzi") <= 2)
}

fn resembles(kind: &str, ours: &str) -> bool {
    let (kind, ours) = (kind.to_lowercase(), ours.to_lowercase());
    ours.strip_prefix("kafka") == Some(kind.as_str()) || strsim::osa_distance(&kind, &ours) <= (ours.len() / 4).min(2)
}
