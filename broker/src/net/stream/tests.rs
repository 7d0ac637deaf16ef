#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test removes and cuts the file of a log")]

use std::future::poll_fn;
use std::path::PathBuf;
use std::pin::pin;

use bytes::Bytes;
use jackdaw_broker_core::limits::SENT_FROM_FILE;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, LogConfig, LogDir, LogDirOptions, Origin};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use socket2::SockRef;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use uuid::Uuid;

use super::*;

const CUT_AT: usize = 2 << 20;

/// Four million bytes of records in a log, as a fetch reads them.
struct Stored {
    records: Bytes,
    file: PathBuf,
    _dir: LogDir,
    _temp: tempfile::TempDir,
}

fn stored() -> Stored {
    let temp = tempfile::tempdir().unwrap();
    let dir = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap();
    let log = dir.create("t", Uuid::from_u128(7), 0, LogConfig::default()).unwrap();
    for first in [0u32, 250_000, 500_000, 750_000] {
        let value: Vec<u8> = (first..first + 250_000).flat_map(u32::to_be_bytes).collect();
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(1, None, Some(&value), &[]);
        let batch = Batch::check(builder.build()).unwrap();
        let mut results = Vec::new();
        log.append(
            &[Append { batch: &batch, leader_epoch: 0, origin: Origin::Client }],
            AppendOptions::default(),
            1,
            &mut results,
        );
        results.remove(0).unwrap();
    }
    let records = log.read(0, 8 << 20, true, log.log_end_offset()).unwrap().bytes;
    assert!(records.len() > 4_000_000);
    Stored { records, file: temp.path().join("t-0/00000000000000000000.log"), _dir: dir, _temp: temp }
}

/// Builds responses with ranges of `records` of the given sizes, each preceded by its own header.
fn answers(sizes: &[Vec<usize>], records: &Bytes) -> Outgoing {
    let mut out = Outgoing::default();
    for (id, sizes) in (1..).zip(sizes) {
        let mut parts = Vec::new();
        for size in sizes {
            let start = size * 31 % (records.len() - size + 1);
            parts.extend([Bytes::from_static(b"head"), records.slice(start..start + size)]);
        }
        parts.push(Bytes::from_static(b"end"));
        let len = parts.iter().map(Bytes::len).sum();
        out.frame_of_parts(id, true, parts, len);
    }
    out
}

/// Both ends of a connection. The sender has a small socket buffer.
async fn connection() -> (Stream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let receiver = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (sender, _) = listener.accept().await.unwrap();
    sender.set_nodelay(true).unwrap();
    SockRef::from(&sender).set_send_buffer_size(64 * 1024).unwrap();
    (Stream::Plain(sender), receiver)
}

/// Sends all of `out`, or until a write fails, and closes the connection.
async fn send(mut stream: Stream, mut out: Outgoing) -> io::Result<()> {
    while !out.is_empty() {
        let sent = poll_fn(|cx| stream.poll_send(cx, &out)).await?;
        out.advance(sent);
    }
    Ok(())
}

/// Reads in pieces of at most `step` bytes until the connection ends.
async fn receive(mut stream: TcpStream, step: usize) -> Vec<u8> {
    let (mut all, mut piece) = (Vec::new(), vec![0; step]);
    loop {
        match stream.read(&mut piece).await.unwrap() {
            0 => return all,
            len => all.extend_from_slice(&piece[..len]),
        }
    }
}

#[test]
fn answers_arrive_the_same_whether_their_records_come_from_a_file_or_from_memory() {
    let stored = stored();
    let in_memory = Bytes::copy_from_slice(&stored.records);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let size = prop_oneof![1..600usize, SENT_FROM_FILE - 2..SENT_FROM_FILE + 3, SENT_FROM_FILE..3 * SENT_FROM_FILE];
    let step = prop_oneof![1_000..5_000usize, 50_000..500_000usize];
    let config = ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() };
    let asked = (vec(vec(size, 0..4), 1..6), step);
    let tested = TestRunner::new(config).run(&asked, |(sizes, step)| {
        let expected = answers(&sizes, &in_memory).into_bytes();
        for records in [&stored.records, &in_memory] {
            let arrived = runtime.block_on(async {
                let (sender, receiver) = connection().await;
                let (sent, arrived) = tokio::join!(send(sender, answers(&sizes, records)), receive(receiver, step));
                sent.unwrap();
                arrived
            });
            prop_assert!(arrived == expected, "{} bytes arrived of {}", arrived.len(), expected.len());
        }
        Ok(())
    });
    tested.unwrap();
}

/// Starts sending all records to a peer that reads only after `meanwhile` has run. Returns the send result, the bytes received,
/// and the bytes expected.
async fn send_while(meanwhile: impl FnOnce(&Stored)) -> (io::Result<()>, Vec<u8>, Bytes) {
    let stored = stored();
    let sizes = [vec![stored.records.len()]];
    let expected = answers(&sizes, &Bytes::copy_from_slice(&stored.records)).into_bytes();
    let (sender, receiver) = connection().await;
    let mut sending = pin!(send(sender, answers(&sizes, &stored.records)));
    let is_held_up = poll_fn(|cx| Poll::Ready(sending.as_mut().poll(cx).is_pending())).await;
    assert!(is_held_up, "four million bytes find no room");
    meanwhile(&stored);
    let (sent, arrived) = tokio::join!(sending, receive(receiver, 100_000));
    (sent, arrived, expected)
}

#[tokio::test]
async fn records_whose_segment_is_deleted_while_they_are_sent_arrive_all_the_same() {
    let (sent, arrived, expected) = send_while(|stored| std::fs::remove_file(&stored.file).unwrap()).await;
    sent.unwrap();
    assert!(arrived == expected, "{} bytes arrived of {}", arrived.len(), expected.len());
}

#[tokio::test]
async fn a_connection_ends_where_the_file_of_the_records_on_it_was_cut() {
    let cut = |stored: &Stored| {
        let file = std::fs::File::options().write(true).open(&stored.file).unwrap();
        file.set_len(CUT_AT as u64).unwrap();
    };
    let (sent, arrived, expected) = send_while(cut).await;
    assert_eq!(sent.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    assert!((CUT_AT..CUT_AT + 100).contains(&arrived.len()), "{} bytes arrived", arrived.len());
    assert!(arrived == expected[..arrived.len()]);
}

#[tokio::test]
async fn an_unknown_side_holds_its_record_alone_and_rustls_gets_that_once_it_is_whole() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut peer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let mut socket = ReadAhead::taken(listener.accept().await.unwrap().0);
    let record = [&[22, 3, 3, 0x3f, 0xff][..], &[7; 0x3fff]].concat();
    let (most, last) = record.split_at(record.len() - 1);
    peer.write_all(most).await.unwrap();
    poll_fn(|cx| {
        let read = Pin::new(&mut socket).poll_read(cx, &mut ReadBuf::new(&mut [0; 4096]));
        assert!(read.is_pending());
        if socket.ahead.len() == most.len() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    assert_eq!(socket.ahead.capacity(), record.len());
    peer.write_all(last).await.unwrap();
    let mut taken = vec![0; record.len()];
    socket.read_exact(&mut taken).await.unwrap();
    assert!(taken == record);
    assert_eq!(socket.ahead.capacity(), 0);
}
