#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]
use std::io::{Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;

use super::*;

#[test]
fn socket_is_shut_down_only_while_it_is_lent() {
    let ((mut own, mut client), handle) = (UnixStream::pair().unwrap(), SocketHandle::default());
    drop(handle.lend(own.as_raw_fd()));
    handle.shut_down();
    own.write_all(b"open").unwrap();

    let _lent = handle.lend(own.as_raw_fd());
    handle.shut_down();
    assert!(own.write_all(b"closed").is_err());
    let mut received = String::new();
    client.read_to_string(&mut received).unwrap();
    assert_eq!(received, "open");
}
