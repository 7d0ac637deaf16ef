//! Fuzz targets for Jackdaw's parsers. `tests/fuzz/README.md` describes how to run them.
//!
//! Each target is a module with two functions. `seeds` generates valid inputs. `run` repairs the checksums of an input,
//! parses it, and panics if a property does not hold.

#![cfg_attr(feature = "libfuzzer", no_main)]
#![allow(clippy::disallowed_methods, reason = "the harness writes seeds and findings")]

mod bucket;
mod certificates;
mod groups;
mod harness;
mod input;
mod journal;
mod messages;
mod records;
mod regex;
mod schemas;
mod settings;
mod telemetry;

use std::sync::LazyLock;

use harness::{Harness, Target};

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;

const TARGETS: [Target; 10] = [
    Target { name: "bucket", seeds: bucket::seeds, run: bucket::run, base_memory: 16 * MIB },
    Target { name: "certificates", seeds: certificates::seeds, run: certificates::run, base_memory: MIB },
    Target { name: "groups", seeds: groups::seeds, run: groups::run, base_memory: 64 * MIB },
    Target { name: "journal", seeds: journal::seeds, run: journal::run, base_memory: MIB },
    Target { name: "messages", seeds: messages::seeds, run: messages::run, base_memory: 64 * KIB },
    Target { name: "records", seeds: records::seeds, run: records::run, base_memory: 8 * MIB },
    Target { name: "regex", seeds: regex::seeds, run: regex::run, base_memory: 256 * MIB },
    Target { name: "schemas", seeds: schemas::seeds, run: schemas::run, base_memory: 256 * MIB },
    Target { name: "settings", seeds: settings::seeds, run: settings::run, base_memory: 64 * KIB },
    Target { name: "telemetry", seeds: telemetry::seeds, run: telemetry::run, base_memory: 4 * KIB },
];

static HARNESS: LazyLock<Harness> = LazyLock::new(|| Harness::from_environment(&TARGETS));

libfuzzer_sys::fuzz_target!(init: HARNESS.prepare(), |input: &[u8]| -> libfuzzer_sys::Corpus { HARNESS.run(input) });

#[cfg(not(feature = "libfuzzer"))]
fn main() -> Result<(), &'static str> {
    Err("this build has no libFuzzer: use tests/fuzz/run")
}
