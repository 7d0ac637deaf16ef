//! Subscriptions by regular expression.

use super::*;
use crate::group::consumer::regexes::MAX_PATTERNS;

pub(super) fn join_matching<'a>(member_id: &'a str, regex: &'a str) -> Heartbeat<'a> {
    Heartbeat { topics: None, regex: Some(regex), ..join(member_id, &[]) }
}

#[test]
fn an_expression_matches_whole_names_that_the_member_may_describe() {
    let (mut world, all) = with_topic(1);
    world.create_topic("at", 1);
    world.create_topic("t-secret", 1);
    assert_eq!(send(&mut world, join_matching("a", "t.*")), (1, Some(vec![])));
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", 1)), (2, Some(all.clone())));
    assert!(world.jobs.is_empty());
    let new = world.create_topic("t2", 1);
    send(&mut world, beat("a", 2));
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", 2)), (3, Some(vec![all[0], (new, 0)])));
    world.compact();
    world.reload();
    assert_eq!(send(&mut world, beat("a", 3)), (3, None));
}

/// KAFKA-19899
#[test]
fn removing_the_expression_starts_an_epoch() {
    let (mut world, _) = with_topic(1);
    send(&mut world, join_matching("a", "t"));
    send(&mut world, join("b", &["t"]));
    world.run_jobs();
    let epoch = describe(&world).group_epoch;
    send(&mut world, Heartbeat { regex: Some(""), ..beat("a", 1) });
    assert_eq!(describe(&world).group_epoch, epoch + 1);
}

#[test]
fn an_expression_that_matches_more_than_a_record_holds_is_rejected() {
    let mut world = World::new();
    world.config.max_record_bytes = 1000;
    for index in 0..100 {
        world.create_topic(&format!("a-long-topic-name-{index}"), 1);
    }
    send(&mut world, join_matching("a", ".*"));
    world.run_jobs();
    let error = try_send(&mut world, beat("a", 1)).unwrap_err();
    assert!(matches!(error, GroupError::InvalidRegularExpression(why) if why.contains("too many topics")));
    assert_eq!(send(&mut world, join("b", &["a-long-topic-name-1"])).1.unwrap().len(), 1);
}

#[test]
fn a_result_for_a_group_that_was_reloaded_is_dropped() {
    let (mut world, _) = with_topic(1);
    send(&mut world, join_matching("a", "t"));
    world.reload();
    world.run_jobs();
    assert_eq!(describe(&world).group_epoch, 1);
}

#[test]
fn a_new_expression_is_resolved_without_the_others() {
    let (mut world, all) = with_topic(1);
    send(&mut world, join_matching("a", "t"));
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", 1)), (2, Some(all)));
    let filter = || -> TopicFilter { Box::new(|topic| panic!("{topic} was matched again")) };
    world.step(|shard, step| shard.consumer_heartbeat(GROUP, &join_matching("b", "u"), &filter, step)).unwrap();
    let written = world.log.len();
    world.run_jobs();
    assert_eq!(world.log.len(), written + 1);
}

#[test]
fn the_distinct_expressions_of_a_group_are_limited() {
    let mut world = World::new();
    for index in 0..MAX_PATTERNS {
        send(&mut world, join_matching(&format!("m{index}"), &format!("t{index}")));
    }
    let error = try_send(&mut world, join_matching("a", "new")).unwrap_err();
    assert!(matches!(error, GroupError::InvalidRegularExpression(why) if why.contains("limit of 100")));
    send(&mut world, join_matching("a", "t0"));
    send(&mut world, join_matching("m1", "new"));
    assert_eq!(describe(&world).members.len(), MAX_PATTERNS + 1);
}

#[test]
fn a_long_resolution_runs_in_slices_and_finds_every_topic() {
    let mut world = World::new();
    let topics: Vec<_> = (0..100).map(|index| (world.create_topic(&format!("{index:0200}"), 1), 0)).collect();
    send(&mut world, join_matching("a", "[0-9]+"));
    let mut slices = 0;
    while let Some(job) = world.jobs.pop() {
        let result = job.run();
        world.step(|shard, step| shard.job_done(result, step));
        slices += 1;
    }
    assert!(slices >= 5, "{slices}");
    world.advance(1000);
    assert_eq!(send(&mut world, beat("a", 1)).1.unwrap().len(), topics.len());
}

#[test]
fn an_expression_starts_no_epoch_until_it_matches_a_topic() {
    let mut world = World::new();
    assert_eq!(send(&mut world, join_matching("a", "t")), (1, Some(vec![])));
    world.run_jobs();
    world.compact();
    world.reload();
    let topic = world.create_topic("t", 1);
    assert_eq!(send(&mut world, beat("a", 1)), (1, None));
    world.run_jobs();
    assert_eq!(send(&mut world, beat("a", 1)), (2, Some(vec![(topic, 0)])));
}
