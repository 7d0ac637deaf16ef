use std::io::{Read as _, Seek as _, Write as _};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use tempfile::NamedTempFile;

use super::*;
use crate::disk::{DataFile, Disk, Map, System};

const LEN: usize = 300_000;

/// A file of bytes that tell their place, and its map.
fn mapped() -> (NamedTempFile, Bytes) {
    let mut file = NamedTempFile::new().unwrap();
    let bytes: Vec<u8> = (0..LEN / 4).flat_map(|i| (i as u32).to_be_bytes()).collect();
    file.write_all(&bytes).unwrap();
    let data = DataFile::new(file.reopen().unwrap(), file.path(), Arc::new(System), Arc::default());
    let map = Map::new(&data, LEN, Weak::new()).unwrap().to_bytes();
    (file, map)
}

/// What arrives where the kernel is to send these bytes.
fn send(bytes: &[u8]) -> (Vec<u8>, io::Result<()>) {
    let (mut to, mut sent, mut arrived) = (tempfile::tempfile().unwrap(), 0, Vec::new());
    let result = send_from_file(bytes, &to, &mut sent);
    to.rewind().unwrap();
    to.read_to_end(&mut arrived).unwrap();
    assert_eq!(arrived.len(), sent);
    (arrived, result)
}

fn refusal(bytes: &[u8]) -> io::ErrorKind {
    let (arrived, result) = send(bytes);
    assert!(arrived.is_empty());
    result.unwrap_err().kind()
}

#[test]
fn any_part_of_a_map_is_sent_from_its_place_in_the_file() {
    let (_file, map) = mapped();
    for range in [0..LEN, 0..1, 1..70_001, 4096..8192, LEN - 1..LEN] {
        let (arrived, result) = send(&map[range.clone()]);
        result.unwrap();
        assert!(arrived == map[range.clone()], "{range:?}");
    }
}

#[test]
fn what_no_file_has_any_more_is_left_to_the_caller() {
    assert_eq!(refusal(&[7; 1000]), io::ErrorKind::Unsupported);
    let (file, map) = mapped();
    let (other, _other_map) = mapped();
    std::fs::rename(other.path(), file.path()).unwrap();
    assert_eq!(refusal(&map), io::ErrorKind::Unsupported, "another file has the name");
    std::fs::remove_file(file.path()).unwrap();
    assert_eq!(refusal(&map), io::ErrorKind::Unsupported, "no file has it");
}

#[test]
fn file_is_opened_once_for_its_map() {
    let (file, map) = mapped();
    send(&map).1.unwrap();
    std::fs::remove_file(file.path()).unwrap();
    assert!(send(&map).0 == map);
}

#[test]
fn where_the_kernel_cannot_send_a_file_that_is_left_to_the_caller() {
    let (_file, map) = mapped();
    let to = NamedTempFile::new().unwrap();
    // The kernel refuses to send to a file that is open for appending, with the error that it has for file systems.
    let to = File::options().append(true).open(to.path()).unwrap();
    let error = send_from_file(&map, &to, &mut 0).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::Unsupported);
}

#[test]
fn a_file_that_somebody_has_cut_is_an_error_and_no_end() {
    let (file, map) = mapped();
    let expected = map[..8192].to_vec();
    file.as_file().set_len(8192).unwrap();
    let (arrived, result) = send(&map);
    assert_eq!(result.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    assert!(arrived == expected);
    assert_eq!(refusal(&map[8192..]), io::ErrorKind::UnexpectedEof);
}

#[test]
fn a_call_that_does_not_return_counts_as_a_stuck_operation() {
    let (root, (file, _)) = (tempfile::tempdir().unwrap(), mapped());
    let disk = Arc::new(Disk::open(root.path(), None, 8, 8).unwrap());
    let map = Map::new(&disk.open_read(file.path()).unwrap(), LEN, Arc::downgrade(&disk)).unwrap().to_bytes();
    // The call blocks on a full pipe as it would on a hung disk.
    let (mut reader, writer) = io::pipe().unwrap();
    let sender = std::thread::spawn(move || send_from_file(&map, &writer, &mut 0));
    let is_stuck = |_| {
        std::thread::sleep(Duration::from_millis(1));
        !disk.operations.poll()
    };
    assert!((0..10_000).any(is_stuck));
    assert_eq!(reader.read_to_end(&mut Vec::new()).unwrap(), LEN);
    sender.join().unwrap().unwrap();
    assert!(disk.operations.poll());
}
