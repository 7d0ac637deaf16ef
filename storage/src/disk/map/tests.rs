use std::io::Write as _;

use super::*;

#[test]
fn a_program_lets_go_of_pages_that_are_as_its_file_is_and_goes_on() {
    let smaps = "\
55c0-55c8 r--p 00000000 fe:00 42  /usr/bin/jackdaw\nRss: 8 kB\nAnonymous:             0 kB\nSwap: 0 kB\nVmFlags: rd mr\n\
55c8-55d8 r-xp 00008000 fe:00 42  /usr/bin/jackdaw\nAnonymous:             0 kB\nSwap: 0 kB\n\
55d8-55dc r--p 00018000 fe:00 42  /usr/bin/jackdaw\nAnonymous:             4 kB\nSwap: 0 kB\n\
55dc-55e0 r--p 0001c000 fe:00 42  /usr/bin/jackdaw\nAnonymous:             0 kB\nSwap: 4 kB\n\
55e0-55e8 rw-p 00020000 fe:00 42  /usr/bin/jackdaw\nAnonymous:             0 kB\nSwap: 0 kB\n\
55f0-55f8 rw-p 00000000 00:00 0  [heap]\nAnonymous:             8 kB\nSwap: 0 kB\n\
7f00-7f08 r--p 00000000 fe:00 43  /data/t-0/0.log\nAnonymous:             0 kB\nSwap: 0 kB\n";
    assert_eq!(maps_of_program(smaps.as_bytes()), [(0x55c0, 8), (0x55c8, 0x10)]);
    let resident = || {
        let smaps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let code = smaps.split_once(" r-xp ").unwrap().1.split_once("Rss:").unwrap().1;
        code.split_whitespace().next().unwrap().parse::<usize>().unwrap()
    };
    let before = resident();
    let_go_of_program();
    let after = resident();
    assert!(after < before, "{before} KiB of code before, {after} KiB after");
}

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
