use std::io::Read as _;

use proptest::prelude::*;

use super::*;
use crate::records::Codec;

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
        prop_assert!(unpack_plain(&frame, len, &mut ours).is_some() && ours == theirs);
        prop_assert!(unpack_plain(&frame, len - 1, &mut Vec::new()).is_none());
        prop_assert!(unpack_plain(&frame[..frame.len() - 1], len, &mut Vec::new()).is_none());
    }
}
