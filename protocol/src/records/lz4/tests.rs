use std::io::{Read as _, Write as _};

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use proptest::prelude::*;

use super::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn a_plain_frame_gives_what_the_library_reads_within_the_cap_and_nothing_if_it_is_cut(
        piece in prop::collection::vec(any::<u8>(), 1..300),
        len in 1..200_000usize,
    ) {
        let data: Vec<u8> = piece.iter().copied().cycle().take(len).collect();
        let frame = Codec::Lz4.compress(&data, None).unwrap();
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        lz4_flex::frame::FrameDecoder::new(&frame[..]).read_to_end(&mut theirs).unwrap();
        prop_assert!(decompress(&frame, len, &mut ours).is_ok() && ours == theirs);
        prop_assert!(decompress(&frame, len - 1, &mut Vec::new()).is_err());
        prop_assert!(decompress(&frame[..frame.len() - 1], len, &mut Vec::new()).is_err());
    }
}

fn linked_frame(data: &[u8], size: BlockSize) -> Vec<u8> {
    let info = FrameInfo::new().block_mode(BlockMode::Linked).block_size(size);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn linked_blocks_can_be_decompressed() {
    let data = b"a text that repeats across blocks".repeat(10_000);
    assert!(Codec::Lz4.decompress(&linked_frame(&data, BlockSize::Max64KB), data.len()).unwrap() == data);
}

#[test]
fn the_block_size_in_a_header_is_not_allocated() {
    let legacy_frame = [&0x184c_2102_u32.to_le_bytes()[..], &[2, 0, 0, 0, 0x10, b'a']].concat();
    for frame in [linked_frame(b"a", BlockSize::Max4MB), legacy_frame] {
        let peak = allocation_counter::measure(|| drop(Codec::Lz4.decompress(&frame, 1 << 20))).bytes_max;
        assert!(peak < 4096, "{peak} bytes");
    }
}
