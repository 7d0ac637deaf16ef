#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::mpsc::{TryRecvError, channel};
use std::thread;

use super::*;
use crate::records::compression::XERIAL_HEADER;

#[test]
fn a_batch_that_unpacks_to_much_memory_waits_until_no_other_has_it() {
    let block = snap::raw::Encoder::new().compress_vec(&vec![0; LARGE + 1]).unwrap();
    let block = [&(block.len() as u32).to_be_bytes()[..], &block].concat();
    let data = [&XERIAL_HEADER[..], &block.repeat(10)].concat();
    let unpack = || Unpacking::new(Codec::Snappy, &data, usize::MAX).unwrap();
    let ((begins, begun), (ends, ended)) = (channel(), channel());
    let (mut first, mut out) = (unpack(), Vec::new());
    first.next(&mut out).unwrap();
    thread::scope(|scope| {
        scope.spawn(move || {
            begins.send(()).unwrap();
            unpack().next(&mut Vec::new()).unwrap();
            ends.send(()).unwrap();
        });
        begun.recv().unwrap();
        // Nine blocks, in whose time the other could unpack its one.
        while first.next(&mut out).unwrap() > 0 {}
        assert_eq!(ended.try_recv(), Err(TryRecvError::Empty));
        drop(first);
        ended.recv().unwrap();
    });
}
