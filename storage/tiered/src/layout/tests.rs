use std::io::Cursor;

use bytes::Bytes;
use jackdaw_protocol::crc::crc32c;
use jackdaw_protocol::records::{BatchBuilder, Codec};
use jackdaw_storage::AbortedTxn;
use jackdaw_storage::inspect::EpochStart;
use proptest::prelude::*;
use uuid::Uuid;

use super::envelope::{seal, unseal};
use super::manifest::{Manifest, PAGE_SEGMENTS};
use super::names::{Kind, ObjectId, PartitionId, parse_key};
use super::segment::{EndState, Index, SegmentRef};
use super::writer::{BLOCK_BYTES, NewSegment, SegmentWriter};
use crate::error::{Error, Result};

pub(crate) const PARTITION: PartitionId = PartitionId::tiered(Uuid::from_u128(7), 3);
const ID: ObjectId = ObjectId { owner: 1, leader_epoch: 2, generation: 3, nonce: 4 };

/// A batch with one record of `len` bytes for each timestamp.
pub(crate) fn batch(base_offset: i64, timestamps: &[i64], len: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).leader_epoch(2);
    for &timestamp in timestamps {
        builder.push(timestamp, None, Some(&vec![base_offset as u8; len]), &[]);
    }
    builder.build()
}

pub(crate) fn new_segment(base_offset: i64, end_offset: i64, data: &[u8]) -> NewSegment {
    let state = EndState { epochs: vec![EpochStart { epoch: 2, start_offset: 0 }], producers: "producers".into() };
    NewSegment { base_offset, end_offset, bytes: data.len() as u64, written_ms: 5, aborted: Vec::new(), state }
}

pub(crate) fn entry(base_offset: i64, end_offset: i64) -> SegmentRef {
    SegmentRef {
        id: ObjectId { nonce: base_offset as u64, ..ID },
        base_offset,
        end_offset,
        bytes: 10,
        max_timestamp: end_offset,
        written_ms: 0,
        last_epoch: 2,
        index_len: 0,
        state_len: 0,
    }
}

fn write(new: NewSegment, data: &[u8], part_len: usize) -> Result<(SegmentRef, Bytes)> {
    let mut writer = SegmentWriter::new(ID, new, Cursor::new(data))?;
    let mut object = Vec::new();
    loop {
        let bound = writer.remaining_bound();
        let part = writer.next_part(part_len, Vec::new())?;
        assert!(part.len() as u64 <= bound);
        object.extend_from_slice(&part);
        if let Some(segment) = writer.finished() {
            return Ok((segment, object.into()));
        }
        assert_eq!(part.len(), part_len, "only the last part is short");
    }
}

fn section(object: &Bytes, range: std::ops::Range<u64>) -> Bytes {
    object.slice(range.start as usize..range.end as usize)
}

#[test]
fn keys_parse_back_and_foreign_keys_do_not() {
    let key = PARTITION.key(Kind::Segment, ID);
    assert_eq!(key, "topics/00000000-0000-0000-0000-000000000007/3/1-2-3-0000000000000004.segment");
    for kind in [Kind::Segment, Kind::Manifest, Kind::Page] {
        let id = ObjectId::new(0, -1, u64::MAX);
        assert_eq!(parse_key(&PARTITION.key(kind, id)), Some((PARTITION, kind, id)));
    }
    let (backup, id) = (PartitionId::backup(PARTITION.topic_id, 3), ObjectId::new(1, 2, 3));
    assert_eq!(backup.dir(), "topics/00000000-0000-0000-0000-000000000007/3-backup");
    assert_eq!(parse_key(&backup.key(Kind::Page, id)), Some((backup, Kind::Page, id)));
    assert_eq!(parse_key(&key.replace("/3/", "/-3/")), None);
    for foreign in [format!("{key}.bak"), format!("{key}/a"), format!("old-{key}"), key.replace("/3/", "/03/")] {
        assert_eq!(parse_key(&foreign), None, "{foreign}");
    }
}

#[test]
fn a_later_format_is_not_reported_as_corruption() {
    let mut later = b"JDMF\0\x02body".to_vec();
    later.extend(crc32c(&later).to_be_bytes());
    assert_eq!(unseal(*b"JDMF", "k", later.into()), Err(Error::Unsupported { key: "k".to_owned(), format: 2 }));
}

#[test]
fn every_changed_byte_and_every_truncation_of_an_envelope_is_detected() {
    let sealed = seal(*b"TEST", b"body");
    assert_eq!(unseal(*b"TEST", "k", sealed.clone()).unwrap(), "body");
    assert!(matches!(unseal(*b"ELSE", "k", sealed.clone()), Err(Error::Corrupt { .. })));
    for at in 0..sealed.len() {
        let mut changed = sealed.to_vec();
        changed[at] ^= 1;
        assert!(matches!(unseal(*b"TEST", "k", changed.into()), Err(Error::Corrupt { .. })));
        assert!(matches!(unseal(*b"TEST", "k", sealed.slice(..at)), Err(Error::Corrupt { .. })));
    }
}

