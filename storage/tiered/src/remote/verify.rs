//! Verification of objects in the store.

use futures_util::{StreamExt, TryStreamExt, stream};

use super::{Remote, View};
use crate::error::{Error, Result};
use crate::layout::names::{Kind, PartitionId};
use crate::layout::segment::{EndState, Index, SegmentRef};

/// The number of blocks that one request downloads.
const BLOCKS_PER_REQUEST: usize = 8;
const CONCURRENT_PARTITIONS: usize = 16;

impl Remote {
    /// The partitions whose manifest or oldest object is missing, which are the first that another owner deletes. With
    /// `may_rebuild`, a tiered partition needs no manifest if it has its oldest and newest objects.
    pub async fn swept(&self, views: Vec<View>, may_rebuild: bool) -> Result<Vec<PartitionId>> {
        let check = |view: View| async move {
            match self.verify_oldest(view).await {
                Err(Error::NotFound { .. }) if may_rebuild && !view.partition.is_backup() => {
                    self.has_both_ends(view).await.map(|has| (!has).then_some(view.partition))
                }
                Err(Error::NotFound { .. }) => Ok(Some(view.partition)),
                result => result.map(|()| None),
            }
        };
        let checked: Vec<_> = stream::iter(views).map(check).buffered(CONCURRENT_PARTITIONS).try_collect().await?;
        Ok(checked.into_iter().flatten().collect())
    }

    async fn verify_oldest(&self, view: View) -> Result<()> {
        // The cache may have a manifest that the store has lost.
        self.store.get(&view.partition.key(Kind::Manifest, view.manifest)).await?;
        match self.segments_page(view).await?.first() {
            Some(oldest) => self.verify(view.partition, oldest, false).await,
            None => Ok(()),
        }
    }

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
