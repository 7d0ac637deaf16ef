//! An S3 server in memory with scripted faults, for tests, chaos runs and benchmarks.
//!
//! It listens on 127.0.0.1, has one bucket, and serves the requests that [`Store`](crate::Store) sends. It does not check
//! signatures.

mod bucket;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;

use self::bucket::{BUCKET, Bucket, S3Request, error};
use crate::store::StoreConfig;

const PREFIX: &str = "prefix/";

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The connection closes before the request is applied.
    Down,
    /// The request is applied after this delay.
    Slow(Duration),
    /// The request waits until [`MockS3::heal`].
    Hang,
    /// The request is rejected with status 503 and the code `SlowDown`.
    Throttle,
    /// The request is applied, and then the connection closes.
    LoseResponse,
    /// A download has one wrong byte. The stored object stays intact.
    Corrupt,
    /// A download gets status 404. The stored object stays.
    Missing,
    /// The request is rejected with status 409 and the code `BlobArchived`.
    Archived,
}

/// The kinds of requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Op {
    /// All of the kinds below.
    Any,
    /// A download.
    Get,
    /// An upload, or a step of a multipart upload.
    Put,
    /// A page of a listing.
    List,
    /// A deletion, or the abort of a multipart upload.
    Delete,
}

struct Rule {
    op: Op,
    key_contains: String,
    fault: Fault,
    remaining: u64,
}

#[derive(Default)]
struct State {
    bucket: Bucket,
    rules: Vec<Rule>,
    /// By `Op`.
    requests: [u64; 5],
    faults_applied: u64,
    healed: watch::Sender<()>,
}

impl State {
    /// Counts a request and returns the faults of all rules that match it.
    fn faults_for(&mut self, op: Op, key: &str) -> Vec<Fault> {
        self.requests[Op::Any as usize] += 1;
        self.requests[op as usize] += 1;
        let mut faults = Vec::new();
        for rule in &mut self.rules {
            let applies = op == Op::Get || !matches!(rule.fault, Fault::Corrupt | Fault::Missing);
            if applies && rule.remaining > 0 && [Op::Any, op].contains(&rule.op) && key.contains(&rule.key_contains) {
                rule.remaining -= 1;
                faults.push(rule.fault);
            }
        }
        self.faults_applied += faults.len() as u64;
        faults
    }
}

/// A running server, which stops when it is dropped. Keys are relative to the URL in [`MockS3::config`].
pub struct MockS3 {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    runtime: Option<Runtime>,
}

