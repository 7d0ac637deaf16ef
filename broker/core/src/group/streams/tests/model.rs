//! Seeded schedules: dynamic and static members join, leave, crash and lose responses, while topics grow and the coordinator fails over.

use std::collections::{BTreeSet, HashMap};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::group::classic::StateName;
use crate::group::streams::tasks::Task;

#[derive(Default)]
struct Client {
    id: String,
    instance_id: Option<String>,
    epoch: i32,
    /// The last assignment that it received, and the tasks that it runs.
    received: Tasks,
    running: Tasks,
    /// What it has reported; `None` after an error.
    reported: Option<Tasks>,
}

impl Client {
    fn new(process: char, number: usize) -> Client {
        Client {
            id: format!("{process}{number}"),
            instance_id: (number % 2 == 1).then(|| number.to_string()),
            ..Client::default()
        }
    }

    /// The client after a restart with this member id.
    fn restarted(&self, id: String) -> Client {
        Client { id, instance_id: self.instance_id.clone(), ..Client::default() }
    }

    fn send(&self, world: &mut World, request: Heartbeat) -> Result<Response, GroupError> {
        match &self.instance_id {
            Some(instance_id) => send_as(world, instance_id, request),
            None => try_send(world, request),
        }
    }

    fn heartbeat(&mut self, world: &mut World, loses_response: bool) {
        let owned = Some(self.running.clone()).filter(|running| self.reported.as_ref() != Some(running));
        let request = if self.epoch == 0 { join(&self.id) } else { Heartbeat { owned, ..beat(&self.id, self.epoch) } };
        match self.send(world, request) {
            Ok(_) if loses_response => self.reported = None,
            Ok(response) => {
                (self.epoch, self.reported) = (response.member_epoch, Some(self.running.clone()));
                self.received = response.assignment.unwrap_or(self.received.clone());
            }
            Err(GroupError::UnknownMemberId | GroupError::FencedMemberEpoch(_) | GroupError::UnreleasedInstanceId) => {
                *self = self.restarted(self.id.clone());
            }
            Err(error) => panic!("{error}"),
        }
    }
}

#[test]
fn each_task_has_one_active_owner_in_each_epoch_and_the_group_settles() {
    jackdaw_test_seeds::seeds(20).for_each(run);
}

fn run(seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut partitions = rng.random_range(1..8);
    let mut world = world(partitions);
    let processes = ['a', 'a', 'b', 'b', 'c'];
    let mut clients: Vec<Client> =
        processes.iter().enumerate().map(|(at, process)| Client::new(*process, at)).collect();
    let mut owners: HashMap<(Task, i32), Arc<str>> = HashMap::new();
    clients[0].heartbeat(&mut world, false);
    for turn in processes.len()..300 {
        let at = rng.random_range(0..clients.len());
        let client = &mut clients[at];
        match rng.random_range(0..100) {
            0..55 => client.heartbeat(&mut world, false),
            55..80 => client.running = client.received.clone(),
            80..84 => {
                // A client that started a task after denying that it has it could not commit, and would be fenced.
                client.running = client.received.clone();
                client.heartbeat(&mut world, true);
            }
            84..88 => {
                let epoch = if client.instance_id.is_some() { -2 } else { -1 };
                let _ = client.send(&mut world, beat(&client.id, epoch));
                *client = client.restarted(format!("{}{turn}", processes[at]));
            }
            88..90 => *client = client.restarted(format!("{}{turn}", processes[at])),
            90..94 => world.advance(rng.random_range(0..20_000)),
            94..96 => {
                world.set_group_config(GROUP, "streams.num.standby.replicas", &rng.random_range(0..3).to_string())
            }
            96 => {
                partitions += 1;
                world.create_topic("in", partitions);
                client.heartbeat(&mut world, false);
                world.create_topic("changelog", partitions);
            }
            _ => {
                let before = describe(&world);
                world.compact();
                world.reload();
                let after = describe(&world);
                assert_eq!((after.members, after.state), (before.members, before.state), "seed {seed}");
            }
        }
        let group = describe(&world);
        let mut held = BTreeSet::new();
        for member in &group.members {
            for (task, _) in member.assigned.iter() {
                assert!(held.insert((task, &member.profile.process_id)), "seed {seed}: a process has {task:?} twice");
            }
            let name = member.profile.instance_id.as_ref().unwrap_or(&member.id);
            for task in member.assigned.active.iter().filter(|_| member.epoch != -2) {
                let owner = owners.entry((task.clone(), member.epoch)).or_insert_with(|| name.clone());
                assert_eq!(*owner, *name, "seed {seed}: {task:?} in epoch {}", member.epoch);
            }
        }
        // A member that was removed may run on, but cannot commit.
        let is_member = |client: &&Client| group.members.iter().any(|member| *member.id == *client.id);
        let mut running = BTreeSet::new();
        for task in clients.iter().filter(is_member).flat_map(|client| &client.running.active) {
            assert!(running.insert(task), "seed {seed}: {task:?} runs twice");
        }
    }
    for _ in 0..20 {
        for client in &mut clients {
            client.heartbeat(&mut world, false);
            client.running = client.received.clone();
        }
        world.advance(4000);
    }
    let group = describe(&world);
    assert_eq!((group.state, group.members.len()), (StateName::Stable, clients.len()), "seed {seed}");
    assert_eq!(clients.iter().map(|client| client.running.active.len()).sum::<usize>(), partitions, "seed {seed}");
}
