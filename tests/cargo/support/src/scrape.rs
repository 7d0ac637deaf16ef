//! Scrapes a node's `metrics.listener`.

use std::io::{Read, Write};
use std::net::TcpStream;

/// The setting that makes a node serve metrics.
pub const LISTENER: (&str, &str) = ("metrics.listener", "127.0.0.1:0");

/// The address of the metrics listener that a node logged last.
pub fn address(log: &str) -> Option<&str> {
    let line = log.lines().rfind(|line| line.contains("serving Prometheus metrics"))?;
    line.split("address=").nth(1)?.split_whitespace().next()
}

/// The status and the body of an HTTP request that accepts Prometheus' text format; `None` if the connection fails.
pub fn try_get(address: &str, path: &str) -> Option<(u16, String)> {
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(crate::PATIENCE)).ok()?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nAccept: text/plain, */*\r\n\r\n").as_bytes()).ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    Some((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()))
}

/// [`try_get`] of a listener that must respond.
pub fn get(address: &str, path: &str) -> (u16, String) {
    try_get(address, path).unwrap_or_else(|| panic!("no response from {address}{path}"))
}

/// The samples of one scrape.
pub struct Scrape(pub String);

impl Scrape {
    /// Scrapes the node that wrote this log, at the address that it logged last.
    pub fn of(log: &str) -> Scrape {
        Scrape(get(address(log).expect("a metrics listener"), "/metrics").1)
    }

    /// The values of all series that begin with `prefix`, such as `name{topic="orders"`.
    pub fn all(&self, prefix: &str) -> Vec<f64> {
        let lines = self.0.lines().filter(|line| line.starts_with(prefix));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect()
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
