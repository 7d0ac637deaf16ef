//! The commit that the `jackdaw` binary is built from.
//!
//! A build script would recompile its whole package after each commit, and every test program that uses the package's
//! library. A macro recompiles only the crate that calls it, which is `tools/src/main.rs`.

use std::env;
use std::path::Path;
use std::process::Command;

use proc_macro::TokenStream;

const VARIABLE: &str = "JACKDAW_COMMIT";
/// Fixed, because Git's own abbreviation differs between clones.
const SHORT_HASH: usize = 8;
const FULL_HASH: usize = 40;

/// Expands to an `Option<&'static str>`: `JACKDAW_COMMIT` unless that is empty, or else Git's HEAD.
#[proc_macro]
pub fn commit(_: TokenStream) -> TokenStream {
    let given = env::var_os(VARIABLE).unwrap_or_default();
    let code = match given.to_string_lossy().trim() {
        // In a source archive that was unpacked within another repository, HEAD is not ours.
        "" if git(&["rev-parse", "--show-prefix"]).as_deref() != Some("tools/") => expression(None, &[]),
        "" => expression(git(&["rev-parse", "--verify", "HEAD"]).as_deref(), &files_of_head()),
        given if given.chars().all(|it| it.is_ascii_alphanumeric() || ".-".contains(it)) => {
            expression(Some(given), &[])
        }
        given => {
            let message = format!("{VARIABLE}={given:?} is not a commit: use only letters, digits, dots and hyphens");
            format!("compile_error!({message:?})")
        }
    };
    code.parse().expect("all values are quoted")
}

/// The unused constants make cargo watch the variable and `files`. They are not in the binary.
fn expression(commit: Option<&str>, files: &[String]) -> String {
    let is_full = |commit: &str| commit.len() >= FULL_HASH && commit.bytes().all(|byte| byte.is_ascii_hexdigit());
    let commit = commit.map(|commit| if is_full(commit) { &commit[..SHORT_HASH] } else { commit });
    let files: Vec<_> = files.iter().map(|file| format!("const _: &[u8] = include_bytes!({file:?});")).collect();
    format!("{{ const _: Option<&str> = option_env!({VARIABLE:?}); {} Option::<&str>::{commit:?} }}", files.concat())
}

/// The files of which one changes when HEAD moves. A packed branch has no file yet, so only the reflog shows its next commit.
fn files_of_head() -> Vec<String> {
    let (branch, package) = (git(&["symbolic-ref", "HEAD"]), env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"].into_iter().chain(branch.as_deref());
    let paths = names.filter_map(|name| git(&["rev-parse", "--git-path", name])).map(|it| Path::new(&package).join(it));
    paths.filter(|path| path.is_file()).filter_map(|path| path.into_os_string().into_string().ok()).collect()
}

/// The output of Git in the caller's package; `None` if it fails or is not installed.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).current_dir(env::var_os("CARGO_MANIFEST_DIR")?).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
