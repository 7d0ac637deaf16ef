//! Journal files. The first part of an input is the header, and each other part is a frame without its padding.

use jackdaw_protocol::crc::crc32c;
use jackdaw_storage::fuzzing::{BLOCK, Entry, decode, encode};

use crate::input::{join, set_u32, split};

const SALT: u64 = 0x0123_4567_89ab_cdef;
const FRAME_HEAD: usize = 16;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let entry = |directory: &str, len| -> Entry { (directory.to_owned(), 100, 4096, 105, vec![7; len]) };
    let file = encode(SALT, &[&[entry("a-0", 9), entry("b-1", 600)], &[entry("a-0", 1)], &[entry("a-0", 70)]]);
    let padding = |block: &[u8]| block.iter().rev().take_while(|byte| **byte == 0).count();
    let parts: Vec<_> = file.chunks(BLOCK).map(|block| &block[..BLOCK - padding(block)]).collect();
    vec![join(0xff, &parts), join(0, &parts)]
}

pub(crate) fn run(input: &[u8]) {
    // One bit for each frame selects whether it is repaired, because the scanner also classifies corrupt frames.
    let (repaired, parts) = split(input);
    let mut file = Vec::new();
    for (number, part) in parts.into_iter().take(8).enumerate() {
        let start = file.len();
        file.extend_from_slice(part);
        if let Some(entries) = part.get(FRAME_HEAD..).filter(|_| number > 0 && repaired & (1 << number) != 0) {
            set_u32(&mut file, start + 8, entries.len() as u32);
            set_u32(&mut file, start + 12, crc32c(entries));
        }
        file.extend_from_slice(&[0; BLOCK][..file.len().next_multiple_of(BLOCK) - file.len()]);
    }
    let (entries, _) = decode(&file);
    let arbitrary = crc32c(input) as usize;
    decode(&file[..arbitrary % (file.len() + 1)]);

    let mut file = encode(SALT, &[&entries]);
    assert_eq!(decode(&file), (entries.clone(), true));
    file[BLOCK + arbitrary / 8 % input.len().clamp(1, BLOCK)] ^= 1 << (arbitrary % 8);
    let (replayed, is_intact) = decode(&file);
    assert!(!is_intact || replayed == entries, "a flipped bit was not detected");
}
