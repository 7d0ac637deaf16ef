//! Stores the largest cases in a new broker, and checks what it costs to read them.
//!
//! An observer is `scrape`, a command (`jackdaw ...`), a page of the console (`/...`), or the name of a request. One with
//! `#` runs for each case. A command that ends with `?` may exit with an error code, because it reports problems that way.

use std::io::{Read, Write};
use std::net::TcpStream;

use jackdaw_broker::api::Row;
use jackdaw_test_support::PATIENCE;

use crate::process::Process;
use crate::report::{Check, Report};
use crate::scenario::{COMMON, Scenario};
use crate::session::Session;
use crate::sweep;
use crate::template::{Case, Template};

pub(crate) fn run(row: &Row, scenario: &Scenario, cases: &[Case], report: &mut Report) {
    let lists = &scenario.observers;
    if lists.is_empty() {
        return;
    }
    let (of_each_case, of_all): (Vec<&String>, Vec<&String>) =
        lists.iter().flat_map(|list| &COMMON.observers[list]).partition(|observer| observer.contains('#'));
    let requests = Template::sequence(row, sweep::versions(row, scenario)[0], scenario);
    let mut observers = Observers { scenario, session: Session::start(scenario), console: None, sent: 0, report };
    observers.store(&requests, &Case::default());
    let mut named = Vec::new();
    for (position, case) in cases.iter().filter(|case| **case != Case::default()).enumerate() {
        if position == 0 || of_each_case.is_empty() {
            observers.store(&requests, case);
        }
        if !of_each_case.is_empty() {
            // A long name does not fit into a URL.
            let mut case = case.clone();
            case.long.retain(|(text, _)| !of_each_case.iter().any(|observer| observer.ends_with(&text.pattern)));
            observers.store(&requests, &case);
            let generator = observers.session.generator(&case);
            named.extend(of_each_case.iter().map(|observer| String::from_utf8(generator.text(observer, 0)).unwrap()));
        }
    }
    named.iter().chain(of_all).for_each(|observer| observers.check(observer));
    observers.session.broker.assert_no_panic();
    observers.console.iter().for_each(|(console, _)| console.assert_no_panic());
}

struct Observers<'a> {
    scenario: &'a Scenario,
    session: Session<'a>,
    /// With its address.
    console: Option<(Process, String)>,
    /// The bytes of all stored requests.
    sent: usize,
    report: &'a mut Report,
}

impl Observers<'_> {
    fn store(&mut self, requests: &[Template], case: &Case) {
        self.session.next_case();
        let exchange = self.session.send(requests, case);
        if let Some(rejection) = &exchange.rejection {
            self.report.fail(&format!("storing {case} again"), rejection);
        }
        self.sent += exchange.sent;
    }

    fn check(&mut self, observer: &str) {
        let before = self.session.broker.heap().current;
        let (own_peak, output) = match observer.strip_prefix("jackdaw ") {
            Some(command) => self.command(command),
            None if observer.starts_with('/') => self.page(observer),
            None if observer == "scrape" => (0, self.session.scrape().0.len()),
            None => (0, self.session.send_plain(&[Template::named(observer)]).received),
        };
        let broker_peak = self.session.broker.heap().peak.saturating_sub(before);
        let limits = self.scenario.budgets_of(observer).map(|budget| budget.observer).chain([COMMON.limits.observer]);
        let limit = limits.map(|limit| limit.of(self.sent, 0)).sum();
        let costs = [("broker's peak", broker_peak), ("own peak", own_peak), ("output", output)];
        let checks = costs.map(|(what, actual)| Check { what, actual, limit });
        self.report.add(&format!("`{observer}` after {} bytes", self.sent), &checks);
    }

    fn spawn(&self, command: &str) -> Process {
        let line = format!("{command} -b {}", self.session.address);
        Process::spawn(&Vec::from_iter(line.split_whitespace().map(str::to_owned)))
    }

    /// Returns the command's peak memory and the size of its output.
    fn command(&mut self, command: &str) -> (usize, usize) {
        let mut process = self.spawn(command.trim_end_matches('?'));
        let (code, heap) = process.finish();
        process.assert_no_panic();
        if code != Some(0) && !command.ends_with('?') {
            self.report.fail(command, &format!("exit code {code:?}: {}", process.last_lines()));
        }
        (heap.peak, process.output_bytes())
    }

    /// Returns the console's peak memory and the size of the page.
    fn page(&mut self, path: &str) -> (usize, usize) {
        let (mut console, address) = self.console.take().unwrap_or_else(|| {
            let mut console = self.spawn("console --listen 127.0.0.1:0");
            let address = console.wait_for_line(" at http://");
            (console, address)
        });
        let (mut stream, mut page) = (TcpStream::connect(&address).unwrap(), Vec::new());
        stream.set_read_timeout(Some(2 * PATIENCE)).unwrap();
        stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes()).unwrap();
        stream.read_to_end(&mut page).unwrap();
        let peak = console.heap().peak;
        if !page.starts_with(b"HTTP/1.0 200") {
            self.report.fail(path, String::from_utf8_lossy(&page).lines().next().unwrap_or("no response"));
        }
        self.console = Some((console, address));
        (peak, page.len())
    }
}
