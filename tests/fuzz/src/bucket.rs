//! The objects of tiered storage: manifests, segments with their producer snapshots, checkpoints, and keys.

use bytes::Bytes;
use jackdaw_broker_core::metadata::checkpoint::offsets::OffsetsCopy;
use jackdaw_broker_core::metadata::{checkpoint, snapshot};
use jackdaw_protocol::crc::crc32c;
use jackdaw_protocol::records::Codec;
use jackdaw_storage::{AbortedTxn, EpochStart, inspect};
use jackdaw_tiered::fuzzing::{decode_manifest, encode_manifest, encode_segment, recode_footer};
use jackdaw_tiered::{EndState, Kind, Manifest, NewSegment, ObjectId, PageRef, PartitionId, SegmentRef, parse_key};
use uuid::Uuid;

use crate::input::{join, set_u32, split};
use crate::{groups, records};

const MANIFEST: u8 = 0;
const FOOTER: u8 = 1;
const BATCHES: u8 = 2;
const PRODUCERS: u8 = 3;
const METADATA: u8 = 4;
const OFFSETS: u8 = 5;
const KEY: u8 = 6;

const ID: ObjectId = ObjectId { owner: 1, leader_epoch: 2, generation: 3, nonce: 4 };

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let batch = records::batch(Codec::None);
    let (segment, footer) = write_segment(&batch).expect("the batch is valid");
    let page = PageRef { id: ID, base_offset: 0, end_offset: segment.base_offset, bytes: 900, max_timestamp: 5 };
    let partition = PartitionId::tiered(Uuid::from_u128(7), 1);
    // Version 1, the checksum, one producer, and one earlier batch.
    let producers = [&[0, 1, 0, 0, 0, 0, 0, 0, 0, 1][..], &[0; 46], &[1], &[0; 24]].concat();
    vec![
        join(MANIFEST, &[encode_manifest(ID, &Manifest { pages: vec![page], tail: vec![segment] })]),
        join(FOOTER, &footer),
        join(BATCHES, &[batch]),
        join(PRODUCERS, &[producers]),
        join(METADATA, &[checkpoint::encode(&groups::image())]),
        join(OFFSETS, &[OffsetsCopy::initial(groups::classic_records()).encode()]),
        join(KEY, &[partition.key(Kind::Segment, ID)]),
    ]
}

pub(crate) fn run(input: &[u8]) {
    let (mode, parts) = split(input);
    match (mode, &parts[..]) {
        (MANIFEST, [object]) => {
            let object = repaired(object);
            let Ok(manifest) = decode_manifest(ID, object.clone()) else { return };
            assert_eq!(encode_manifest(ID, &manifest), object);
            assert!(manifest.base_offset() <= manifest.end_offset());
            assert!(manifest.tail.iter().all(|segment| segment.bytes <= segment.object_len().min(manifest.bytes())));
        }
        (FOOTER, &[index, state, trailer]) => {
            let footer = [index, state, trailer].map(repaired);
            let Ok(encoded) = recode_footer(footer.clone()) else { return };
            assert_eq!(encoded, footer);
        }
        (BATCHES, batches) => {
            let batches: Vec<_> = batches.iter().map(|batch| records::repaired_batch(batch)).collect();
            let Some((_, footer)) = write_segment(&batches.concat()) else { return };
            recode_footer(footer).expect("an uploaded object is readable");
        }
        (PRODUCERS, [bytes]) if bytes.len() >= 6 => {
            let mut file = bytes.to_vec();
            set_u32(&mut file, 2, crc32c(&bytes[6..]));
            let Ok(producers) = inspect::snapshot_producers(&file) else { return };
            let exported = inspect::snapshot_for_kafka(&file).and_then(|file| inspect::snapshot_producers(&file));
            assert_eq!(exported.map(|exported| exported.len()), Ok(producers.len()));
        }
        (METADATA, [bytes]) => {
            let Ok(image) = snapshot::decode(bytes) else { return };
            let encoded = snapshot::encode(&image);
            assert_eq!(snapshot::encode(&snapshot::decode(&encoded).expect("a snapshot is readable")), encoded);
        }
        (OFFSETS, [bytes]) => {
            let Ok(copy) = OffsetsCopy::decode(bytes) else { return };
            assert_eq!(
                OffsetsCopy::decode(&copy.encode()).map(|again| again.records().count()),
                Ok(copy.records().count())
            );
        }
        (KEY, [bytes]) => {
            // The sweeper must not mistake a foreign object for one of ours.
            let key = String::from_utf8_lossy(bytes);
            let Some((partition, kind, id)) = parse_key(&key) else { return };
            assert_eq!(partition.key(kind, id), key);
        }
        _ => {}
    }
}

fn repaired(sealed: &[u8]) -> Bytes {
    let covered = &sealed[..sealed.len().saturating_sub(4)];
    [covered, &crc32c(covered).to_be_bytes()].concat().into()
}

/// Returns the manifest entry and the footer of the object for these batches.
fn write_segment(batches: &[u8]) -> Option<(SegmentRef, [Bytes; 3])> {
    let new = NewSegment {
        base_offset: records::BASE_OFFSET,
        end_offset: 1 << 40,
        bytes: batches.len() as u64,
        written_ms: 1,
        aborted: vec![AbortedTxn { producer_id: 1, first_offset: 2, last_offset: 3, last_stable_offset: 4 }],
        state: EndState { epochs: vec![EpochStart { epoch: 1, start_offset: 0 }], producers: Bytes::new() },
    };
    let (segment, object) = encode_segment(ID, new, batches).ok()?;
    let mut rest = Bytes::from(object);
    assert_eq!(rest.split_to(batches.len()), batches);
    Some((segment, [rest.split_to(segment.index_len as usize), rest.split_to(segment.state_len as usize), rest]))
}
