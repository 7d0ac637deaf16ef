//! Changes to a small released crate, and what the check reports for each.

use super::{ADDED, Files, RELEASED, SIGNATURES, findings};

const LOG: &str = "
    pub struct Log { pub start: i64, end: i64 }
    impl Log { pub fn read(path: &Path) -> Option<u8> {} }
    pub enum Error { Full { bytes: u64 } }
    pub trait Disk { fn sync(); }";

/// Replaces some files of the crate, and compares the beginning of each finding.
#[track_caller]
fn assert_findings(changed: &[(&str, &str)], expected: &[&str]) {
    let released = [
        ("a/Cargo.toml", "[package]\nname = \"a\""),
        ("a/src/lib.rs", "pub mod log;"),
        ("a/src/log.rs", LOG),
        (RELEASED, "listed! { a { log } a::log { Disk(sync), Error(Full Full.bytes), Log(.start read) } }"),
        (ADDED, "listed! {}"),
        (
            SIGNATURES,
            "a::log::Error(Full.bytes)\tu64\na::log::Log(.start)\ti64\na::log::Log(read)\tfn(&Path)->Option<u8>",
        ),
    ];
    let mut files = Files::new();
    files.extend(released.iter().chain(changed).map(|(path, text)| (path.to_string(), text.to_string())));
    let found = findings(&files);
    let agrees = found.len() == expected.len() && found.iter().zip(expected).all(|(it, start)| it.starts_with(start));
    assert!(agrees, "{changed:?}: expected {expected:?}, found {found:#?}");
}

#[test]
fn an_unlisted_item_is_found() {
    for (code, finding) in [
        ("pub fn open() {}", "a::open: not listed"),
        ("pub use log::Log as Journal;", "a::Journal: not listed"),
        ("pub use bytes::Bytes;", "a::Bytes: not listed"),
        ("pub use bytes::*;", "a::*: not listed"),
        ("#[doc(hidden)] pub mod b { pub const MAX: u8 = 1; } pub use b::*;", "a::MAX: not listed"),
        ("mod b { use super::log::*; impl Log { pub fn write() {} } }", "a::log::Log(write): not listed"),
        ("mod b { #[macro_export] macro_rules! m { () => {} } }", "a::m: not listed"),
        ("structs! { versions 0..=1; pub struct Key { id: i32 [since 1] = -1, } }", "a::Key: not listed"),
        ("macro_rules! m { () => { pub struct S; } }", "m!: may define public items"),
    ] {
        assert_findings(&[("a/src/lib.rs", &format!("pub mod log; {code}"))], &[finding]);
    }
}

#[test]
fn hidden_and_unreachable_items_need_no_listing() {
    let code = "pub mod log;
        pub(crate) fn a() {}
        mod b { pub fn c() {} }
        #[doc(hidden)] pub use b::c;
        #[doc(hidden)] pub mod d { pub struct E { pub f: u8 } }
        #[cfg(test)] pub mod tests;
        impl log::Log { #[doc(hidden)] pub fn g() {} fn h() {} }";
    assert_findings(&[("a/src/lib.rs", code)], &[]);
}

#[test]
fn a_change_to_a_released_type_is_found() {
    for (old, new, finding) in [
        ("end: i64", "end: i64, pub size: u64", "a::log::Log(.size): not listed"),
        ("Full", "#[doc(hidden)] Closed, Full", "a::log::Error(Closed): breaks programs"),
        ("bytes: u64", "bytes: u64, limit: u64", "a::log::Error(Full.limit): breaks programs"),
        ("fn sync();", "fn sync(); #[doc(hidden)] fn link();", "a::log::Disk(link): breaks programs"),
        ("pub start", "start", "a::log::Log(.start): released, but missing"),
        ("pub fn", "pub(crate) fn", "a::log::Log(read): released, but missing"),
        ("pub enum", "enum", "a::log::Error: released, but missing"),
    ] {
        assert_findings(&[("a/src/log.rs", &LOG.replace(old, new))], &[finding]);
    }
}

#[test]
fn a_changed_signature_is_found_but_not_a_parameter_name_or_a_module_path() {
    for (old, new, findings) in [
        ("start: i64", "start: u64", &["a::log::Log(.start): was `i64`, and is `u64`"][..]),
        ("bytes: u64", "bytes: usize", &["a::log::Error(Full.bytes): was `u64`"]),
        ("path: &Path", "&self, path: &Path", &["a::log::Log(read): was `fn(&Path)->Option<u8>`"]),
        ("Option<u8>", "Option<i8>", &["a::log::Log(read): was"]),
        ("pub fn", "pub async fn", &["a::log::Log(read): was"]),
        ("path: &Path", "file: &std::path::Path,", &[]),
    ] {
        assert_findings(&[("a/src/log.rs", &LOG.replace(old, new))], findings);
    }
}

#[test]
fn a_module_may_move_to_an_internal_crate_if_compat_keeps_its_path() {
    let library = "mod compat { pub mod log { pub use b::*; } } #[doc(hidden)] pub use compat::*;";
    let manifest = "[package]\nname = \"b\"\npublish = false # internal";
    assert_findings(&[("a/src/lib.rs", library), ("b/Cargo.toml", manifest), ("b/src/lib.rs", LOG)], &[]);
}

#[test]
fn a_newly_listed_type_must_exist_and_be_non_exhaustive() {
    let added = (ADDED, "listed! { a { Mode(Fast) } }");
    assert_findings(&[added], &["a::Mode: missing"]);
    assert_findings(&[added, ("a/src/lib.rs", "pub mod log; pub enum Mode { Fast }")], &["a::Mode: a new public type"]);
    assert_findings(&[added, ("a/src/lib.rs", "pub mod log; #[non_exhaustive] pub enum Mode { Fast }")], &[]);
}

#[test]
fn a_new_crate_that_could_be_published_is_found() {
    assert_findings(&[("b/Cargo.toml", "[package]\nname = \"b\"\n# publish = false")], &["b/Cargo.toml: a new crate"]);
}
