//! Whose files these are, and who the others are.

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
use crate::wire::{Generation, Refusal};

/// The file's name.
pub(crate) const IDENTITY: &str = "quorum.json";

/// Why a member of a replaced quorum stops.
const SUPERSEDED: &str = "the metadata quorum was replaced by `jackdaw cluster recover`, and this node has the metadata of \
    the former quorum. Delete its quorum/ directory, start it, and run `jackdaw cluster add-voter`";

/// What the file says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    cluster: String,
    node: u64,
    directory: DirectoryId,
    /// The voters that this node was first configured with, where it was.
    founders: Option<BTreeMap<u64, String>>,
    /// The directories that members were first heard with. The quorum's log overrules them.
    #[serde(default)]
    heard: BTreeMap<u64, DirectoryId>,
    /// The generation of the quorum that the log belongs to.
    #[serde(default)]
    generation: Generation,
    /// A voter has reported a later generation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    superseded: bool,
    /// This node forms the quorum alone, and has not added the other founders yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    seeds: bool,
}

/// The cluster that the quorum's files in `directory` belong to; none if they are missing or unreadable, which a startup on them
/// reports.
pub fn stored_cluster_id(directory: &Path) -> Option<String> {
    let bytes = Directory::unopened(directory).load(IDENTITY).ok()??;
    serde_json::from_slice::<Identity>(&bytes).ok().map(|identity| identity.cluster)
}

/// The identity of this node, and of those it heard.
pub(crate) struct Identities {
    disk: Arc<dyn Disk>,
    known: Mutex<Identity>,
    /// Whether this node has joined a generation. Until then it adopts that of the first leader that replicates to it.
    has_joined: AtomicBool,
    /// Why this node must leave the quorum, if it must.
    halted: watch::Sender<Option<String>>,
}

impl Identities {
    fn new(disk: &Arc<dyn Disk>, known: Identity) -> Identities {
        let (has_joined, halted) = (AtomicBool::new(false), watch::Sender::new(None));
        Identities { disk: Arc::clone(disk), known: Mutex::new(known), has_joined, halted }
    }

    /// Reads the file, if there is one, and checks that it is this node's.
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

    /// For files that were just made.
    pub(crate) fn make(disk: &Arc<dyn Disk>, options: &Options, seeds: bool) -> Result<Identities, StartError> {
        let founders = match &options.voters {
            Voters::Founding(voters) => Some(voters.clone()),
            Voters::AsStored => None,
        };
        let directory = options.directory_id.unwrap_or_else(|| DirectoryId(Uuid::new_v4()));
        let (cluster, node) = (options.cluster_id.clone(), options.id);
        let (heard, generation) = (BTreeMap::new(), Generation::default());
        let known = Identity { cluster, node, directory, founders, heard, generation, superseded: false, seeds };
        let path = Path::new(&disk.name()).join(IDENTITY);
        save(disk, &known).map_err(|error| StartError::Io { path, error })?;
        Ok(Identities::new(disk, known))
    }

    /// Changes the file, and then the copy in memory.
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

    /// The directory that a member is known by: the one in the log, else the first that it reported.
    pub(crate) fn directory_of(&self, id: u64, logged: Option<DirectoryId>) -> Option<DirectoryId> {
        logged.or_else(|| self.known.lock().heard.get(&id).copied())
    }

    /// Stores the directories of the other founders.
    pub(crate) fn remember(&self, founders: BTreeMap<u64, DirectoryId>) -> io::Result<()> {
        self.update(|known| known.heard = founders)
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

    /// Binds this node to a generation.
    pub(crate) fn join(&self, generation: Generation) -> io::Result<()> {
        self.update(|known| known.generation = generation)?;
        self.has_joined.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Halts this node for good if a member of its quorum reports a later generation.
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

    /// What is known of these members and is not in the log yet: their directories, and where the configuration says they are.
    pub(crate) fn unlogged(
        &self,
        membership: &Membership<u64, Peer>,
        address: impl Fn(u64, &Peer) -> String,
    ) -> BTreeMap<u64, Peer> {
        let known = self.known.lock();
        let heard = |id: &u64| if *id == known.node { Some(known.directory) } else { known.heard.get(id).copied() };
        let now = |(id, peer): (&u64, &Peer)| {
            let now = Peer { address: address(*id, peer), directory: peer.directory.or_else(|| heard(id)) };
            (now != *peer).then_some((*id, now))
        };
        membership.nodes().filter_map(now).collect()
    }

    /// Whether a node that speaks as a member is that member. The first directory that one is heard with is its own, unless the
    /// log names another.
    pub(crate) fn believe(&self, logged: Option<DirectoryId>, (id, other): (u64, DirectoryId)) -> Result<(), Refusal> {
        let mut known = self.known.lock();
        match logged.or_else(|| known.heard.get(&id).copied()) {
            Some(directory) if directory == other => Ok(()),
            Some(known) => Err(Refusal::OtherDirectory { id, known, other }),
            None if id == known.node => Err(Refusal::OtherDirectory { id, known: known.directory, other }),
            None => {
                known.heard.insert(id, other);
                // A member is heard of for the first time once.
                let saved = save(&self.disk, &known);
                if saved.is_err() {
                    known.heard.remove(&id);
                }
                saved.map_err(|error| Refusal::Ended(format!("{IDENTITY}: {error}")))
            }
        }
    }
}

/// Where the members are named, if this one is there with this directory.
pub(crate) fn named_at(stored: &StoredMembership<u64, Peer>, (id, directory): (u64, DirectoryId)) -> Option<At> {
    let peer = stored.membership().get_node(&id)?;
    stored.log_id().as_ref().map(At::of).filter(|_| peer.directory == Some(directory))
}

/// Starts a generation that is later than the stored one, and at least `at_least`. The former members are forgotten.
pub(crate) fn start_generation(disk: &Arc<dyn Disk>, at_least: u64) -> io::Result<()> {
    let known: Identity = serde_json::from_slice(&disk.load(IDENTITY)?.ok_or(io::ErrorKind::NotFound)?)?;
    let generation = Generation(at_least.max(known.generation.0.saturating_add(1)));
    save(disk, &Identity { generation, heard: BTreeMap::new(), superseded: false, seeds: false, ..known })
}

fn save(disk: &Arc<dyn Disk>, identity: &Identity) -> io::Result<()> {
    let mut bytes = serde_json::to_vec_pretty(identity)?;
    bytes.push(b'\n');
    disk.replace(IDENTITY, &bytes)
}

/// Checks the configured voters among themselves.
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

/// Checks the configured voters against those of the quorum. Addresses may differ: the configured ones are used.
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
    // After a recovery, the list still names the former voters, which are added again one by one.
    let is_recovered = identities.is_some_and(|identities| identities.generation() != Generation::default());
    if is_recovered && voters.keys().all(|id| configured.contains_key(id)) {
        return Ok(());
    }
    let same = |others: &BTreeMap<u64, String>| others.keys().eq(configured.keys());
    // A list that was right when the quorum was made need not be touched when the quorum changes.
    let agreed = founders.as_ref().is_some_and(same) || same(&voters) || (voters.is_empty() && founders.is_none());
    let stored = if voters.is_empty() { founders.unwrap_or_default() } else { voters };
    let refused = || StartError::OtherVoters { stored: listed(&stored), configured: listed(configured) };
    if agreed { Ok(()) } else { Err(refused()) }
}

fn listed(voters: &BTreeMap<u64, String>) -> String {
    let voters: Vec<String> = voters.iter().map(|(id, address)| format!("{id}@{address}")).collect();
    voters.join(",")
}
