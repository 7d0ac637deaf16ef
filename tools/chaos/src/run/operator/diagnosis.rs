//! Checks that `doctor` fails, and names the faulty node or the topic, when clients are affected for long.

use std::time::Duration;

use serde_json::Value;

use super::clients::{self, TOPICS};
use super::ledger::{Kind, SITE_NAMES, Site, Violation};
use super::shell::{BRIEFLY, Outcome, items, until};
use super::trial::{Trial, within};

/// How long clients may fail before `doctor` must report it.
pub(super) const TOLERATED: Duration = Duration::from_secs(10);

/// Reads a cluster that has a fault, until that succeeds or `doctor` must report it.
pub(super) fn check(trial: &Trial, site: Site) -> Outcome {
    let bootstrap = trial.clusters[site].bootstrap();
    // Without a broker, `doctor` cannot connect either.
    if trial.is_intact(site) || bootstrap.is_empty() {
        return Ok(());
    }
    let read = || within(BRIEFLY, clients::scan(&bootstrap, &TOPICS));
    if until(TOLERATED, || Ok(read().is_ok()))? {
        return Ok(());
    }
    let Err(error) = read() else { return Ok(()) };
    match verdict(trial, site, &format!("cannot read its records: {error}"))? {
        Some(violation) if read().is_err() => Err(violation.into()),
        _ => Ok(()),
    }
}

/// Runs `doctor`. Returns a violation unless a critical finding names a faulty node or a topic of the clients.
pub(super) fn verdict(trial: &Trial, site: Site, symptom: &str) -> Outcome<Option<Violation>> {
    let nodes = &trial.clusters[site].nodes;
    // A fault of the store, or an unknown one, may show on any node.
    let is_any = trial.has_store_fault || trial.is_intact(site);
    let suspects = nodes.iter().filter(|node| is_any || node.is_faulty());
    let mut names: Vec<String> =
        suspects.flat_map(|node| ["node", "broker", "voter"].map(|role| format!("{role} {}", node.id))).collect();
    names.extend(TOPICS.map(str::to_owned));

    let output = trial.shell.run(&trial.addressed(site, "doctor --json"))?;
    let report = output.json();
    let is_named = |finding: &Value| {
        let text = format!("{} {}", finding["summary"], finding["evidence"]);
        finding["severity"] == "critical" && names.iter().any(|name| has_words(&text, name))
    };
    if !output.is_ok && items(&report["findings"]).iter().any(is_named) {
        return Ok(None);
    }
    let message = format!(
        "clients of cluster {} have failed for {TOLERATED:?} ({symptom}), but `doctor` names none of {}: {} {}",
        SITE_NAMES[site],
        names.join(", "),
        report["findings"],
        output.stderr.trim()
    );
    Ok(Some(Violation { kind: Kind::Undiagnosed, message }))
}

/// Whether `text` has `words`, and not as a part of longer ones.
fn has_words(text: &str, words: &str) -> bool {
    let is_in_word = |character: char| character.is_alphanumeric() || character == '_';
    text.match_indices(words)
        .any(|(at, _)| !text[..at].ends_with(is_in_word) && !text[at + words.len()..].starts_with(is_in_word))
}
