//! Seeded schedules with lost responses, slow revocations, timeouts, and failovers that compact or truncate the log.

use std::collections::{BTreeMap, BTreeSet};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::group::classic::StateName;

const TOPICS: [&str; 3] = ["t0", "t1", "t2"];
/// Topic names and a regular expression, and the indexes of the topics that they select.
const SUBSCRIPTIONS: [(&[&str], &str, &[usize]); 4] =
    [(&TOPICS, "", &[0, 1, 2]), (&["t0"], "", &[0]), (&[], "t[12]", &[1, 2]), (&["t0"], "t2", &[0, 2])];

#[derive(Default)]
struct Client {
    id: String,
    instance_id: Option<String>,
    subscription: usize,
    epoch: i32,
    /// The last assignment that it received.
    assigned: BTreeSet<Partition>,
    /// That assignment, and what it has not revoked yet.
    owned: BTreeSet<Partition>,
}

struct Model {
    world: World,
    rng: StdRng,
    clients: Vec<Client>,
    /// The client that was given a partition in an epoch.
    owners: BTreeMap<(Partition, i32), usize>,
}

impl Model {
    fn new(seed: u64) -> Model {
        let mut world = World::new();
        world.create_topic("t0", 4);
        let client = |index: usize| Client {
            id: format!("m{index}"),
            instance_id: (index < 2).then(|| format!("i{index}")),
            ..Client::default()
        };
        Model {
            world,
            rng: StdRng::seed_from_u64(seed),
            clients: (0..5).map(client).collect(),
            owners: BTreeMap::new(),
        }
    }

    fn heartbeat(&mut self, index: usize, is_lost: bool) {
        let client = &mut self.clients[index];
        let (topics, regex, _) = SUBSCRIPTIONS[client.subscription];
        let request = Heartbeat {
            member_epoch: client.epoch,
            instance_id: client.instance_id.as_deref(),
            regex: Some(regex),
            owned: Some(client.owned.iter().copied().collect()),
            ..join(&client.id, topics)
        };
        match try_send(&mut self.world, request) {
            _ if is_lost => {}
            Ok(response) => {
                client.epoch = response.member_epoch;
                client.assigned = partitions(&response.assignment.unwrap()).collect();
                client.owned.extend(&client.assigned);
                for partition in &client.assigned {
                    let owner = self.owners.entry((*partition, client.epoch)).or_insert(index);
                    assert_eq!(*owner, index, "two owners of {partition:?} in epoch {}", client.epoch);
                }
            }
            Err(GroupError::UnknownMemberId | GroupError::FencedMemberEpoch(_)) => {
                (client.epoch, client.assigned, client.owned) = Default::default();
            }
            // Its predecessor did not leave, and has yet to time out.
            Err(GroupError::UnreleasedInstanceId) => {}
            Err(error) => panic!("{error:?}"),
        }
    }

    /// Restarts a client under a new id, with or without leaving first.
    fn restart(&mut self, index: usize) {
        let client = &mut self.clients[index];
        if self.rng.random_bool(0.8) {
            let epoch = if client.instance_id.is_some() { -2 } else { -1 };
            let leave = Heartbeat { instance_id: client.instance_id.as_deref(), ..beat(&client.id, epoch) };
            let _ = try_send(&mut self.world, leave);
        }
        client.id.push('+');
        (client.epoch, client.assigned, client.owned) = Default::default();
    }

    fn act(&mut self) {
        let index = self.rng.random_range(0..self.clients.len());
        match self.rng.random_range(0..100) {
            0..45 => self.heartbeat(index, false),
            45..53 => self.heartbeat(index, true),
            53..73 => self.clients[index].owned = self.clients[index].assigned.clone(),
            73..77 => self.clients[index].subscription = self.rng.random_range(0..SUBSCRIPTIONS.len()),
            77..81 => self.restart(index),
            81..86 => self.world.advance(self.rng.random_range(0..15_000)),
            86..92 => self.world.run_jobs(),
            92..95 => {
                let name = TOPICS[self.rng.random_range(0..TOPICS.len())];
                let count = self.world.config.environment.image.topic(name).map_or(0, |topic| topic.partitions.len());
                if self.rng.random_bool(0.2) {
                    self.world.delete_topic(name);
                } else {
                    self.world.create_topic(name, count + 2);
                }
            }
            95..97 if self.world.shard.group_type(GROUP).is_some() => {
                let before = describe(&self.world);
                self.world.compact();
                self.world.reload();
                assert_eq!(describe(&self.world), before);
            }
            // A failover keeps a prefix of the step. The replacement of a static member is atomic, and is left out.
            _ if self.clients[index].instance_id.is_none() => {
                let before = self.world.log.len();
                self.heartbeat(index, true);
                let kept = self.rng.random_range(before..=self.world.log.len());
                self.world.log.truncate(kept);
                self.world.reload();
            }
            _ => {}
        }
    }

    /// Checks that no two clients that are still members own the same partition.
    fn check(&self) {
        if self.world.shard.group_type(GROUP).is_none() {
            return;
        }
        let members = describe(&self.world).members;
        let live = self.clients.iter().filter(|client| members.iter().any(|member| *member.member_id == client.id));
        let mut owned = BTreeSet::new();
        for partition in live.flat_map(|client| &client.owned) {
            assert!(owned.insert(partition), "{partition:?} has two owners");
        }
    }

    /// Lets the clients cooperate until abandoned members have timed out. Then every subscribed partition is consumed.
    fn settle(&mut self) {
        for _ in 0..20 {
            for index in 0..self.clients.len() {
                self.heartbeat(index, false);
                self.clients[index].owned = self.clients[index].assigned.clone();
            }
            self.world.run_jobs();
            self.world.advance(5000);
        }
        self.check();
        assert_eq!(describe(&self.world).state, StateName::Stable);
        let image = &self.world.config.environment.image;
        let wanted = |client: &Client| -> BTreeSet<Partition> {
            let topics = SUBSCRIPTIONS[client.subscription].2.iter().filter_map(|index| image.topic(TOPICS[*index]));
            topics.flat_map(|topic| (0..topic.partitions.len() as i32).map(|index| (topic.id, index))).collect()
        };
        assert!(self.clients.iter().all(|client| client.owned.is_subset(&wanted(client))));
        let owned: BTreeSet<Partition> = self.clients.iter().flat_map(|client| client.owned.clone()).collect();
        assert_eq!(owned, self.clients.iter().flat_map(wanted).collect());
    }
}

#[test]
fn a_partition_has_one_owner_at_any_time_and_in_any_epoch_and_the_group_settles() {
    for seed in jackdaw_test_seeds::seeds(40) {
        println!("seed {seed}");
        let mut model = Model::new(seed);
        for _ in 0..300 {
            model.act();
            model.check();
        }
        model.settle();
    }
}
