//! `jackdaw schema`. `records` covers `produce` and `consume` with schemas, and `connection` the registry client.

mod connection;
mod filters;
mod records;

use jackdaw_test_support::{Options, ports};
use serde_json::json;
use tempfile::TempDir;

use super::*;

/// A broker with a registry, and a working directory with three versions of a schema.
struct Project {
    cli: Cli,
    url: String,
    directory: TempDir,
}

fn order(more_fields: &str) -> String {
    format!(r#"{{"type":"record","name":"Order","fields":[{{"name":"count","type":"int"}}{more_fields}]}}"#)
}

impl Project {
    fn new() -> Project {
        Project::with(Options::new(), "http")
    }

    fn with(options: Options, scheme: &str) -> Project {
        let url = format!("{scheme}://127.0.0.1:{}", ports::reserve());
        let cli = Cli { broker: Arc::new(options.set("schema.registry.listener", &url).start()) };
        let project = Project { cli, url, directory: tempfile::tempdir().unwrap() };
        project.file("v1.avsc", order(""));
        project.file("v2.avsc", order(r#",{"name":"note","type":"string","default":""}"#));
        project.file("breaking.avsc", order(r#",{"name":"price","type":"long"}"#));
        project
    }

    fn file(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.directory.path().join(name), content).unwrap();
    }

    fn feed(&self, line: &str, input: &str) -> Ended {
        let mut command = self.cli.command(&line.split_whitespace().collect::<Vec<_>>());
        commands::run(command.current_dir(&self.directory).env("SCHEMA_REGISTRY_URL", &self.url), input)
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.says(line, 0, "").out
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{line} --json"))).unwrap()
    }

    /// Checks the exit code, and that one of the output streams has the text.
    #[track_caller]
    fn says(&self, line: &str, code: i32, text: &str) -> Ended {
        let ended = self.feed(line, "");
        let said = format!("{}{}", ended.out, ended.err);
        assert!(ended.code == code && said.contains(text), "{line}: exit code {}: {said}", ended.code);
        ended
    }
}

/// The options for a registry that refuses connections.
fn unreachable() -> String {
    format!("--schema-registry http://127.0.0.1:{} --schema-registry-timeout 1", ports::reserve())
}

#[test]
fn versions_are_registered_shown_and_deleted() {
    let it = Project::new();
    it.says("schema register a/b?c v1.avsc --dry-run", 0, "would register");
    assert_eq!(it.json("schema list"), json!([]));
    assert_eq!(it.ok("schema register a/b?c v1.avsc"), "registered a/b?c version 1 with id 1\n");
    it.file("shown", it.ok("schema show a/b?c"));
    it.says("schema register a/b?c shown", 0, "already registered as a/b?c version 1");
    it.says("schema register a/b?c shown --dry-run", 0, "already registered");
    it.file("documented.avsc", order("").replacen('{', r#"{"doc":"An order","#, 1));
    it.says("schema register a/b?c documented.avsc --dry-run", 0, "would register");
    assert_eq!(it.json("schema register a/b?c v2.avsc")["version"], 2);
    it.says("schema register a/b?c breaking.avsc --dry-run", 1, "price");
    it.says("schema register a/b?c breaking.avsc", 1, "price");
    assert_eq!(it.ok("schema list"), "SUBJECT\na/b?c\n");
    assert_eq!(it.ok("schema show a/b?c:1"), it.ok("schema show --id 1"));

    it.says("schema delete a/b?c", 2, "--yes");
    it.says("schema delete a/b?c: --yes", 2, "not a version");
    it.says("schema delete a/b?c:7 --yes", 1, "no version 7");
    it.says("schema delete a/b?c --permanent --yes --dry-run", 0, "would delete");
    assert_eq!(it.ok("schema delete a/b?c:latest --yes"), "deleted version 2 of a/b?c\n");
    let listed = it.json("schema list a/b?c --deleted");
    assert_eq!([&listed[0]["deleted"], &listed[1]["deleted"]], [false, true]);
    it.says("schema show --id 2", 0, "note");
    it.ok("schema delete a/b?c:2 --permanent --yes");
    it.says("schema show --id 2", 1, "40403");
    it.ok("schema delete a/b?c --permanent --yes");
    assert_eq!(it.json("schema list --deleted"), json!([]));
}

#[test]
fn a_check_distinguishes_incompatible_from_not_checked() {
    let it = Project::new();
    it.ok("schema register orders v1.avsc");
    it.file("invalid.avsc", "{");
    it.file("null.avsc", order(r#",{"name":"note","type":"string","default":null}"#));
    for old in ["orders", "v1.avsc", "--allow-new new"] {
        it.says(&format!("schema check {old} null.avsc"), 3, "default");
    }
    for old in ["orders", "orders:1", "v1.avsc"] {
        it.says(&format!("schema check {old} v2.avsc"), 0, "is compatible");
        it.says(&format!("schema check {old} breaking.avsc"), 1, "READER_FIELD_MISSING_DEFAULT_VALUE");
        it.says(&format!("schema check {old} invalid.avsc"), 3, "could not check");
        it.says(&format!("schema check {old} missing.avsc"), 3, "cannot read missing.avsc");
    }
    it.ok("schema check v1.avsc breaking.avsc --compatibility forward");
    it.says("schema check breaking.avsc v1.avsc --compatibility FULL --json", 1, r#""compatible": false"#);
    it.says("schema register new invalid.avsc --dry-run", 1, "");
    it.says("schema check odrers v2.avsc", 3, "--allow-new");
    it.ok("schema check new v2.avsc --allow-new");
    it.says("schema check new invalid.avsc --allow-new", 3, "could not check");
    it.says(&format!("schema check orders v2.avsc {}", unreachable()), 3, "unavailable");
    it.ok("schema register breaking.avsc v1.avsc");
    it.says("schema check breaking.avsc ./breaking.avsc", 1, "incompatible with subject");
    it.says("schema check breaking.avsc v2.avsc", 2, "both a file and a subject");
}

#[test]
fn a_diff_shows_the_changed_lines_of_versions_and_files() {
    let it = Project::new();
    it.ok("schema register orders v1.avsc");
    it.says("schema diff orders", 1, "no version before 1");
    it.ok("schema register orders v2.avsc");
    for operands in ["orders", "orders:1 orders:2", "orders:1 v2.avsc", "v1.avsc orders", "v1.avsc v2.avsc"] {
        it.says(&format!("schema diff {operands}"), 0, "\n+      \"name\": \"note\",\n");
    }
    assert_eq!(it.json("schema diff orders v2.avsc")["equal"], true);
    it.file("old.proto", "a b c d e f g h i j k".replace(' ', "\n"));
    it.file("new.proto", "a X Y c d e f g h i k".replace(' ', "\n"));
    let expected = "--- old.proto|+++ new.proto|@@ -1,5 +1,6 @@| a|-b|+X|+Y| c| d| e|@@ -7,5 +8,4 @@| g| h| i|-j| k|";
    assert_eq!(it.ok("schema diff old.proto new.proto").replace('\n', "|"), expected);
}

#[test]
fn a_file_is_read_however_it_was_saved() {
    let it = Project::new();
    let proto = "syntax = \"proto3\";\nmessage A { int32 a = 1; }\n";
    for (format, text) in [("AVRO", order("\n").as_str()), ("PROTOBUF", proto), ("JSON", "{\n\"type\":\"object\"}")] {
        it.feed(&format!("schema register {format} -"), text).expect(0);
        assert_eq!(it.json(&format!("schema show {format}"))["type"], format);
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        for bytes in [windows.encode_utf16().flat_map(u16::to_le_bytes).collect(), windows.into_bytes()] {
            it.file("saved.txt", bytes);
            it.says(&format!("schema register {format} saved.txt"), 0, "already registered");
        }
    }
}

#[test]
fn only_the_comments_of_a_schema_may_be_in_another_encoding() {
    let it = Project::new();
    let comments = &b"// caf\xe9's\n/* caf\xe9\n */ syntax = \"proto2\";\n"[..];
    it.file("a.proto", [comments, b"message A {}"].concat());
    it.says("schema register a a.proto", 0, "");
    it.file("b.proto", [comments, b"message B { optional string b = 1 [default = \"\\\"//caf\xe9\"]; }"].concat());
    it.says("schema register b b.proto", 1, "b.proto: line 4 is not valid UTF-8");
}

#[test]
fn levels_and_modes_are_set_and_reset() {
    let it = Project::new();
    it.ok("schema register orders v1.avsc");
    it.says("schema config orders --compatibility none --dry-run", 0, "would set");
    assert_eq!(it.ok("schema config orders"), "compatibility: BACKWARD\nmode: READWRITE\n");
    it.ok("schema config orders --compatibility full --mode readonly");
    it.says("schema register orders v2.avsc", 1, "42205");
    it.ok("schema config orders --compatibility none --mode readwrite");
    it.ok("schema register orders breaking.avsc");
    it.ok("schema config --compatibility forward");
    it.ok("schema config orders --reset compatibility --reset mode");
    assert_eq!(it.json("schema config orders")["compatibility"], "FORWARD");
}
