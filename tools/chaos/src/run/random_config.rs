//! The cluster size, settings and load that the seed selects. Each value has a flag that overrides it.

use clap::{Args, ValueEnum};
use jackdaw_protocol::records::Codec;
use jackdaw_terminal::duration::Unit;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

/// So that it draws others than the schedule does.
const SALT: u64 = 0x6472_6177;
/// Bytes a second that large records may take on each node: all of them stay on its disk.
const LARGE_A_SECOND: f64 = 150_000.0;
/// The same of a whole run, however long it is: the second disk of a node has room for them.
const LARGE_IN_ALL: f64 = 30e6;

/// How batches are compressed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Compression {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    pub(super) fn codec(self) -> Codec {
        match self {
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip,
            Compression::Snappy => Codec::Snappy,
            Compression::Lz4 => Codec::Lz4,
            Compression::Zstd => Codec::Zstd,
        }
    }

    /// As clients call it.
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

/// How the members of librdkafka's group share the partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Assignor {
    /// Eager rebalancing: every member revokes all its partitions
    #[default]
    Range,
    /// Cooperative rebalancing: members keep consuming the partitions that they retain; a move takes two rebalances
    CooperativeSticky,
}

impl Assignor {
    /// As clients call it.
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }
}

/// Lots that are fixed on the command line.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Cluster and load (selected by the seed unless specified)")]
pub(super) struct Fixed {
    /// Number of nodes, each both broker and controller: 3 or 5
    #[arg(long, value_parser = node_count)]
    nodes: Option<usize>,
    /// Number of partitions of the main test topic
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..=1000))]
    partitions: Option<i32>,
    /// min.insync.replicas of the test topic: 1 or 2. With 1, no disk is wiped or replaced
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..=2))]
    min_isr: Option<i32>,
    /// Compression codec of the producers
    #[arg(long, value_enum, value_name = "CODEC")]
    codec: Option<Compression>,
    /// Size of the largest records; most are small
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(100..=900_000))]
    record_size: Option<u32>,
    /// Number of distinct record keys; 0 for records without keys
    #[arg(long, value_name = "N")]
    keys: Option<u32>,
    /// max.in.flight.requests.per.connection of the librdkafka producer
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=5))]
    in_flight: Option<u32>,
    /// Number of members in the built-in consumer group
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=16))]
    members: Option<u32>,
    /// segment.bytes of the test topic
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(i32).range(1_048_576..))]
    segment_size: Option<i32>,
    /// broker.session.timeout.ms; replica.lag.time.max.ms is set to 1.5 times this
    #[arg(long, value_name = "MS", value_parser = Unit::Milliseconds.whole::<u32>(1_000..=60_000))]
    session: Option<u32>,
    /// Number of built-in transactional producers; 0 disables all transactions
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=16))]
    transactional: Option<u32>,
    /// Number of members in the group that copies transactional records exactly once; 0 disables the group
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=16))]
    copiers: Option<u32>,
    /// retention.bytes of a separate topic whose oldest records are continuously deleted
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(10_000..=10_000_000))]
    retention: Option<u32>,
    /// Percentage of records sent with acks=1 or acks=0 to a separate topic; its acks=all records must not be lost
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(0..=100))]
    weak_acks: Option<u32>,
    /// Partition assignor of the librdkafka consumer group
    #[arg(long, value_enum, value_name = "NAME")]
    assignor: Option<Assignor>,
    /// Number of members in the built-in KIP-848 consumer group; 0 disables the group
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=16))]
    consumer_members: Option<u32>,
    /// Number of members in the built-in share group; 0 disables the group
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=16))]
    share_members: Option<u32>,
    /// Tier the topics to a mock object store, inject its faults too, and check the bucket; the seed never selects this
    #[arg(long, conflicts_with = "kafka")]
    tiered: bool,
    /// Switch diskless.enable of the topics both ways under load, with the store and the faults of --tiered
    #[arg(long, conflicts_with = "kafka")]
    diskless: bool,
    /// Back up the untiered topics, with the store and the faults of --tiered, and check restores of a compacted topic
    #[arg(long, conflicts_with = "kafka")]
    backup: bool,
}

fn node_count(text: &str) -> Result<usize, String> {
    match text {
        "3" => Ok(3),
        "5" => Ok(5),
        _ => Err("must be 3 or 5".to_owned()),
    }
}

/// All lots of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct Drawn {
    pub(super) nodes: usize,
    pub(super) partitions: i32,
    pub(super) min_isr: i32,
    pub(super) codec: Compression,
    pub(super) record_size: u32,
    pub(super) keys: u32,
    pub(super) in_flight: u32,
    pub(super) members: u32,
    pub(super) segment_size: i32,
    pub(super) session: u32,
    pub(super) transactional: u32,
    pub(super) copiers: u32,
    pub(super) retention: u32,
    pub(super) weak_acks: u32,
    pub(super) assignor: Assignor,
    pub(super) consumer_members: u32,
    pub(super) share_members: u32,
    pub(super) tiered: bool,
    pub(super) diskless: bool,
    pub(super) backup: bool,
}

