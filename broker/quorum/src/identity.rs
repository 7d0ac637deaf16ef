//! The identity file, `quorum.json`, which binds a directory to its cluster and node, and records the other members'
//! directory ids. Also checks the configured voters at startup.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::{Membership, StoredMembership};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use uuid::Uuid;

use crate::directory::DirectoryId;
use crate::disk::Disk;
use crate::journal::Directory;
use crate::machine::At;
use crate::options::{Options, StartError, Voters};
use crate::store::{JOURNAL, Peer};
use crate::wire::{Generation, Rejection};

/// The name of the identity file in the quorum's directory.
pub(crate) const IDENTITY: &str = "quorum.json";

/// The error message with which a member of a replaced quorum stops.
const SUPERSEDED: &str = "the metadata quorum was replaced by `jackdaw cluster recover`, and this node has the metadata of \
    the former quorum. Delete its quorum/ directory, start it, and run `jackdaw cluster add-voter`";

/// The content of the identity file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    cluster: String,
    node: u64,
    directory: DirectoryId,
    /// The voters that this node was configured with at its first startup, if it was a founder.
    founders: Option<BTreeMap<u64, String>>,
    /// The directory id that each member reported at its first contact with this node. An id in the quorum's log
    /// overrides it.
    #[serde(default, rename = "heard")]
    reported_directories: BTreeMap<u64, DirectoryId>,
    /// The generation of the quorum that the log belongs to.
    #[serde(default)]
    generation: Generation,
    /// A voter has reported a later generation, so a recovery has replaced this quorum, and startup must fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    superseded: bool,
    /// This node forms the quorum alone, and has not added the other founders yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    seeds: bool,
}

/// The cluster id in the identity file of `directory`; `None` if the file is missing or unreadable. The quorum's
/// startup reports such errors.
pub fn stored_cluster_id(directory: &Path) -> Option<String> {
    let bytes = Directory::unopened(directory).load(IDENTITY).ok()??;
    serde_json::from_slice::<Identity>(&bytes).ok().map(|identity| identity.cluster)
}

/// The identity of this node, and the directory ids of the members that it has had contact with.
pub(crate) struct Identities {
    disk: Arc<dyn Disk>,
    known: Mutex<Identity>,
    /// Whether this node belongs to a generation of the quorum. Until then, it adopts the generation of the first
    /// leader that replicates to it.
    has_joined: AtomicBool,
    /// The reason, once this node must leave the quorum.
    halted: watch::Sender<Option<String>>,
}

impl Identities {
    fn new(disk: &Arc<dyn Disk>, known: Identity) -> Identities {
        let (has_joined, halted) = (AtomicBool::new(false), watch::Sender::new(None));
        Identities { disk: Arc::clone(disk), known: Mutex::new(known), has_joined, halted }
    }

    /// Reads the identity file, if it exists, and checks that it belongs to this cluster and node.
    pub(crate) fn load(disk: &Arc<dyn Disk>, options: &Options) -> Result<Option<Identities>, StartError> {
        let path = Path::new(&disk.name()).join(IDENTITY);
        let io = |error| StartError::Io { path: path.clone(), error };
        let Some(bytes) = disk.load(IDENTITY).map_err(io)? else {
            return Ok(None);
        };
        let known: Identity = serde_json::from_slice(&bytes).map_err(|error| io(io::Error::other(error)))?;
        if known.cluster != options.cluster_id {
            let (stored, configured) = (known.cluster, options.cluster_id.clone());
            return Err(StartError::OtherCluster { path, stored, configured });
        }
        if known.node != options.id {
            return Err(StartError::OtherNode { path, stored: known.node, configured: options.id });
        }
        if disk.load(JOURNAL).map_err(io)?.is_none() {
            return Err(StartError::NoJournal { path: Path::new(&disk.name()).join(JOURNAL) });
        }
        if known.superseded {
            return Err(io(io::Error::other(SUPERSEDED)));
        }
        Ok(Some(Identities::new(disk, known)))
    }

