//! Selects the target, limits its memory, and records its panics.
//!
//! A search continues in the same process after a panic, so that one shallow bug does not hide the others.

use std::cell::RefCell;
use std::path::PathBuf;
use std::{env, fs, panic};

use libfuzzer_sys::Corpus;

/// An empty element of one byte decodes to a structure, and a target holds several copies to compare them.
const MEMORY_PER_BYTE: u64 = 512;

thread_local! {
    /// The location of the last panic as a file name, and its message.
    static LAST_PANIC: RefCell<(String, String)> = RefCell::default();
}

pub(crate) struct Target {
    pub(crate) name: &'static str,
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
    pub(crate) run: fn(&[u8]),
    /// The bytes that any input may use, for example for the buffers of a decompressor.
    pub(crate) base_memory: u64,
}

impl Target {
    fn run_within_limit(&self, input: &[u8]) {
        // A panic must not unwind through `measure`, which would never end its measurement.
        let mut result = Ok(());
        let peak = allocation_counter::measure(|| result = panic::catch_unwind(|| (self.run)(input))).bytes_max;
        result.unwrap_or_else(|payload| panic::resume_unwind(payload));
        let limit = self.base_memory + MEMORY_PER_BYTE * input.len() as u64;
        assert!(peak <= limit, "an input of {} bytes allocated {peak}; the limit is {limit}", input.len());
    }
}

pub(crate) struct Harness {
    target: &'static Target,
    /// Contains `corpus` and `findings` during a search. Without it, a panic aborts the process.
    directory: Option<PathBuf>,
}

impl Harness {
    pub(crate) fn from_environment(targets: &'static [Target]) -> Harness {
        let name = env::var("JACKDAW_FUZZ_TARGET").unwrap_or_default();
        let Some(target) = targets.iter().find(|target| target.name == name) else {
            let names: Vec<_> = targets.iter().map(|target| target.name).collect();
            eprintln!("unknown target {name:?}: use one of {}", names.join(", "));
            std::process::exit(2);
        };
        Harness { target, directory: env::var_os("JACKDAW_FUZZ_DIR").map(PathBuf::from) }
    }

    /// Adds the seeds to the corpus, and replaces libFuzzer's panic hook.
    pub(crate) fn prepare(&self) {
        let Some(directory) = &self.directory else { return };
        for (number, seed) in (self.target.seeds)().iter().enumerate() {
            fs::write(directory.join(format!("corpus/seed-{number}")), seed).expect("the corpus is writable");
        }
        panic::set_hook(Box::new(|info| {
            let location = info.location().map(ToString::to_string).unwrap_or_default();
            LAST_PANIC.set((format!("panic-{}", location.replace(['/', ':'], "-")), format!("{info}\n")));
        }));
    }

    /// Runs one input, and keeps the shortest one for each location that panics.
    pub(crate) fn run(&self, input: &[u8]) -> Corpus {
        let result = panic::catch_unwind(|| self.target.run_within_limit(input));
        let (Err(_), Some(directory)) = (result, &self.directory) else { return Corpus::Keep };
        let (name, message) = LAST_PANIC.take();
        let path = directory.join("findings").join(name);
        if !fs::metadata(&path).is_ok_and(|known| known.len() <= input.len() as u64) {
            fs::write(&path, input).expect("the findings are writable");
            fs::write(path.with_added_extension("txt"), message).expect("the findings are writable");
        }
        Corpus::Reject
    }
}
