//! The newest stamp that the cluster has drawn for its bucket (`broker/src/tiering/tasks/bucket/renewal.rs`). Pure.

use serde::{Deserialize, Serialize};

use super::image::Image;
use super::tiered::Owner;

/// A cluster that was started with wrong URLs needs the stamp of the right store when it returns there.
const KEPT_OWNERS: usize = 8;

/// One renewal of the claim to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// 1 for the first stamp of an owner.
    pub sequence: u64,
    /// A random number.
    pub nonce: u64,
    /// The nonce of the preceding stamp, which the store has accepted.
    pub previous: u64,
    /// The time after which its writer renews the claim, if it still runs.
    pub interval_ms: u64,
}

/// The newest stamp of each recent owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamps {
    /// The version of the metadata with this record.
    version: u64,
    /// [`content_version`] at that version.
    content_version: u64,
    /// Newest first. No owner is marked as fenced.
    stamps: Vec<(Owner, Stamp)>,
}

/// The newest stamp of the current owner. The store may not have it yet.
pub fn current(image: &Image) -> Option<Stamp> {
    let owner = Owner { fenced: false, ..image.tiered.owner };
    image.stamps.stamps.iter().copied().find(|(of, _)| *of == owner).map(|(_, stamp)| stamp)
}

/// The version of the last change other than a stamp. It names checkpoints, so that an idle cluster uploads none.
pub fn content_version(image: &Image) -> u64 {
    if image.stamps.version == image.version { image.stamps.content_version } else { image.version }
}

/// The stamps with `stamp` as the current one. Their record must be the next one after `image`.
pub fn with_current(image: &Image, stamp: Stamp) -> Stamps {
    let owner = Owner { fenced: false, ..image.tiered.owner };
    let others = image.stamps.stamps.iter().copied().filter(|(of, _)| *of != owner);
    let stamps = std::iter::once((owner, stamp)).chain(others).take(KEPT_OWNERS).collect();
    Stamps { version: image.version + 1, content_version: content_version(image), stamps }
}
