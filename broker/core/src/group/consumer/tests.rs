mod expiry;
mod limits;
mod loading;
mod migration;
mod model;
mod offsets;
mod reconciliation;
mod regexes;
mod static_members;

use std::sync::Arc;

use super::member::{Partition, partitions};
use super::{ConsumerGroupDescription, Heartbeat, HeartbeatResponse, TopicFilter};
use crate::group::GroupError;
use crate::group::modern::testing::World;

const GROUP: &str = "g";
const SESSION_MS: i64 = 45_000;
const REBALANCE_MS: i32 = 20_000;

fn names(topics: &[&str]) -> Option<Arc<[Arc<str>]>> {
    Some(Heartbeat::subscription(topics.iter().copied()).unwrap())
}

fn beat(member_id: &str, member_epoch: i32) -> Heartbeat<'_> {
    Heartbeat { member_id, member_epoch, client_id: "app", client_host: "/127.0.0.1", ..Heartbeat::default() }
}

fn owning<'a>(member_id: &'a str, member_epoch: i32, owned: &[Partition]) -> Heartbeat<'a> {
    Heartbeat { owned: Some(owned.to_vec()), ..beat(member_id, member_epoch) }
}

fn join<'a>(member_id: &'a str, topics: &[&str]) -> Heartbeat<'a> {
    Heartbeat { rebalance_timeout_ms: Some(REBALANCE_MS), topics: names(topics), ..owning(member_id, 0, &[]) }
}

fn static_join<'a>(member_id: &'a str, instance_id: &'a str, topics: &[&str]) -> Heartbeat<'a> {
    Heartbeat { instance_id: Some(instance_id), ..join(member_id, topics) }
}

/// Members may describe every topic whose name does not contain `secret`.
fn try_send(world: &mut World, request: Heartbeat) -> Result<HeartbeatResponse, GroupError> {
    request.validate(GROUP, &world.config.environment.broker.consumer_groups)?;
    let filter = || -> TopicFilter { Box::new(|topic| !topic.contains("secret")) };
    world.step(|shard, step| shard.consumer_heartbeat(GROUP, &request, &filter, step))
}

/// The member's epoch, and its partitions if the response has them.
#[track_caller]
fn send(world: &mut World, request: Heartbeat) -> (i32, Option<Vec<Partition>>) {
    let response = try_send(world, request).unwrap();
    (response.member_epoch, response.assignment.map(|assignment| partitions(&assignment).collect()))
}

#[track_caller]
fn describe(world: &World) -> ConsumerGroupDescription {
    world.shard.describe_consumer_group(GROUP, &world.config.environment.broker.consumer_groups).unwrap()
}

/// A world with the topic `t`, and its partitions.
fn with_topic(count: usize) -> (World, Vec<Partition>) {
    let mut world = World::new();
    let id = world.create_topic("t", count);
    (world, (0..count as i32).map(|index| (id, index)).collect())
}
