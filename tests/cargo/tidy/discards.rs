//! A log is truncated, restarted or removed only through `discard` in `storage/src/discard.rs`, which keeps its records.

use crate::tree::{Source, code_of, sources, top};

/// These define the operations, or are the function itself and its own files.
const IMPLEMENTATION: &[&str] = &["storage/src/disk", "storage/src/discard"];
/// Operations that can destroy the records of a log.
const DESTRUCTIVE: &[&str] = &[
    "fs::remove_",
    "fs::rename(",
    ".set_len(",
    ".remove_dir_all(",
    ".set_dir_deleted(",
    ".rename_dir(",
    ".set_deleted(",
    ".remove_replaced(",
    "What::Directory(",
];
/// These can if they are applied to a segment's file or a log's directory.
const DESTRUCTIVE_ON_LOGS: &[&str] =
    &[".remove_file(", ".rename(", ".write_file(", ".replace_file(", ".write_expendable("];
const LOG_PATHS: &[&str] = &["\"log\")", "active_path()", "log.path(),", "log.path())"];

/// The other functions that use one, each with its reason. This list does not grow.
const ALLOWED: &[(&str, &str, &str)] = &[
    ("log/front.rs", "remove_pending_files", "retention, also of tiered records, and DeleteRecords"),
    ("log/replace.rs", "swap_in", "compaction"),
    ("segment.rs", "remove", "defines the operation"),
    ("segment.rs", "remove_replaced", "defines the operation"),
    ("segment.rs", "write_indexes", "frees the blocks beyond the end"),
    ("log/roll.rs", "seal", "frees the blocks beyond the end"),
    ("log/undo.rs", "cut_to_published", "undoes a failed write, which was never part of the log"),
    ("dir/shared.rs", "undo_creation", "the log never existed"),
    ("dir/startup.rs", "stored_logs", "finishes deletions"),
    ("dir/future.rs", "take_over", "gives a copy the partition's name"),
    ("dir/take_back.rs", "rename_back", "gives an entry the partition's name"),
    ("producers/rollback.rs", "apply_window", "removes from a map"),
];

/// `Segment::remove` takes a delay. Maps and sets take a reference, their entries nothing, and journal files the disk.
fn removes_segment(code: &str) -> bool {
    let is_delay = |argument: &str| !["&", ")", "disk"].iter().any(|other| argument.starts_with(other));
    code.contains("Segment::remove") || code.split(".remove(").skip(1).any(is_delay)
}

/// The file, function and line of each use.
fn uses(path: &str, text: &str) -> Vec<(String, String, usize)> {
    let Some(file) = path.strip_prefix("storage/src/") else { return Vec::new() };
    let is_part_of =
        |module: &&str| path.strip_prefix(module).is_some_and(|rest| rest == ".rs" || rest.starts_with('/'));
    if IMPLEMENTATION.iter().any(is_part_of) || Source::new(path, text).product_code().is_empty() {
        return Vec::new();
    }
    let (code, mut function, mut found) = (code_of(text), "", Vec::new());
    for (at, (code, line)) in code.lines().zip(text.lines()).enumerate() {
        if let Some((_, rest)) = code.split_once("fn ") {
            function = rest.split(['(', '<']).next().unwrap();
        }
        let has = |words: &[&str], text: &str| words.iter().any(|word| text.contains(word));
        if has(DESTRUCTIVE, code) || removes_segment(code) || (has(DESTRUCTIVE_ON_LOGS, code) && has(LOG_PATHS, line)) {
            found.push((file.to_owned(), function.to_owned(), at + 1));
        }
    }
    found
}

fn findings(uses: &[(String, String, usize)]) -> Vec<String> {
    let others = uses.iter().filter(|(file, function, _)| !ALLOWED.iter().any(|it| it.0 == file && it.1 == function));
    let finding = |(file, function, line): &(String, String, usize)| {
        format!("storage/src/{file}:{line}: {function} can destroy records; call `discard`, and use its permit")
    };
    others.map(finding).collect()
}

#[test]
fn only_discard_shortens_or_removes_a_log() {
    let read = |source: &Source| uses(&source.path, &std::fs::read_to_string(top().join(&source.path)).unwrap());
    let uses: Vec<_> = sources().iter().filter(|it| it.path.starts_with("storage/src/")).flat_map(read).collect();
    let unused = ALLOWED.iter().filter(|allowed| !uses.iter().any(|it| it.0 == allowed.0 && it.1 == allowed.1));
    let unused =
        unused.map(|(file, function, _)| format!("{function} in {file} needs no exception: remove it from ALLOWED"));
    crate::assert_tidy(findings(&uses).into_iter().chain(unused).collect());
}

/// `LogDir::detach` means that a user has deleted the topic, and keeps nothing.
fn removes_without_a_reason(code: &str) -> bool {
    code.split(".detach(").skip(1).any(|argument| !argument.starts_with(')'))
        || code.contains("dir.delete(")
        || code.contains("dir().delete(")
}

#[test]
fn the_broker_gives_a_reason_for_each_log_that_it_removes() {
    let sources = sources();
    let found =
        sources.iter().filter(|it| it.path.starts_with("broker/src/") && removes_without_a_reason(it.product_code()));
    crate::assert_tidy(
        found.map(|it| format!("{} removes a log without a reason; call LogDir::discard", it.path)).collect(),
    );
    assert!(removes_without_a_reason("flusher.dir().detach(logs)") && !removes_without_a_reason("monitor.detach()"));
}

#[test]
fn another_way_to_shorten_or_remove_a_log_is_found() {
    let found = |function: &str, statement: &str| {
        findings(&uses("storage/src/log/front.rs", &format!("fn {function}() {{\n    {statement}\n}}"))).len()
    };
    for statement in [
        "file.set_len(disk, 0)?;",
        "segment.remove(0)?;",
        "disk.remove_dir_all(path)?;",
        "disk.rename_dir(path, &aside)?;",
        "disk.remove_file(&segment.path(\"log\"))?;",
        "disk.rename(&copy, &path.join(file_name(base, \"log\")))?;",
    ] {
        assert_eq!((found("shorten", statement), found("remove_pending_files", statement)), (1, 0), "{statement}");
    }
    assert_eq!(found("shorten", "permit.shorten(file, 0)?; map.remove(&key); // segment.remove(0)"), 0);
}
