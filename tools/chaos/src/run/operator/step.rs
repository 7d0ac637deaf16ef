//! The steps of a sequence, and their text form, such as `restart+standby`.
//!
//! The *active* cluster has the clients, and the other one is the *standby*. A promotion or a failover swaps them.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use clap::ValueEnum;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Action {
    // The setup, which applies from the beginning. By default, a cluster is one node with both roles.
    /// Every command must succeed.
    Strict,
    /// A node with both roles, and a broker.
    Pair,
    /// A controller and two brokers.
    Dedicated,
    /// Three nodes with both roles.
    Triple,
    /// The first cluster's brokers have `log.retention.ms=-1`, and records are a month old instead of a day.
    UnlimitedRetention,
    /// The second cluster's brokers have a default retention of one hour.
    ShortRetention,
    /// Both clusters have an authorizer, and the first one an ACL. Does not apply with `Triple`.
    Authorizer,
    /// All brokers have `follower.fetch.last.tiered.offset.enable=true`.
    SkipTiered,

    // Clients.
    Produce,
    /// Produces with `acks=1`.
    ProduceUnsynced,
    /// Aborts one transaction and commits another.
    Transact,
    /// Groups read to the end.
    Consume,
    /// A client requests the metadata of the topic of `CreateTopic`, with auto-creation.
    AutoCreate,
    ResetGroup,

    // Topics.
    CreateTopic,
    RecreateTopic,
    /// Deletes `orders` by mistake, and undeletes it.
    Undelete,
    Trim,
    /// Lowers `retention.ms` below the age of the old records.
    Expire,
    /// Lowers `delete.retention.ms` and the thresholds of compaction.
    Compact,
    Reassign,
    Elect,
    /// Each follower of `orders` leads in turn, and its records are checked.
    ElectEach,

    // Mirrors. These commands go to the standby, except for `DeleteMirror`.
    Mirror,
    Failback,
    CopyAcls,
    /// Removes what delays the mirror, and waits until it has no lag.
    AwaitMirror,
    Verify,
    Pause,
    Promote,
    Failover,
    Rewind,
    DeleteMirror,

    // The object store.
    TierOn,
    TierOff,
    AwaitUpload,
    /// Sets `diskless.enable` of `orders` and of the compacted topic.
    DisklessOn,
    DisklessOff,
    /// Sets `log.remote.backup.enable` of all brokers.
    RemoteBackupOn,
    RemoteBackupOff,
    /// Waits until a restore would have all of the compacted topic.
    AwaitBackup,
    /// Clients produce and run transactions while the store has a fault, which then ends.
    StoreOutage,
    /// All disks are lost, and the cluster is restored from its bucket.
    Restore,
    ConfirmRestore,
    /// A drill reads the bucket of the running cluster, and then deletes its own topics.
    RestoreDrill,
    /// A restore fences the running cluster by mistake, and is undone.
    UndoRestore,
    /// All disks are lost, and an empty cluster starts with the same id.
    RecreateCluster,
    /// One broker is restarted with a typo in the URL of the store.
    WrongPrefix,
    /// The store fails all listings.
    DenyList,
    Backup,
    /// Starts the backup with the bucket of the running cluster, and tries it out with a few records.
    StartBackup,

    // Nodes.
    Restart,
    StopNode,
    /// One broker loses its connection to the controller.
    Isolate,
    /// Kills all nodes.
    Outage,
    PowerLoss,
    AddBroker,
    RemoveBroker,
    ReplaceNode,
    Recover,
    ExportImport,

    /// Waits until retention, compaction and the sweeper have run.
    Wait,
    /// Does what the last errors advise.
    FollowAdvice,
    /// Starts all nodes with correct settings, and ends all faults.
    Heal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Modifier {
    /// On the standby instead of the active cluster.
    Standby,
    /// On the first broker instead of the last.
    First,
    /// The command is run twice.
    Repeated,
    /// The command is killed, and run again.
    Interrupted,
    /// Producers write during the command.
    Busy,
    /// `transact` writes to the compacted topic, overwrites a key and deletes another. `undelete` applies to that topic.
    Compacted,
    /// Only the share group consumes.
    Share,
    /// `trim` and `tier-on` keep the newest records on the disks.
    KeepTail,
    /// `reassign` leaves one replica.
    OneReplica,
    /// One broker is down from before the deletion until after the first attempt to undelete.
    BrokerDown,
    /// All nodes are restarted between the deletion and the undeletion.
    Restarted,
    /// The same after a kill.
    Killed,
    /// A new topic takes the name of the deleted one, which first returns under another.
    NameReused,
    /// A mirror is created with a low rate limit.
    Throttled,
    /// A mirror is given the address of only one broker.
    OneAddress,
    /// A mirror copies no group offsets.
    NoGroups,
    /// The static settings were lost with the disks.
    DefaultSettings,
    /// The newest segment has not reached the bucket that is restored.
    MissingObject,
    /// The oldest checkpoint is restored.
    Earlier,
    /// A first attempt has restored the oldest checkpoint, and was started but not confirmed.
    SecondAttempt,
    /// The nodes of the replaced cluster keep running. A `backup` is a snapshot of a running node.
    OldRunning,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) modifiers: BTreeSet<Modifier>,
}

impl Step {
    pub(super) fn has(&self, modifier: Modifier) -> bool {
        self.modifiers.contains(&modifier)
    }
}

impl From<Action> for Step {
    fn from(action: Action) -> Step {
        Step { action, modifiers: BTreeSet::new() }
    }
}

impl FromStr for Step {
    type Err = String;

    fn from_str(text: &str) -> Result<Step, String> {
        let mut words = text.trim().split('+');
        let action = parse(words.next().unwrap_or_default())?;
        Ok(Step { action, modifiers: words.map(parse).collect::<Result<_, _>>()? })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&name(&self.action))?;
        self.modifiers.iter().try_for_each(|modifier| write!(formatter, "+{}", name(modifier)))
    }
}

/// A sequence as `--steps` takes it.
pub(super) fn join(steps: &[Step]) -> String {
    steps.iter().map(Step::to_string).collect::<Vec<_>>().join(",")
}

fn name<T: ValueEnum>(value: &T) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

fn parse<T: ValueEnum>(word: &str) -> Result<T, String> {
    let known = || T::value_variants().iter().map(name).collect::<Vec<_>>().join(", ");
    T::from_str(word, false).map_err(|_| format!("`{word}` is not one of {}", known()))
}
