//! Groups, share partitions and transactions are charged at least the heap that they take. `tests/cargo/allocations/charges.rs`
//! does the same for metadata and producers.

use libtest_mimic::{Failed, Trial};

use crate::report::{Check, Report};
use crate::scenario::Scenario;
use crate::session::Session;
use crate::template::Template;

/// The first ones create what exists only once, such as buffers and the series of metrics.
const WARM_UP: usize = 20;
const MEASURED: usize = 200;

/// Each kind of state, and the requests of `common.json5` that create one instance of it.
const KINDS: [(&str, &[&str]); 9] = [
    ("offsets", &["commit"]),
    ("classic_groups", &["join", "sync"]),
    ("consumer_groups", &["consumer member"]),
    ("share_groups", &["ShareGroupHeartbeat"]),
    ("streams_groups", &["streams member"]),
    ("share_partitions", &["share offsets"]),
    ("transactional_ids", &["producer"]),
    ("open_transactions", &["producer", "open transaction"]),
    ("pending_offsets", &["producer", "AddOffsetsToTxn", "pending commit"]),
];

pub(crate) fn trials(is_verbose: bool) -> impl Iterator<Item = Trial> {
    KINDS.into_iter().map(move |(kind, requests)| {
        let name = format!("charges::{kind}");
        let report = Report::new(&name, is_verbose);
        Trial::test(name, move || test(requests, report))
    })
}

fn test(requests: &[&str], mut report: Report) -> Result<(), Failed> {
    let setup = ["topic", "group coordinator", "share coordinator", "transaction coordinator"];
    // The buffers of the logs have a budget of their own.
    let settings = [("log.journal.buffer.bytes", "0"), ("log.write.caching", "true")];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let scenario = Scenario { setup: setup.map(str::to_owned).into(), settings, ..Scenario::default() };
    let mut session = Session::start(&scenario);
    let requests = Vec::from_iter(requests.iter().map(|name| Template::named(name)));
    let [before, after] = [WARM_UP, MEASURED].map(|count| {
        for _ in 0..count {
            session.next_case();
            session.send_plain(&requests);
        }
        (session.broker.heap().current, session.charged())
    });
    let [actual, limit] = [after.0.saturating_sub(before.0), after.1 - before.1].map(|bytes| bytes / MEASURED);
    report.add("one instance", &[Check { what: "heap", actual, limit }]);
    report.finish()
}
