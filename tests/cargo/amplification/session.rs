//! A broker of one test, and the connections that send it the requests of each case.

use std::collections::HashMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use jackdaw_broker::api::Scope;
use jackdaw_protocol::guard;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_test_support::scrape::{self, Scrape};
use jackdaw_test_support::{Client, PATIENCE, ports, wire::framed};
use tempfile::TempDir;

use crate::process::Process;
use crate::scenario::{COMMON, Scenario};
use crate::template::{Case, Generator, Template};
use crate::wire::Response;

/// The only address in generated requests, apart from a mirror's source. It closes every connection.
static LISTENER: LazyLock<SocketAddr> = LazyLock::new(|| {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    address
});

/// The errors of a partition or a coordinator that is not ready yet.
const STARTUP_ERRORS: [ResponseError; 5] = [
    ResponseError::LeaderNotAvailable,
    ResponseError::NotLeaderOrFollower,
    ResponseError::CoordinatorLoadInProgress,
    ResponseError::CoordinatorNotAvailable,
    ResponseError::NotCoordinator,
];

/// The totals of the requests of one case.
#[derive(Default)]
pub(crate) struct Exchange {
    pub(crate) sent: usize,
    pub(crate) entries: usize,
    pub(crate) received: usize,
    /// The first error. No further request was sent.
    pub(crate) rejection: Option<String>,
    /// Whether the tested request was sent.
    pub(crate) is_reached: bool,
}

pub(crate) struct Session<'a> {
    pub(crate) broker: Process,
    pub(crate) address: SocketAddr,
    scenario: &'a Scenario,
    sasl_address: SocketAddr,
    controller_address: SocketAddr,
    metrics_address: String,
    connections: HashMap<SocketAddr, Client>,
    variables: HashMap<String, Vec<u8>>,
    case_number: usize,
    member: usize,
    _source: Option<Box<Session<'a>>>,
    _directory: TempDir,
}

impl<'a> Session<'a> {
    pub(crate) fn start(scenario: &'a Scenario) -> Session<'a> {
        let source = (!scenario.source.is_empty()).then(|| Box::new(Session::launch(scenario, &scenario.source, None)));
        Session::launch(scenario, &scenario.setup, source)
    }

    fn launch(scenario: &'a Scenario, setup: &[String], source: Option<Box<Session<'a>>>) -> Session<'a> {
        let directory = TempDir::new().unwrap();
        let [address, sasl_address, controller_address] =
            [(); 3].map(|()| SocketAddr::from(([127, 0, 0, 1], ports::reserve())));
        let own = [
            format!(
                "listeners=PLAINTEXT://{address},SASL_PLAINTEXT://{sasl_address},CONTROLLER://{controller_address}"
            ),
            format!("controller.quorum.voters=1@{controller_address}"),
        ];
        let settings =
            COMMON.settings.iter().chain(&scenario.settings).map(|(name, value)| {
                format!("{name}={}", value.replace("$directory", directory.path().to_str().unwrap()))
            });
        let overrides = settings.chain(own).map(|setting| format!("--override={setting}"));
        let mut broker = Process::spawn(&Vec::from_iter(["serve".to_owned()].into_iter().chain(overrides)));
        broker.wait_for_line("ready: ");
        let epoch: i64 = broker.wait_for_line("broker registered broker=1 epoch=").parse().unwrap();
        let variables = [
            ("$host", LISTENER.ip().to_string().into_bytes()),
            ("$port", LISTENER.port().to_be_bytes().to_vec()),
            ("$address", LISTENER.to_string().into_bytes()),
            ("$source", source.as_ref().map_or(*LISTENER, |source| source.address).to_string().into_bytes()),
            ("$broker_epoch", epoch.to_be_bytes().to_vec()),
        ];
        let mut session = Session {
            metrics_address: scrape::address(&broker.output()).unwrap().to_owned(),
            broker,
            address,
            scenario,
            sasl_address,
            controller_address,
            connections: HashMap::new(),
            variables: variables.map(|(name, value)| (name.to_owned(), value)).into(),
            case_number: 0,
            member: 0,
            _source: source,
            _directory: directory,
        };
        for name in setup {
            session.send_plain(&[Template::named(name)]);
        }
        session
    }

