//! Scrapes a node's `metrics.listener`.

use std::io::{Read, Write};
use std::net::TcpStream;

/// The setting that makes a node serve metrics.
pub const LISTENER: (&str, &str) = ("metrics.listener", "127.0.0.1:0");

/// The samples of one scrape.
pub struct Scrape(pub String);

impl Scrape {
    /// Scrapes the node that wrote this log, at the address that it logged last.
    pub fn of(log: &str) -> Scrape {
        let line = log.lines().rfind(|line| line.contains("serving Prometheus metrics")).expect("a metrics listener");
        let address = line.split("address=").nth(1).and_then(|rest| rest.split_whitespace().next());
        let mut stream = TcpStream::connect(address.expect("its address")).expect("a connection");
        write!(stream, "GET /metrics HTTP/1.0\r\n\r\n").expect("a request");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        Scrape(response.split_once("\r\n\r\n").expect("a body").1.to_owned())
    }

    /// The value of a series, given as it is printed: `name{label="value"}`.
    pub fn get(&self, series: &str) -> Option<f64> {
        let value = self.0.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
        Some(value.parse().expect("a number"))
    }

    /// The value of a counter that must exist.
    pub fn count(&self, series: &str) -> usize {
        self.get(series).unwrap_or_else(|| panic!("no series {series} in\n{}", self.0)) as usize
    }

    /// One of Kafka's `BrokerTopicMetrics` of a topic, such as `bytesin`.
    pub fn of_topic(&self, metric: &str, topic: &str) -> usize {
        self.count(&format!("kafka_server_brokertopicmetrics_{metric}_total{{topic=\"{topic}\"}}"))
    }
}
