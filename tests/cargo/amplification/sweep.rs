//! Chooses the cases of one API, and checks what each costs the broker.

use std::collections::BTreeSet;

use jackdaw_broker::api::Row;
use jackdaw_protocol::guard;

use crate::report::{Check, Report};
use crate::scenario::{Budget, COMMON, Limit, Padding, Scenario};
use crate::session::{Exchange, Session};
use crate::template::{Case, Many, Template, Text, is_within};

/// A case fails if it exceeds a limit this many times in a row. A table that doubles, a pooled buffer or a periodic task
/// raises one measurement, but amplification raises all.
const ATTEMPTS: usize = 4;

/// Returns the largest cases that the broker has accepted in the first version.
pub(crate) fn run(row: &Row, scenario: &Scenario, report: &mut Report) -> Vec<Case> {
    let mut session = Session::start(scenario);
    let mut largest = None;
    for version in versions(row, scenario) {
        let requests = Template::sequence(row, version, scenario);
        let mut sweep =
            Sweep { scenario, version, requests: &requests, session: &mut session, report, plain: Cost::default() };
        let cases = sweep.all_cases();
        largest.get_or_insert(cases);
    }
    session.broker.assert_no_panic();
    largest.unwrap()
}

/// See [`Scenario::versions`].
pub(crate) fn versions(row: &Row, scenario: &Scenario) -> Vec<i16> {
    if !scenario.versions.is_empty() {
        return scenario.versions.clone();
    }
    let oldest = guard::api(row.key).map_or(row.min, |api| api.request.oldest.max(row.min));
    let mut seen = BTreeSet::new();
    let has_new_field = |version: &i16| {
        let (tested, before) = (&Template::sequence(row, *version, scenario)[scenario.given.len()], seen.len());
        seen.extend(tested.texts().into_iter().map(|text| text.path).chain(tested.arrays()));
        seen.len() > before
    };
    (oldest..=row.max).rev().filter(has_new_field).collect()
}

/// In bytes.
#[derive(Default)]
struct Cost {
    peak: usize,
    retained: usize,
    response: usize,
    log: usize,
}

struct Sweep<'a, 'b> {
    scenario: &'b Scenario,
    version: i16,
    requests: &'a [Template],
    session: &'a mut Session<'b>,
    report: &'a mut Report,
    /// What the plain requests cost, which every case may cost in addition to the limits.
    plain: Cost,
}

/// What the broker does with long values of each text.
#[derive(Default)]
struct Lengths {
    /// The longest values that it accepts, all at once.
    accepted: Vec<(Text, Padding)>,
    /// The texts whose longest value it rejects. An error message may repeat one for each entry.
    rejected: Vec<Text>,
}

impl Sweep<'_, '_> {
    fn all_cases(&mut self) -> Vec<Case> {
        // The first use of a feature also loads and creates state.
        self.measure_plain();
        if self.scenario.as_is {
            self.check(&Case::default());
            return vec![Case::default()];
        }
        self.plain = (0..3).map(|_| self.measure_plain()).min_by_key(|cost| cost.peak).unwrap();
        if let Some(path) = &self.scenario.only {
            let cases = [true, false].map(|is_distinct| self.many_entries(path, is_distinct, &Lengths::default()));
            return cases.into_iter().flatten().collect();
        }
        let lengths = self.long_texts();
        let mut largest = vec![Case { long: lengths.accepted.clone(), many: None }];
        for path in self.requests[self.scenario.given.len()].arrays() {
            let [distinct, repeated] = [true, false].map(|is_distinct| self.many_entries(&path, is_distinct, &lengths));
            largest.extend(distinct.or(repeated));
        }
        if self.scenario.crowd > 0 {
            lengths.accepted.iter().filter(|(text, _)| text.pattern.contains('@')).for_each(|long| self.crowd(long));
        }
        largest
    }

    fn measure_plain(&mut self) -> Cost {
        self.session.next_case();
        self.measure(|session, requests| session.send_plain(requests)).1
    }

    fn long_texts(&mut self) -> Lengths {
        let (mut lengths, mut seen) = (Lengths::default(), BTreeSet::new());
        let (given, rest) = self.requests.split_at(self.scenario.given.len());
        let texts = rest[..1].iter().chain(given).flat_map(Template::texts);
        for text in texts.filter(|text| seen.insert(text.pattern.clone())) {
            for (rank, padding) in COMMON.paddings.iter().enumerate() {
                let long = (text.clone(), *padding);
                let exchange = self.check(&Case { long: vec![long.clone()], many: None });
                if exchange.rejection.is_none() {
                    lengths.accepted.push(long);
                    break;
                } else if rank == 0 && exchange.is_reached {
                    lengths.rejected.push(text.clone());
                }
            }
        }
        if !self.accepts(&Case { long: lengths.accepted.clone(), many: None }) {
            for long in std::mem::take(&mut lengths.accepted) {
                lengths.accepted.push(long);
                if !self.accepts(&Case { long: lengths.accepted.clone(), many: None }) {
                    lengths.rejected.extend(lengths.accepted.pop().map(|(text, _)| text));
                }
            }
        }
        lengths
    }

