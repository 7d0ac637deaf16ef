use std::io::Write as _;

use super::*;

#[test]
fn pages_are_read_in_where_the_kernel_cannot_populate_a_map() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&vec![7; 8 << 20]).unwrap();
    file.as_file().sync_all().unwrap();
    let data = DataFile::new(file.reopen().unwrap(), file.path(), Arc::new(crate::disk::System));
    let map = Map::new(&data, 8 << 20).unwrap();
    data.forget_pages(0, 8 << 20);
    map.populate_by(5000, 6 << 20, |_, _, _| Err(io::ErrorKind::InvalidInput.into()));
    assert!((5000..5000 + (6 << 20)).step_by(PAGE).all(|position| data.is_cached(position as u64)));
}

#[test]
fn pages_are_let_go_at_the_limit_and_read_the_same_afterwards() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    let bytes: Vec<u8> = (0..200_000u32).map(|i| i as u8).collect();
    file.write_all(&bytes).unwrap();
    let data = DataFile::new(file.reopen().unwrap(), file.path(), Arc::new(crate::disk::System));
    let map = Map::new(&data, bytes.len()).unwrap();
    let resident = Resident::new(2 * FAULT_AROUND);
    let slice = map.to_bytes();
    resident.note(&map, 10);
    assert!(map.0.handed_out.load(Ordering::Relaxed));
    resident.note(&map, FAULT_AROUND);
    assert!(!map.0.handed_out.load(Ordering::Relaxed));
    assert_eq!(resident.bytes.load(Ordering::Relaxed), 0);
    assert_eq!(slice, bytes);
}