impl Fixed {
    /// Draws what is not fixed; each lot is the same whatever else is.
    pub(super) fn draw(&self, seed: u64) -> Drawn {
        let mut random = StdRng::seed_from_u64(seed ^ SALT);
        let codecs = Compression::value_variants();
        Drawn {
            nodes: fixed_or(self.nodes, pick(&[3, 3, 3, 5], &mut random)),
            partitions: fixed_or(self.partitions, pick(&[1, 3, 6, 12, 24], &mut random)),
            min_isr: fixed_or(self.min_isr, pick(&[2, 2, 2, 2, 1], &mut random)),
            codec: fixed_or(self.codec, codecs.choose(&mut random).copied().unwrap_or(Compression::None)),
            record_size: fixed_or(self.record_size, pick(&[100, 100, 2_000, 40_000, 900_000], &mut random)),
            keys: fixed_or(self.keys, pick(&[0, 1, 100], &mut random)),
            in_flight: fixed_or(self.in_flight, random.random_range(1..=5)),
            members: fixed_or(self.members, random.random_range(1..=4)),
            segment_size: fixed_or(self.segment_size, pick(&[1 << 20, 4 << 20, 1 << 30], &mut random)),
            session: fixed_or(self.session, pick(&[2_000, 9_000], &mut random)),
            transactional: fixed_or(self.transactional, pick(&[0, 1, 2, 2, 3, 3, 4, 4], &mut random)),
            copiers: fixed_or(self.copiers, pick(&[1, 2, 2, 3], &mut random)),
            retention: fixed_or(self.retention, pick(&[100_000, 400_000], &mut random)),
            weak_acks: fixed_or(self.weak_acks, pick(&[10, 50, 90], &mut random)),
            assignor: fixed_or(self.assignor, pick(Assignor::value_variants(), &mut random)),
            consumer_members: fixed_or(self.consumer_members, random.random_range(2..=4)),
            share_members: fixed_or(self.share_members, random.random_range(2..=4)),
            tiered: self.tiered,
            diskless: self.diskless,
            backup: self.backup,
        }
    }
}

fn fixed_or<T>(fixed: Option<T>, drawn: T) -> T {
    fixed.unwrap_or(drawn)
}

fn pick<T: Copy + Default>(from: &[T], random: &mut StdRng) -> T {
    from.choose(random).copied().unwrap_or_default()
}

impl Drawn {
    /// The flags that give the same lots with any seed.
    pub(super) fn flags(&self) -> String {
        let Drawn { nodes, partitions, min_isr, codec, record_size, .. } = self;
        let Drawn { keys, in_flight, members, segment_size, session, transactional, copiers, .. } = self;
        let Drawn { retention, weak_acks, assignor, consumer_members, share_members, .. } = self;
        format!(
            "--nodes {nodes} --partitions {partitions} --min-isr {min_isr} --codec {} --record-size {record_size} --keys {keys} \
             --in-flight {in_flight} --members {members} --segment-size {segment_size} --session {session} \
             --transactional {transactional} --copiers {copiers} --retention {retention} --weak-acks {weak_acks} \
             --assignor {} --consumer-members {consumer_members} --share-members {share_members}{}{}{}",
            codec.name(),
            assignor.name(),
            if self.tiered { " --tiered" } else { "" },
            if self.diskless { " --diskless" } else { "" },
            if self.backup { " --backup" } else { "" }
        )
    }

    /// Broker settings that follow from it.
    pub(super) fn broker_settings(&self) -> Vec<String> {
        let session = self.session;
        let beat = session / 4;
        let lag = session + session / 2;
        let mut settings = vec![
            format!("broker.session.timeout.ms={session}"),
            format!("broker.heartbeat.interval.ms={beat}"),
            format!("replica.lag.time.max.ms={lag}"),
        ];
        if self.diskless {
            // Each producer has one batch in flight, so the default interval would lower the load.
            settings.push("diskless.upload.interval.ms=50".to_owned());
        }
        if self.backup {
            let backup =
                ["log.remote.backup.enable=true", "log.remote.backup.interval.ms=2000", "log.cleaner.backoff.ms=1000"];
            settings.extend(backup.map(str::to_owned));
        }
        settings
    }

    /// Whether the run has an object store.
    pub(super) fn has_store(&self) -> bool {
        self.tiered || self.diskless || self.backup
    }

    /// Whether what transactions write is copied.
    pub(super) fn copies(&self) -> bool {
        self.transactional > 0 && self.copiers > 0
    }

    /// Settings of the topic that follow from it.
    pub(super) fn topic_settings(&self) -> Vec<(String, String)> {
        let settings = [("min.insync.replicas", self.min_isr), ("segment.bytes", self.segment_size)];
        let settings = settings.map(|(key, value)| (key.to_owned(), value.to_string()));
        [settings.to_vec(), self.tiering_settings()].concat()
    }

    /// In a tiered run, the settings with which a topic uploads every two seconds and keeps only a short local tail.
    pub(super) fn tiering_settings(&self) -> Vec<(String, String)> {
        let settings = [
            ("remote.storage.enable", "true"),
            ("remote.upload.max.age.ms", "2000"),
            ("local.retention.bytes", "8192"),
        ];
        settings.into_iter().filter(|_| self.tiered).map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    /// Of batches at this rate a second, for so many seconds, the share that may hold one of the largest size.
    pub(super) fn share_of_large(&self, rate: f64, seconds: f64) -> f64 {
        let a_second = LARGE_A_SECOND.min(LARGE_IN_ALL / seconds);
        (a_second / (rate * f64::from(self.record_size))).min(1.0)
    }
}

#[cfg(test)]
mod tests;