    /// Gives the following requests names that no earlier case has used.
    pub(crate) fn next_case(&mut self) {
        self.case_number += 1;
        self.connections.remove(&self.sasl_address);
    }

    pub(crate) fn next_member(&mut self) {
        self.member += 1;
    }

    /// Sends requests that the broker must accept.
    pub(crate) fn send_plain(&mut self, requests: &[Template]) -> Exchange {
        let exchange = self.send(requests, &Case::default());
        if let Some(rejection) = &exchange.rejection {
            panic!("a plain request must be accepted, so its scenario needs other values or state: {rejection}");
        }
        exchange
    }

    pub(crate) fn send(&mut self, requests: &[Template], case: &Case) -> Exchange {
        let mut exchange = Exchange::default();
        for request in requests {
            let mut generator = self.generator(case);
            generator.many = generator.many.filter(|_| request.is_tested);
            let frame = request.encode(&mut generator);
            exchange.sent += frame.len();
            exchange.entries += generator.entries;
            exchange.is_reached |= request.is_tested;
            let (received, rejection) = self.call(request, &frame, *case == Case::default());
            exchange.received += received;
            if let Some(rejection) = rejection {
                exchange.rejection = Some(format!("{} {}: {rejection}", request.row.name, request.version));
                break;
            }
        }
        exchange
    }

    pub(crate) fn generator<'b>(&'b self, case: &'b Case) -> Generator<'b> {
        let (variables, case_number, member) = (&self.variables, self.case_number, self.member);
        Generator { long: &case.long, many: case.many.as_ref(), variables, case_number, member, entries: 0 }
    }

    /// Returns the size of the response, and its error.
    fn call(&mut self, request: &Template, frame: &[u8], is_plain: bool) -> (usize, Option<String>) {
        let Template { row, version, .. } = *request;
        let address = match row.scope {
            Scope::Controller => self.controller_address,
            _ if self.scenario.sasl => self.sasl_address,
            _ => self.address,
        };
        let deadline = Instant::now() + PATIENCE;
        loop {
            let connection = self.connections.entry(address).or_insert_with(|| Client::connect(address));
            connection.read_timeout(4 * PATIENCE);
            connection.offer_bytes(&framed(frame));
            let Some(received) = connection.try_recv_frame() else {
                self.connections.remove(&address);
                return (0, Some("the connection was closed".to_owned()));
            };
            let response = guard::api(row.key).map_or_else(Response::default, |api| {
                let header_bytes = if api.response_header_version(version) == 0 { 4 } else { 5 };
                Response::read(&api.response, version, &received[header_bytes..])
            });
            let is_pending = match (response.error, &request.request.until) {
                (0, Some(field)) => response.get(field).iter().all(|byte| *byte == 0),
                (code, _) => is_plain && STARTUP_ERRORS.iter().any(|error| error.code() == code),
            };
            if is_pending {
                assert!(Instant::now() < deadline, "{} never became ready: error {}", row.name, response.error);
                std::thread::sleep(Duration::from_millis(5));
                continue;
            }
            for (name, value) in response.values.iter().rev() {
                self.variables.insert(format!("${}.{name}", row.name), value.to_vec());
            }
            let expected = if request.is_tested { self.scenario.error } else { 0 };
            let message = String::from_utf8_lossy(response.get("error_message"));
            let message = format!("{message:.120}").replace(char::is_control, "");
            return (
                received.len(),
                (response.error != expected).then(|| format!("error {} {message}", response.error)),
            );
        }
    }

    pub(crate) fn scrape(&self) -> Scrape {
        let (status, body) = scrape::get(&self.metrics_address, "/metrics");
        assert_eq!(status, 200, "the scrape failed");
        Scrape(body)
    }

    /// The memory that the broker has charged to its budgets.
    pub(crate) fn charged(&self) -> usize {
        self.scrape().all("jackdaw_state_used_bytes{").iter().sum::<f64>() as usize
    }
}
