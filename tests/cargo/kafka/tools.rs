//! Kafka's command lines, one after the other in one process.

use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use jackdaw_test_support::broker::repository;

pub(crate) struct Tools {
    process: Child,
    asks: Option<ChildStdin>,
    answers: BufReader<ChildStdout>,
    said: tempfile::NamedTempFile,
}

impl Tools {
    pub(crate) fn start() -> Tools {
        let mut process = Command::new(repository().join("tests/clients/java/tool"))
            .arg("serve")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("the tools can be run");
        let asks = process.stdin.take();
        let answers = BufReader::new(process.stdout.take().unwrap());
        Tools { process, asks, answers, said: tempfile::NamedTempFile::new().unwrap() }
    }

    /// The exit status of a tool (`configs` is `kafka-configs.sh`), and what it prints.
    pub(crate) fn run(&mut self, tool: &str, broker: SocketAddr, options: &str) -> (String, String) {
        let (said, options) = (self.said.path().display(), options.replace(' ', "\t"));
        writeln!(self.asks.as_mut().unwrap(), "{said}\t{tool}\t--bootstrap-server\t{broker}\t{options}").unwrap();
        let mut status = String::new();
        self.answers.read_line(&mut status).unwrap();
        (status.trim_end().to_owned(), std::fs::read_to_string(self.said.path()).unwrap())
    }
}

impl Drop for Tools {
    fn drop(&mut self) {
        drop(self.asks.take());
        let _ = self.process.wait();
    }
}
