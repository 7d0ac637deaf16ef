//! Collects the costs that exceed their limits, so that one run shows all of them.

use std::fmt;

use libtest_mimic::Failed;

/// One cost and its limit, in bytes.
pub(crate) struct Check {
    pub(crate) what: &'static str,
    pub(crate) actual: usize,
    pub(crate) limit: usize,
}

impl Check {
    pub(crate) fn passes(&self) -> bool {
        self.actual <= self.limit
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{} {} (limit {})", self.what, self.actual, self.limit)
    }
}

pub(crate) struct Report {
    test: String,
    is_verbose: bool,
    failures: Vec<String>,
}

impl Report {
    pub(crate) fn new(test: &str, is_verbose: bool) -> Report {
        Report { test: test.to_owned(), is_verbose, failures: Vec::new() }
    }

    pub(crate) fn add(&mut self, subject: &str, checks: &[Check]) {
        if self.is_verbose {
            let costs: Vec<String> = checks.iter().map(Check::to_string).collect();
            println!("{} {subject}: {}", self.test, costs.join(", "));
        }
        let exceeded: Vec<String> = checks.iter().filter(|check| !check.passes()).map(Check::to_string).collect();
        if !exceeded.is_empty() {
            self.fail(subject, &exceeded.join(", "));
        }
    }

    pub(crate) fn fail(&mut self, subject: &str, reason: &str) {
        self.failures.push(format!("{subject}: {reason}"));
    }

    pub(crate) fn finish(self) -> Result<(), Failed> {
        if self.failures.is_empty() { Ok(()) } else { Err(self.failures.join("\n").into()) }
    }
}