    /// Inflates one array, alone and with long texts outside it. Returns the largest accepted case.
    fn many_entries(&mut self, path: &str, is_distinct: bool, lengths: &Lengths) -> Option<Case> {
        let counts = self.scenario.entries.as_ref().unwrap_or(&COMMON.entries);
        let case = |count, long| Case { long, many: Some(Many { path: path.to_owned(), count, is_distinct }) };
        let texts = self.requests[self.scenario.given.len()].texts();
        let is_outside = |text: &Text| !texts.iter().any(|it| it.pattern == text.pattern && is_within(&it.path, path));
        let encloses = |text: &Text| text.path.rsplit_once('.').is_none_or(|(parent, _)| is_within(path, parent));
        for text in lengths.rejected.iter().filter(|text| is_distinct && is_outside(text) && encloses(text)) {
            self.check(&case(counts[0], vec![(text.clone(), COMMON.paddings[0])]));
        }
        let long = Vec::from_iter(lengths.accepted.iter().filter(|(text, _)| is_outside(text)).cloned());
        let mut alone = None;
        for &count in counts {
            let (short, long) = (case(count, Vec::new()), case(count, long.clone()));
            if alone.is_none() && self.accepts(&short) {
                alone = Some(short);
            }
            if (alone.is_some() || count == counts[0]) && self.accepts(&long) {
                return Some(long);
            }
        }
        alone
    }

    /// A small request must not return what many other members have sent.
    fn crowd(&mut self, long: &(Text, Padding)) {
        let case = Case { long: vec![long.clone()], many: None };
        self.session.next_case();
        for _ in 0..self.scenario.crowd {
            self.session.send(self.requests, &case);
            self.session.next_member();
        }
        self.check_as(&format!("after a crowd with {case}"), |session, requests| {
            session.next_member();
            session.send(requests, &Case::default())
        });
    }

    fn accepts(&mut self, case: &Case) -> bool {
        self.check(case).rejection.is_none()
    }

    fn check(&mut self, case: &Case) -> Exchange {
        self.check_as(&case.to_string(), |session, requests| {
            session.next_case();
            session.send(requests, case)
        })
    }

    fn check_as(&mut self, subject: &str, send: impl Fn(&mut Session, &[Template]) -> Exchange) -> Exchange {
        let (exchange, cost) = self.measure(&send);
        let mut checks = self.compare(subject, &exchange, &cost, 0);
        for _ in 1..ATTEMPTS {
            if checks.iter().all(Check::passes) {
                break;
            }
            // A scrape takes longer than most cases, so the first attempt has none.
            let before = self.session.charged();
            self.session.broker.heap();
            let (exchange, cost) = self.measure(&send);
            let again = self.compare(subject, &exchange, &cost, self.session.charged().saturating_sub(before));
            for (check, again) in checks.iter_mut().zip(again).filter(|(check, _)| !check.passes()) {
                *check = again;
            }
        }
        let outcome = exchange.rejection.as_deref().unwrap_or("accepted");
        self.report.add(&format!("v{} {subject}, {} bytes, {outcome}", self.version, exchange.sent), &checks);
        exchange
    }

    fn measure(&mut self, send: impl Fn(&mut Session, &[Template]) -> Exchange) -> (Exchange, Cost) {
        let (before, logged) = (self.session.broker.heap_now().current, self.session.broker.output_bytes());
        let exchange = send(self.session, self.requests);
        let after = self.session.broker.heap();
        let cost = Cost {
            peak: after.peak.saturating_sub(before),
            retained: after.current.saturating_sub(before),
            response: exchange.received,
            log: self.session.broker.output_bytes() - logged,
        };
        (exchange, cost)
    }

    /// Memory that the broker has `charged` to a budget is bounded by that budget.
    fn compare(&self, subject: &str, exchange: &Exchange, cost: &Cost, charged: usize) -> [Check; 4] {
        let check = |what, actual, base: usize, common: Limit, budget: fn(&Budget) -> Limit| {
            let limits = self.scenario.budgets_of(subject).map(budget).chain([common]);
            let allowed: usize = limits.map(|limit| limit.of(exchange.sent, exchange.entries)).sum();
            Check { what, actual, limit: base + allowed }
        };
        let (limits, plain) = (&COMMON.limits, &self.plain);
        [
            check("peak", cost.peak, plain.peak + charged, limits.peak, |it| it.peak),
            check("retained", cost.retained, plain.retained + charged, limits.retained, |it| it.retained),
            check("response", cost.response, plain.response, limits.response, |it| it.response),
            check("log", cost.log, plain.log, limits.log, |it| it.log),
        ]
    }
}
