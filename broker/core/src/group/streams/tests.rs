//! Fixtures for the tests of Streams groups.

mod limits;
mod members;
mod model;
mod offsets;
mod static_members;
mod task_offsets;
mod topics;

use std::sync::Arc;

use super::describe::Description;
use super::heartbeat::{Heartbeat, Response};
use super::layout::StatusCode;
use super::tasks::{Tasks, of_subtopology};
use super::topology::{InternalTopic, Subtopology, Topology};
use crate::group::GroupError;
use crate::group::modern::testing::World;

const GROUP: &str = "app";
const REBALANCE_TIMEOUT_MS: i32 = 10_000;

pub(super) fn internal(name: &str) -> InternalTopic {
    InternalTopic::default().with_name(name.into())
}

pub(super) fn subtopology(id: &str, sources: &[&str], reads: &[&str], writes: &[&str], stores: &[&str]) -> Subtopology {
    let names = |names: &[&str]| names.iter().map(|name| Arc::from(*name)).collect::<Vec<Arc<str>>>();
    Subtopology::default()
        .with_id(id.into())
        .with_source_topics(names(sources))
        .with_repartition_source_topics(reads.iter().map(|name| internal(name)).collect())
        .with_repartition_sink_topics(names(writes))
        .with_changelog_topics(stores.iter().map(|name| internal(name)).collect())
}

pub(super) fn topology(subtopologies: Vec<Subtopology>) -> Topology {
    Topology::default().with_subtopologies(subtopologies)
}

pub(super) fn word_count() -> Topology {
    topology(vec![
        subtopology("0", &["in"], &[], &["words"], &[]),
        subtopology("1", &[], &["words"], &[], &["changelog"]),
    ])
}

/// One stateful subtopology.
fn table() -> Topology {
    topology(vec![subtopology("0", &["in"], &[], &[], &["changelog"])])
}

/// Tasks of [`table`].
fn tasks(active: &[i32], standby: &[i32]) -> Tasks {
    let of = |partitions: &[i32]| of_subtopology("0".into(), partitions.iter().copied()).collect();
    Tasks { active: of(active), standby: of(standby) }
}

/// A world without delays that has the topics of [`table`].
fn world(partitions: usize) -> World {
    let mut world = World::new();
    world.set_group_config(GROUP, "streams.initial.rebalance.delay.ms", "0");
    world.set_group_config(GROUP, "streams.assignment.interval.ms", "0");
    world.create_topic("in", partitions);
    world.create_topic("changelog", partitions);
    world
}

fn beat(member: &str, epoch: i32) -> Heartbeat {
    Heartbeat { member_id: member.into(), member_epoch: epoch, ..Heartbeat::default() }
}

fn owning(member: &str, epoch: i32, owned: Tasks) -> Heartbeat {
    Heartbeat { owned: Some(owned), ..beat(member, epoch) }
}

/// The member's first character names its process.
fn join(member: &str) -> Heartbeat {
    Heartbeat {
        rebalance_timeout_ms: Some(REBALANCE_TIMEOUT_MS),
        topology: Some(table()),
        process_id: Some(member[..1].into()),
        ..owning(member, 0, Tasks::default())
    }
}

fn try_send(world: &mut World, request: Heartbeat) -> Result<Response, GroupError> {
    request.validate(GROUP)?;
    world.step(|shard, step| shard.streams_heartbeat(GROUP, request, step))
}

fn send(world: &mut World, request: Heartbeat) -> Response {
    try_send(world, request).unwrap()
}

/// Sends the heartbeat of a static member.
fn send_as(world: &mut World, instance_id: &str, request: Heartbeat) -> Result<Response, GroupError> {
    try_send(world, Heartbeat { instance_id: Some(instance_id.into()), ..request })
}

fn describe(world: &World) -> Description {
    world.shard.describe_streams_group(GROUP).unwrap()
}

fn codes(response: &Response) -> Vec<StatusCode> {
    response.statuses.iter().map(|status| status.code).collect()
}

/// Lets every member confirm its assignment until all have their targets.
fn settle(world: &mut World) -> Description {
    for _ in 0..4 {
        for member in describe(world).members {
            send(world, owning(&member.id, member.epoch, member.assigned));
        }
    }
    describe(world)
}
