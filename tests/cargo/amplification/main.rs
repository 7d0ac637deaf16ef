//! No request costs a broker, a command or the console much more than its size, unless a named budget bounds the cost.
//!
//! Each row of the API table has a test. It derives a plain request from the API's shape, which the broker must accept,
//! and inflates it: each string becomes long, each array gets many distinct or repeated entries, and then both. A second
//! broker stores the largest accepted requests, and the listing APIs, a scrape, the commands and the console read them.
//!
//! A new row needs nothing here if the defaults in `common.json5` give a valid request. Otherwise its test fails until a
//! file in `scenarios/` has the values and the state that it needs. `common.json5` also states the limits.
//! `--nocapture` prints the cost of every case.
//!
//! Reading order: `scenario`, `sweep`, `observers`; then `template`, `shapes`, `wire`, `session` and `process`.
//! `registry` tests the HTTP routes of the Schema Registry, and `charges` the estimates that the budgets rely on.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test reads files and has deadlines")]

mod charges;
mod observers;
mod process;
mod registry;
mod report;
mod scenario;
mod session;
mod shapes;
mod sweep;
mod template;
mod wire;

use std::process::ExitCode;

use jackdaw_broker::api::{self, Row};
use libtest_mimic::{Arguments, Failed, Trial};

use report::Report;
use scenario::Scenario;

fn main() -> ExitCode {
    if process::is_child() {
        return process::run_jackdaw();
    }
    let arguments = Arguments::from_args();
    let is_verbose = arguments.nocapture;
    let mut scenarios = scenario::load_all();
    let mut trials = Vec::new();
    for row in api::supported() {
        let default = || Scenario { observers: vec!["all".to_owned()], ..Scenario::default() };
        let main = (row.name.to_owned(), scenarios.remove(row.name).unwrap_or_else(default));
        let prefix = format!("{}::", row.name);
        let further = scenarios.extract_if(.., |name, _| name.starts_with(&prefix));
        for (name, scenario) in [main].into_iter().chain(further) {
            let report = Report::new(&name, is_verbose);
            trials.push(Trial::test(name, move || test(row, &scenario, report)));
        }
    }
    trials.push(Trial::test("SchemaRegistry", move || registry::test(Report::new("SchemaRegistry", is_verbose))));
    trials.extend(charges::trials(is_verbose));
    assert!(scenarios.is_empty(), "these scenarios name no API: {:?}", scenarios.keys());
    libtest_mimic::run(&arguments, trials).exit_code()
}

fn test(row: &'static Row, scenario: &Scenario, mut report: Report) -> Result<(), Failed> {
    let largest = sweep::run(row, scenario, &mut report);
    observers::run(row, scenario, &largest, &mut report);
    report.finish()
}