    /// Creates the identity file in a new directory.
    pub(crate) fn create(disk: &Arc<dyn Disk>, options: &Options) -> Result<Identities, StartError> {
        let founders = match &options.voters {
            Voters::Founding(voters) => Some(voters.clone()),
            Voters::AsStored => None,
        };
        let directory = options.directory_id.unwrap_or_else(|| DirectoryId(Uuid::new_v4()));
        let (cluster, node, seeds) = (options.cluster_id.clone(), options.id, options.seeds);
        let (reported_directories, generation) = (BTreeMap::new(), Generation::default());
        let known =
            Identity { cluster, node, directory, founders, reported_directories, generation, superseded: false, seeds };
        let path = Path::new(&disk.name()).join(IDENTITY);
        save(disk, &known).map_err(|error| StartError::Io { path, error })?;
        Ok(Identities::new(disk, known))
    }

    /// Applies `change` to the identity file, and then to the copy in memory.
    fn update(&self, change: impl FnOnce(&mut Identity)) -> io::Result<()> {
        let mut known = self.known.lock();
        let mut changed = known.clone();
        change(&mut changed);
        if changed != *known {
            save(&self.disk, &changed)?;
            *known = changed;
        }
        Ok(())
    }

    /// The expected directory id of a member: `logged`, from the membership in the log, or else the first one that the
    /// member reported.
    pub(crate) fn directory_of(&self, id: u64, logged: Option<DirectoryId>) -> Option<DirectoryId> {
        logged.or_else(|| self.known.lock().reported_directories.get(&id).copied())
    }

    /// Stores the directory ids of the other founders.
    pub(crate) fn remember(&self, founders: BTreeMap<u64, DirectoryId>) -> io::Result<()> {
        self.update(|known| known.reported_directories = founders)
    }

    pub(crate) fn seeds(&self) -> bool {
        self.known.lock().seeds
    }

    pub(crate) fn end_seeding(&self) -> io::Result<()> {
        self.update(|known| known.seeds = false)
    }

    pub(crate) fn generation(&self) -> Generation {
        self.known.lock().generation
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.has_joined.load(Ordering::SeqCst)
    }