impl MockS3 {
    /// Starts a server on a free port, with a thread of its own.
    pub fn start() -> io::Result<MockS3> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let runtime = Builder::new_multi_thread().worker_threads(1).thread_name("mock-s3").enable_all().build()?;
        let listener = {
            let _context = runtime.enter();
            tokio::net::TcpListener::from_std(listener)
        };
        let server = MockS3 { address, state: Arc::default(), runtime: Some(runtime) };
        let task = accept(listener?, server.state.clone());
        if let Some(runtime) = &server.runtime {
            runtime.spawn(task);
        }
        Ok(server)
    }

    /// The server's address, on 127.0.0.1.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The server's address as an `http://` URL.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Settings with the endpoint, a region and keys, so that the client contacts no other address.
    pub fn config(&self) -> StoreConfig {
        StoreConfig {
            endpoint: Some(self.endpoint()),
            region: Some("us-east-1".to_owned()),
            access_key: Some("mock-access-key".to_owned()),
            secret_key: Some("mock-secret-key".to_owned()),
            ..StoreConfig::new(format!("s3://{BUCKET}/{}", PREFIX.trim_end_matches('/')))
        }
    }

    /// Applies `fault` to the requests of kind `op` whose key contains `key_contains`, until [`MockS3::heal`].
    pub fn inject(&self, op: Op, key_contains: &str, fault: Fault) {
        self.state.lock().rules.push(Rule { op, key_contains: key_contains.to_owned(), fault, remaining: u64::MAX });
    }

    /// Like [`MockS3::inject`], but only for the next `times` such requests. The client's retries count.
    pub fn inject_times(&self, op: Op, key_contains: &str, fault: Fault, times: u32) {
        self.state.lock().rules.push(Rule {
            op,
            key_contains: key_contains.to_owned(),
            fault,
            remaining: times.into(),
        });
    }

    /// Lets conditional writes replace existing objects, as some stores do.
    pub fn ignore_conditions(&self) {
        self.state.lock().bucket.ignores_conditions = true;
    }

    /// Removes all faults and resumes the requests that hang.
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.rules.clear();
        state.healed.send_replace(());
    }

    /// The keys of all objects, sorted.
    pub fn keys(&self) -> Vec<String> {
        self.state.lock().bucket.keys().filter_map(|key| key.strip_prefix(PREFIX)).map(str::to_owned).collect()
    }

    /// All objects at one instant, with their keys.
    pub fn objects(&self) -> Vec<(String, Bytes)> {
        let bucket = &self.state.lock().bucket;
        bucket.keys().filter_map(|key| Some((key.strip_prefix(PREFIX)?.to_owned(), bucket.object(key)?))).collect()
    }

    /// The number of requests of kind `op` that the server has received.
    pub fn requests(&self, op: Op) -> u64 {
        self.state.lock().requests[op as usize]
    }

    /// The number of entries that listings have returned.
    pub fn listed_entries(&self) -> usize {
        self.state.lock().bucket.listed_entries
    }

    /// The number of times that a fault was applied to a request.
    pub fn faults_applied(&self) -> u64 {
        self.state.lock().faults_applied
    }

    /// The number of multipart uploads that are neither completed nor aborted.
    pub fn open_uploads(&self) -> usize {
        self.state.lock().bucket.open_uploads()
    }

    /// The contents of an object.
    pub fn object(&self, key: &str) -> Option<Bytes> {
        self.state.lock().bucket.object(&format!("{PREFIX}{key}"))
    }

    /// Replaces an object, or deletes it.
    pub fn set_object(&self, key: &str, bytes: Option<Bytes>) {
        self.state.lock().bucket.set(format!("{PREFIX}{key}"), bytes);
    }
}

impl Drop for MockS3 {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

async fn accept(listener: tokio::net::TcpListener, state: Arc<Mutex<State>>) {
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            tokio::time::sleep(Duration::from_millis(10)).await;
            continue;
        };
        let _ = socket.set_nodelay(true);
        let state = state.clone();
        let service = service_fn(move |request| serve(state.clone(), request));
        tokio::spawn(async move { http1::Builder::new().serve_connection(TokioIo::new(socket), service).await });
    }
}

/// Handles a request. An error closes the connection without a response.
async fn serve(state: Arc<Mutex<State>>, request: Request<Incoming>) -> io::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let request = S3Request::new(head, body.collect().await.map_err(io::Error::other)?.to_bytes());
    let op = match request.method() {
        "GET" | "HEAD" if request.is_listing() => Op::List,
        "GET" | "HEAD" => Op::Get,
        "DELETE" => Op::Delete,
        _ => Op::Put,
    };
    let (faults, mut healed) = {
        let mut state = state.lock();
        (state.faults_for(op, request.key_or_prefix()), state.healed.subscribe())
    };
    for fault in &faults {
        match fault {
            Fault::Down => return Err(io::Error::other("the store is down")),
            Fault::Slow(delay) => tokio::time::sleep(*delay).await,
            Fault::Hang => healed.changed().await.map_err(io::Error::other)?,
            Fault::Throttle => return Ok(error(StatusCode::SERVICE_UNAVAILABLE, "SlowDown").map(Full::new)),
            Fault::Archived => return Ok(error(StatusCode::CONFLICT, "BlobArchived").map(Full::new)),
            Fault::Missing => return Ok(error(StatusCode::NOT_FOUND, "NoSuchKey").map(Full::new)),
            Fault::LoseResponse | Fault::Corrupt => {}
        }
        // A second rule that hangs must not wait for another call of `heal`.
        if *fault == Fault::Hang {
            healed.mark_changed();
        }
    }
    let mut response = state.lock().bucket.apply(&request);
    if faults.contains(&Fault::LoseResponse) {
        return Err(io::Error::other("the response is lost"));
    }
    if faults.contains(&Fault::Corrupt) && response.status().is_success() && !response.body().is_empty() {
        let mut body = response.body().to_vec();
        let middle = body.len() / 2;
        body[middle] ^= 0x40;
        *response.body_mut() = body.into();
    }
    Ok(response.map(Full::new))
}
