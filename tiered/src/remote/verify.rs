//! Verification of a segment object in the store.

use super::Remote;
use crate::error::{Error, Result};
use crate::layout::names::{Kind, PartitionId};
use crate::layout::segment::{EndState, Index, SegmentRef};

/// The number of blocks that one request downloads.
const BLOCKS_PER_REQUEST: usize = 8;

impl Remote {
    /// Checks the size and the footer of a segment object against its entry in the manifest, and with `records` also the
    /// checksum of every block. It does not use the cache.
    pub async fn verify(&self, partition: PartitionId, segment: &SegmentRef, records: bool) -> Result<()> {
        let (key, object_len) = (partition.key(Kind::Segment, segment.id), segment.object_len());
        let mut footer = self.store.get_range(&key, object_len, segment.bytes..object_len).await?;
        let index = Index::decode(&key, segment, footer.split_to((segment.index_len as usize).min(footer.len())))?;
        EndState::decode(&key, segment.id, footer.split_to((segment.state_len as usize).min(footer.len())))?;
        if SegmentRef::from_trailer(&key, footer)? != *segment {
            return Err(Error::corrupt(&key, "its trailer differs from its entry in the manifest"));
        }
        if !records {
            return Ok(());
        }
        for blocks in index.blocks.chunks(BLOCKS_PER_REQUEST) {
            let (start, len) = (blocks[0].position, blocks.iter().map(|block| u64::from(block.len)).sum::<u64>());
            let mut bytes = self.store.get_range(&key, object_len, start..start + len).await?;
            for block in blocks {
                block.verify(&key, &bytes.split_to(block.len as usize))?;
            }
        }
        Ok(())
    }
}
