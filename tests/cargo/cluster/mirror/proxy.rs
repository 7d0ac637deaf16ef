//! A proxy in front of a source of one broker, which a test can delay, disconnect, redirect and let change responses.

use std::collections::HashMap;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::{Buf, Bytes, BytesMut};
use jackdaw_protocol::messages::{
    ApiVersionsRequest, Decodable, Encodable, HeaderVersion, MetadataRequest, Request, RequestHeader, ResponseHeader,
};
use jackdaw_test_support::wire::framed;

/// Changes the frame of a response, given the frame of its request.
type Edit = Arc<dyn Fn(&Bytes, Bytes) -> Bytes + Send + Sync>;

/// The source advertises the proxy's address through it, so all of a mirror's connections pass it.
pub(crate) struct Proxy {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    target: Option<SocketAddr>,
    delay: Duration,
    /// By API key.
    edits: HashMap<i16, Edit>,
    /// The key, version and arrival time of each request.
    requests: Vec<(i16, i16, Instant)>,
    connections: Vec<TcpStream>,
    /// The API keys of each connection's requests, in their order.
    sequences: Vec<Vec<i16>>,
}

impl Proxy {
    pub(crate) fn to(target: SocketAddr) -> Proxy {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(State { target: Some(target), ..State::default() }));
        let shared = state.clone();
        thread::spawn(move || listener.incoming().flatten().for_each(|client| relay(client, address.port(), &shared)));
        Proxy { address, state }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Closes all connections. New ones lead to `target`, or are closed at once.
    pub(crate) fn redirect(&self, target: Option<SocketAddr>) {
        let mut state = self.state.lock().unwrap();
        state.target = target;
        for connection in state.connections.drain(..) {
            let _ = connection.shutdown(Shutdown::Both);
        }
    }

    /// Adds a round trip time. Pipelined requests overlap, as on a long link.
    pub(crate) fn delay(&self, delay: Duration) {
        self.state.lock().unwrap().delay = delay;
    }

    /// Changes every later response of one API, in place of an earlier edit. `change` may block to hold the response back.
    pub(crate) fn edit<R: Request>(&self, change: impl Fn(&R, &mut R::Response) + Send + Sync + 'static) {
        let edit = move |request: &Bytes, response| edited(request, response, &change);
        self.state.lock().unwrap().edits.insert(R::KEY, Arc::new(edit));
    }

    /// Ends the [`Proxy::edit`] of one API.
    pub(crate) fn restore<R: Request>(&self) {
        self.state.lock().unwrap().edits.remove(&R::KEY);
    }

    /// Advertises only the versions of Apache Kafka 2.8 to new connections.
    pub(crate) fn act_as_kafka_2_8(&self) {
        const NEWEST: [(i16, i16); 8] = [(1, 12), (2, 6), (3, 11), (9, 7), (10, 3), (16, 4), (23, 4), (32, 4)];
        self.edit::<ApiVersionsRequest>(|_, response| {
            for api in &mut response.api_keys {
                api.max_version = NEWEST.iter().find(|(key, _)| *key == api.api_key).map_or(api.max_version, |it| it.1);
            }
        });
    }

    /// The API keys of each connection's requests so far, in their order.
    pub(crate) fn sequences(&self) -> Vec<Vec<i16>> {
        self.state.lock().unwrap().sequences.clone()
    }

    /// The version and arrival time of each request of one API so far.
    pub(crate) fn requests<R: Request>(&self) -> Vec<(i16, Instant)> {
        let state = self.state.lock().unwrap();
        state.requests.iter().filter(|(key, ..)| *key == R::KEY).map(|(_, version, at)| (*version, *at)).collect()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.redirect(None);
    }
}

/// Starts the threads of one connection: one forwards requests, one reads responses, and one sends them when they are due.
fn relay(mut client: TcpStream, port: u16, state: &Arc<Mutex<State>>) {
    let mut locked = state.lock().unwrap();
    let Some(mut source) = locked.target.and_then(|target| TcpStream::connect(target).ok()) else { return };
    for stream in [&client, &source] {
        stream.set_nodelay(true).unwrap();
        locked.connections.push(stream.try_clone().unwrap());
    }
    let (mut from_client, mut to_source) = (client.try_clone().unwrap(), source.try_clone().unwrap());
    let connection = locked.sequences.len();
    locked.sequences.push(Vec::new());
    let (sent, in_flight) = mpsc::channel();
    let (received, delayed) = mpsc::channel::<(Instant, Bytes)>();
    let shared = state.clone();
    thread::spawn(move || {
        while let Some(request) = read_frame(&mut from_client) {
            let (key, version) = key_and_version(&request);
            shared.lock().unwrap().requests.push((key, version, Instant::now()));
            shared.lock().unwrap().sequences[connection].push(key);
            if sent.send(request.clone()).is_err() || to_source.write_all(&framed(&request)).is_err() {
                break;
            }
        }
        let _ = to_source.shutdown(Shutdown::Both);
    });
    let shared = state.clone();
    thread::spawn(move || {
        while let Some((response, request)) = read_frame(&mut source).and_then(|it| Some((it, in_flight.recv().ok()?)))
        {
            let state = shared.lock().unwrap();
            let (edit, due) = (state.edits.get(&key_and_version(&request).0).cloned(), Instant::now() + state.delay);
            drop(state);
            let mut response = advertise(port, &request, response);
            if let Some(edit) = edit {
                response = edit(&request, response);
            }
            let _ = received.send((due, response));
        }
    });
    thread::spawn(move || {
        for (due, response) in delayed {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let _ = client.write_all(&framed(&response));
        }
        let _ = client.shutdown(Shutdown::Both);
    });
}

fn read_frame(stream: &mut TcpStream) -> Option<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).ok()?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).ok()?;
    Some(frame.into())
}

fn key_and_version(mut request: &[u8]) -> (i16, i16) {
    (request.get_i16(), request.get_i16())
}

/// Replaces the source's port by the proxy's.
fn advertise(port: u16, request: &Bytes, response: Bytes) -> Bytes {
    if key_and_version(request).0 != MetadataRequest::KEY {
        return response;
    }
    edited::<MetadataRequest>(request, response, &|_, response| {
        response.brokers.iter_mut().for_each(|broker| broker.port = port.into());
    })
}

fn edited<R: Request>(request: &Bytes, mut response: Bytes, change: &dyn Fn(&R, &mut R::Response)) -> Bytes {
    let (mut request, version) = (request.clone(), key_and_version(request).1);
    RequestHeader::decode(&mut request, R::header_version(version)).unwrap();
    let header_version = R::Response::header_version(version);
    let header = ResponseHeader::decode(&mut response, header_version).unwrap();
    let mut body = R::Response::decode(&mut response, version).unwrap();
    change(&R::decode(&mut request, version).unwrap(), &mut body);
    let mut frame = BytesMut::new();
    header.encode(&mut frame, header_version).unwrap();
    body.encode(&mut frame, version).unwrap();
    frame.freeze()
}
