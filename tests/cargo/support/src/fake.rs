//! A broker that answers as a test tells it, by itself or with the words of a real one behind it.
//!
//! It serves each connection on a thread of its own, for as long as the test program runs.

use std::collections::HashMap;
use std::net::{SocketAddr, TcpListener, TcpStream};

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::{ApiKey, BrokerId, MetadataResponse, RequestHeader, ResponseHeader};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request};

use crate::requests::text;
use crate::wire::{Client, framed};

/// One node, at an address of its own.
pub struct FakeBroker {
    listener: TcpListener,
}

/// What a request gets.
pub enum Reply {
    Frame(Bytes),
    /// The connection stays open.
    Silence,
}

/// A request, and the connections behind it.
pub struct Asked<'a> {
    pub api: ApiKey,
    version: i16,
    frame: Bytes,
    real: &'a mut HashMap<SocketAddr, Client>,
}

impl FakeBroker {
    /// Takes connections from now on, and answers when told how: nodes that know each other need their addresses first.
    pub fn listen() -> FakeBroker {
        FakeBroker { listener: TcpListener::bind("127.0.0.1:0").unwrap() }
    }

    pub fn address(&self) -> SocketAddr {
        self.listener.local_addr().unwrap()
    }

    /// Answers every request by `answer`.
    pub fn answer(self, answer: impl Fn(&mut Asked<'_>) -> Reply + Clone + Send + 'static) {
        std::thread::spawn(move || {
            for stream in self.listener.incoming() {
                let answer = answer.clone();
                std::thread::spawn(move || serve(stream.unwrap(), answer));
            }
        });
    }
}

fn serve(stream: TcpStream, answer: impl Fn(&mut Asked<'_>) -> Reply) {
    let mut client = Client::serving(stream);
    let mut real = HashMap::new();
    while let Some(frame) = client.try_recv_frame() {
        let api = ApiKey::try_from(frame.clone().get_i16()).expect("a request of Kafka's");
        let version = frame.slice(2..).get_i16();
        if let Reply::Frame(frame) = answer(&mut Asked { api, version, frame, real: &mut real }) {
            client.offer_bytes(&framed(&frame));
        }
    }
}

impl Asked<'_> {
    /// The request itself.
    pub fn request<R: Request>(&self) -> R {
        let mut frame = self.frame.clone();
        RequestHeader::decode(&mut frame, R::header_version(self.version)).unwrap();
        R::decode(&mut frame, self.version).unwrap()
    }

    /// The answer of a real broker, as it is.
    pub fn forward(&mut self, to: SocketAddr) -> Reply {
        let real = self.real.entry(to).or_insert_with(|| Client::connect(to));
        real.send_frame(&self.frame);
        Reply::Frame(real.recv_frame())
    }

    /// The answer of a real broker, changed.
    pub fn forward_changed<R: Request>(&mut self, to: SocketAddr, change: impl FnOnce(&mut R::Response)) -> Reply {
        let Reply::Frame(mut frame) = self.forward(to) else { return Reply::Silence };
        ResponseHeader::decode(&mut frame, R::Response::header_version(self.version)).unwrap();
        let mut response = R::Response::decode(&mut frame, self.version).unwrap();
        change(&mut response);
        self.reply::<R>(&response)
    }

    /// An answer of one's own.
    pub fn reply<R: Request>(&self, response: &R::Response) -> Reply {
        let id = self.frame.slice(4..).get_i32();
        let mut frame = BytesMut::new();
        let header = ResponseHeader::default().with_correlation_id(id);
        header.encode(&mut frame, R::Response::header_version(self.version)).unwrap();
        response.encode(&mut frame, self.version).unwrap();
        Reply::Frame(frame.freeze())
    }
}

/// Metadata in which these are the nodes, 1 and up.
pub fn with_nodes(metadata: &mut MetadataResponse, nodes: &[SocketAddr]) {
    let node = metadata.brokers[0].clone();
    let node = |(id, address): (i32, &SocketAddr)| {
        node.clone()
            .with_node_id(BrokerId(id))
            .with_host(text(&address.ip().to_string()))
            .with_port(address.port().into())
    };
    metadata.brokers = (1..).zip(nodes).map(node).collect();
}

/// Metadata in which a node leads a partition of every topic; -1 for none.
pub fn with_leader(metadata: &mut MetadataResponse, partition: i32, leader: i32) {
    for found in metadata.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if found.partition_index == partition {
            found.leader_id = BrokerId(leader);
        }
    }
}