    /// Binds this node to a generation of the quorum.
    pub(crate) fn join(&self, generation: Generation) -> io::Result<()> {
        self.update(|known| known.generation = generation)?;
        self.has_joined.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Halts this node permanently if a member of its quorum reports a later generation.
    pub(crate) fn compare_generation(&self, reported: Generation) {
        if !self.has_joined() || reported <= self.generation() {
            return;
        }
        if let Err(error) = self.update(|known| known.superseded = true) {
            tracing::error!(%error, "cannot record in {IDENTITY} that the metadata quorum was replaced");
        }
        self.halt(SUPERSEDED.to_owned());
    }

    /// Makes this node leave the quorum until it is restarted.
    pub(crate) fn halt(&self, reason: String) {
        self.halted.send_replace(Some(reason));
    }

    pub(crate) fn halted(&self) -> watch::Receiver<Option<String>> {
        self.halted.subscribe()
    }

    pub(crate) fn own(&self) -> (u64, DirectoryId) {
        let known = self.known.lock();
        (known.node, known.directory)
    }

    pub(crate) fn founders(&self) -> Option<BTreeMap<u64, String>> {
        self.known.lock().founders.clone()
    }

    /// The members whose entries in the log are outdated, with their new values: a directory id that was learned since,
    /// or a configured address that differs.
    pub(crate) fn unlogged(
        &self,
        membership: &Membership<u64, Peer>,
        address: impl Fn(u64, &Peer) -> String,
    ) -> BTreeMap<u64, Peer> {
        let known = self.known.lock();
        let reported = |id: &u64| {
            if *id == known.node { Some(known.directory) } else { known.reported_directories.get(id).copied() }
        };
        let now = |(id, peer): (&u64, &Peer)| {
            let now = Peer { address: address(*id, peer), directory: peer.directory.or_else(|| reported(id)) };
            (now != *peer).then_some((*id, now))
        };
        membership.nodes().filter_map(now).collect()
    }

    /// Checks that the member `id` has reported its expected directory id. If neither the log nor the identity file has
    /// an id for that member yet, stores the reported one.
    pub(crate) fn verify_directory(
        &self,
        logged: Option<DirectoryId>,
        (id, other): (u64, DirectoryId),
    ) -> Result<(), Rejection> {
        let mut known = self.known.lock();
        match logged.or_else(|| known.reported_directories.get(&id).copied()) {
            Some(directory) if directory == other => Ok(()),
            Some(known) => Err(Rejection::OtherDirectory { id, known, other }),
            None if id == known.node => Err(Rejection::OtherDirectory { id, known: known.directory, other }),
            None => {
                known.reported_directories.insert(id, other);
                // This blocking write happens only once for each member.
                let saved = save(&self.disk, &known);
                if saved.is_err() {
                    known.reported_directories.remove(&id);
                }
                saved.map_err(|error| Rejection::Ended(format!("{IDENTITY}: {error}")))
            }
        }
    }
}

/// The log position of the membership `stored`, if it lists the node with this directory id.
pub(crate) fn named_at(stored: &StoredMembership<u64, Peer>, (id, directory): (u64, DirectoryId)) -> Option<At> {
    let peer = stored.membership().get_node(&id)?;
    stored.log_id().as_ref().map(At::of).filter(|_| peer.directory == Some(directory))
}

/// Starts a generation that is later than the stored one, and at least `at_least`. Discards the former members'
/// directory ids.
pub(crate) fn start_generation(disk: &Arc<dyn Disk>, at_least: u64) -> io::Result<()> {
    let known: Identity = serde_json::from_slice(&disk.load(IDENTITY)?.ok_or(io::ErrorKind::NotFound)?)?;
    let generation = Generation(at_least.max(known.generation.0.saturating_add(1)));
    save(
        disk,
        &Identity { generation, reported_directories: BTreeMap::new(), superseded: false, seeds: false, ..known },
    )
}

fn save(disk: &Arc<dyn Disk>, identity: &Identity) -> io::Result<()> {
    let mut bytes = serde_json::to_vec_pretty(identity)?;
    bytes.push(b'\n');
    disk.replace(IDENTITY, &bytes)
}

/// Checks that the configured voters include this node, and have distinct addresses.
pub(crate) fn check_options(options: &Options) -> Result<(), StartError> {
    let Voters::Founding(voters) = &options.voters else {
        return Ok(());
    };
    if !voters.contains_key(&options.id) {
        return Err(StartError::NotAVoter { id: options.id, configured: listed(voters) });
    }
    let mut by_address: BTreeMap<&String, u64> = BTreeMap::new();
    for (id, address) in voters {
        if let Some(first) = by_address.insert(address, *id) {
            return Err(StartError::SameAddress { first, second: *id, address: address.clone() });
        }
    }
    Ok(())
}

/// Checks the ids of the configured voters against the stored ones. The addresses may differ, because the configured
/// ones override the log.
pub(crate) fn check_voters(
    options: &Options,
    identities: Option<&Identities>,
    membership: &Membership<u64, Peer>,
) -> Result<(), StartError> {
    let Voters::Founding(configured) = &options.voters else {
        return Ok(());
    };
    let voters: BTreeMap<u64, String> = membership
        .voter_ids()
        .filter_map(|id| membership.get_node(&id).map(|peer| (id, peer.address.clone())))
        .collect();
    let founders = identities.and_then(Identities::founders);
    // After a recovery, the configuration still lists the former voters, which the operator adds again one by one.
    let is_recovered = identities.is_some_and(|identities| identities.generation() != Generation::default());
    if is_recovered && voters.keys().all(|id| configured.contains_key(id)) {
        return Ok(());
    }
    let same = |others: &BTreeMap<u64, String>| others.keys().eq(configured.keys());
    // The founders' list stays valid, so the operator need not edit the configuration after a membership change.
    let agreed = founders.as_ref().is_some_and(same) || same(&voters) || (voters.is_empty() && founders.is_none());
    let stored = if voters.is_empty() { founders.unwrap_or_default() } else { voters };
    let mismatch = || StartError::OtherVoters { stored: listed(&stored), configured: listed(configured) };
    if agreed { Ok(()) } else { Err(mismatch()) }
}

fn listed(voters: &BTreeMap<u64, String>) -> String {
    let voters: Vec<String> = voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
    voters.join(",")
}
