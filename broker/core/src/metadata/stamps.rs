//! The newest stamp that the cluster has drawn for its bucket (`broker/src/tiering/tasks/bucket/renewal.rs`). Pure. Internal.
//!
//! Stamps are stored as the log directories of a node id that no node can have. Earlier releases reject an unknown record
//! and drop an unknown field from their snapshots, but they keep this entry and never read it.

use serde::{Deserialize, Serialize};

use super::image::Image;
use super::record::Record;
use super::tiered::Owner;

const NO_NODE: i32 = i32::MIN;
const KEY: &str = "bucket-stamps";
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

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    /// The version of the metadata with this record.
    version: u64,
    /// [`content_version`] at that version.
    content_version: u64,
    /// Newest first. No owner is marked as fenced.
    stamps: Vec<(Owner, Stamp)>,
}

fn stored(image: &Image) -> Stored {
    let text = image.log_dirs.get(&NO_NODE).and_then(|entry| entry.get(KEY));
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// The newest stamp of the current owner. The store may not have it yet.
pub fn current(image: &Image) -> Option<Stamp> {
    let owner = Owner { fenced: false, ..image.tiered.owner };
    stored(image).stamps.into_iter().find(|(of, _)| *of == owner).map(|(_, stamp)| stamp)
}

/// The version of the last change other than a stamp. It names checkpoints, so that an idle cluster uploads none.
pub fn content_version(image: &Image) -> u64 {
    let stored = stored(image);
    if stored.version == image.version { stored.content_version } else { image.version }
}

/// The record that makes `stamp` the current one. It must be the next record after `image`.
pub fn record(image: &Image, stamp: Stamp) -> Record {
    let owner = Owner { fenced: false, ..image.tiered.owner };
    let others = stored(image).stamps.into_iter().filter(|(of, _)| *of != owner);
    let stamps = std::iter::once((owner, stamp)).chain(others).take(KEPT_OWNERS).collect();
    let stored = Stored { version: image.version + 1, content_version: content_version(image), stamps };
    let text = serde_json::to_string(&stored).expect("stamps are strings and numbers");
    Record::LogDirsChanged { broker: NO_NODE, dirs: [(KEY.to_owned(), text)].into() }
}