#[test]
fn an_object_holds_the_batches_unchanged_and_describes_itself() {
    let sizes = [400_000, 400_000, 400_000, 2 * BLOCK_BYTES, 10];
    let data = (0..).zip(sizes).map(|(n, len)| batch(10 + n, &[100 - n], len)).collect::<Vec<_>>().concat();
    let aborted = vec![AbortedTxn { producer_id: 1, first_offset: 4, last_offset: 99, last_stable_offset: 100 }];
    let new = NewSegment { aborted: aborted.clone(), ..new_segment(10, 15, &data) };
    let (segment, object) = write(new.clone(), &data, 1 << 24).unwrap();
    assert!(write(new.clone(), &data, 1001).unwrap() == (segment, object.clone()));

    assert!(object.starts_with(&data));
    assert_eq!((segment.object_len(), segment.max_timestamp, segment.last_epoch), (object.len() as u64, 100, 2));
    assert_eq!(SegmentRef::from_trailer("k", section(&object, segment.trailer_range())), Ok(segment));
    assert_eq!(EndState::decode("k", ID, section(&object, segment.state_range())), Ok(new.state));
    let index = Index::decode("k", &segment, section(&object, segment.index_range())).unwrap();
    assert_eq!(index.aborted, aborted);
    let blocks: Vec<_> = index.blocks.iter().map(|block| (block.end_offset, block.max_timestamp)).collect();
    assert_eq!(blocks, [(12, 100), (13, 98), (14, 97), (15, 96)]);
    for block in &index.blocks {
        block.verify("k", &section(&object, block.position..block.position + u64::from(block.len))).unwrap();
    }
}

#[test]
fn corrupt_local_batches_are_not_uploaded() {
    let good = [batch(0, &[1], 10), batch(1, &[1], 10)].concat();
    let changed = |at: usize, byte: u8| {
        let mut data = good.clone();
        data[at] = byte;
        data
    };
    let cases = [
        (changed(70, 0xff), "CRC"),
        (changed(8, 0x7f), "exceed the segment"),
        (changed(7, 1), "out of order"),
        (changed(0, 1), "out of order"),
        (good[..good.len() - 1].to_vec(), "cannot upload the batch"),
    ];
    for (data, reason) in cases {
        let error = write(new_segment(0, 2, &good), &data, 1 << 20).unwrap_err();
        assert!(matches!(&error, Error::Invalid(message) if message.contains(reason)), "{error}");
    }
}

#[test]
fn a_manifest_rejects_gaps_and_overlaps_above_the_log_start() {
    let manifest = Manifest::default().advance(0, &[entry(0, 10), entry(10, 20)]).unwrap();
    for (start_offset, added) in [(0, entry(21, 30)), (0, entry(19, 30)), (24, entry(25, 30)), (0, entry(20, 20))] {
        assert!(matches!(manifest.advance(start_offset, &[added]), Err(Error::Invalid(_))), "{added:?}");
    }
    assert_eq!(manifest.advance(15, &[entry(20, 30)]).unwrap().tail, [entry(10, 20), entry(20, 30)]);
    assert_eq!(manifest.advance(26, &[entry(25, 30)]).unwrap().tail, [entry(25, 30)]);
    assert_eq!(manifest.advance(20, &[]).unwrap(), Manifest::default());
}

#[test]
fn a_manifest_is_decoded_only_under_its_own_name_and_without_gaps() {
    let mut manifest =
        Manifest { pages: Vec::new(), tail: (0..=PAGE_SEGMENTS as i64).map(|n| entry(n, n + 1)).collect() };
    assert_eq!(manifest.split_page(ID).unwrap().tail.len(), PAGE_SEGMENTS);
    assert_eq!((manifest.base_offset(), manifest.end_offset(), manifest.bytes()), (Some(0), Some(257), 2570));
    assert_eq!(Manifest::decode("k", ID, manifest.encode(ID)).as_ref(), Ok(&manifest));
    assert!(Manifest::decode("k", ObjectId { nonce: 5, ..ID }, manifest.encode(ID)).is_err());
    manifest.tail.push(entry(300, 301));
    assert!(Manifest::decode("k", ID, manifest.encode(ID)).is_err());
}

proptest! {
    #[test]
    fn decoders_survive_any_body_with_a_valid_checksum(count: u32, rest: Vec<u8>) {
        let mut body = Vec::new();
        ID.put(&mut body);
        body.extend(count.to_be_bytes());
        body.extend(&rest);
        if let Ok(manifest) = Manifest::decode("k", ID, seal(*b"JDMF", &body)) {
            prop_assert!(manifest.memory() <= 2 * body.len());
        }
        if let Ok(index) = Index::decode("k", &SegmentRef { id: ID, ..entry(0, 10) }, seal(*b"JDIX", &body)) {
            prop_assert!(index.memory() <= 2 * body.len());
        }
        if let Ok(state) = EndState::decode("k", ID, seal(*b"JDST", &body)) {
            prop_assert!(12 * state.epochs.len() <= rest.len());
        }
    }
}
