//! A client of the Schema Registry's HTTP API.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::PATIENCE;

/// The setting that serves the registry on a free port.
pub const LISTENER: (&str, &str) = ("schema.registry.listener", "127.0.0.1:0");
/// Precedes the address in the log.
pub const SERVING: &str = "serving the Schema Registry address=";

/// The body of a response, or its `error_code`.
pub type Response = Result<Value, i64>;

#[derive(Clone)]
pub struct Registry {
    pub address: String,
    /// The header lines of each request.
    pub headers: String,
}

impl Registry {
    /// The registry of the node that has written this log.
    pub fn of(log: &str) -> Registry {
        let (_, rest) = log.rsplit_once(SERVING).expect("the node serves the registry");
        let address = rest.split_whitespace().next().expect("the line has an address").to_owned();
        Registry { address, headers: "Content-Type: application/json\r\n".to_owned() }
    }

    pub fn with_credentials(&self, authorization: &str) -> Registry {
        Registry { headers: format!("{}Authorization: {authorization}\r\n", self.headers), ..self.clone() }
    }

    pub fn connect(&self) -> io::Result<TcpStream> {
        let stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(2 * PATIENCE))?;
        Ok(stream)
    }

    /// `request` is the method and the path.
    pub fn exchange(&self, stream: &mut (impl Read + Write), request: &str, body: &str) -> io::Result<Response> {
        let (headers, length) = (&self.headers, body.len());
        let text = format!("{request} HTTP/1.1\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
        stream.write_all(text.as_bytes())?;
        let (mut reader, mut head) = (BufReader::new(stream), String::new());
        while !head.ends_with("\r\n\r\n") {
            if reader.read_line(&mut head)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let value: Value = serde_json::from_reader(reader.take(length.unwrap_or(0)))?;
        let code = value["error_code"].as_i64();
        assert_eq!(head[9..12], code.unwrap_or(200).to_string()[..3], "the status of {value}");
        Ok(code.map_or(Ok(value), Err))
    }

    pub fn try_call(&self, request: &str, body: &str) -> io::Result<Response> {
        self.exchange(&mut self.connect()?, request, body)
    }

    pub fn call(&self, request: &str) -> Response {
        self.try_call(request, "").expect("the registry responds")
    }

    /// Registers an Avro schema, and returns its id.
    pub fn register(&self, subject: &str, schema: &str) -> Result<i64, i64> {
        let body = json!({ "schema": schema }).to_string();
        let response = self.try_call(&format!("POST /subjects/{subject}/versions"), &body);
        Ok(response.expect("the registry responds")?["id"].as_i64().expect("the response has an id"))
    }

    pub fn schema(&self, id: i64) -> Result<String, i64> {
        let response = self.call(&format!("GET /schemas/ids/{id}"))?;
        Ok(response["schema"].as_str().expect("the response has a schema").to_owned())
    }
}

/// The canonical text of an Avro record with one string, `text`.
pub fn avro(name: &str) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"text","type":"string"}}]}}"#)
}

/// A key or a value with a schema id.
pub fn framed(id: i64, payload: &[u8]) -> Vec<u8> {
    [&id.to_be_bytes()[3..], payload].concat()
}
