use proptest::prelude::*;
use uuid::Uuid;

use super::*;
use crate::metadata::catalog::Catalog;
use crate::metadata::record::Record as MetadataRecord;
use crate::share::state::DeliveryState::{self, Acknowledged, Archived, Available};

const TOPIC: Uuid = Uuid::from_u128(7);

/// A shard with its log.
struct Coordinator {
    shard: Shard,
    config: StateConfig,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Coordinator {
    fn new() -> Coordinator {
        let mut catalog = Catalog::default();
        let (name, assignments) = ("jobs".to_owned(), vec![vec![1]; 4]);
        let created = MetadataRecord::TopicCreated { name, id: TOPIC, assignments, configs: Default::default() };
        catalog.apply(&created).unwrap();
        let image = Arc::new(Image::clone(catalog.image()));
        let config = StateConfig { updates_per_snapshot: 3, max_record_bytes: 2000, image };
        Coordinator { shard: Shard::default(), config, log: Vec::new() }
    }

    fn step<T>(&mut self, verb: impl FnOnce(&mut Shard, &mut Step<'_>) -> T) -> T {
        let mut records = Vec::new();
        let result = verb(&mut self.shard, &mut Step { now_ms: 9, config: &self.config, records: &mut records });
        self.log.extend(records.iter().map(Record::encode));
        self.shard.written(&records, self.log.len() as i64);
        result
    }

    fn run(&mut self, partition: i32, command: Command) -> Result<State, StateError> {
        self.step(|shard, step| shard.execute(&key(partition), command, None, step))
    }

    fn initialize(&mut self, partition: i32, state_epoch: i32, start_offset: i64) -> Result<State, StateError> {
        self.run(partition, Command::Initialize { state_epoch, start_offset })
    }

    fn read(&mut self, leader_epoch: i32) -> Result<State, StateError> {
        self.run(0, Command::Read { leader_epoch })
    }

    /// Replays only what pruning keeps.
    fn replayed(&self) -> Shard {
        let mut shard = Shard::written_up_to(self.log.len() as i64);
        for (offset, (key, value)) in (0..).zip(&self.log).skip(self.shard.needed_from() as usize) {
            shard.replay(Record::decode(key, value.as_deref()).unwrap().unwrap(), offset);
        }
        shard
    }
}

fn key(partition: i32) -> ShareKey {
    ShareKey { group: "g".into(), topic_id: TOPIC, partition }
}

fn batch(first_offset: i64, last_offset: i64, state: DeliveryState, delivery_count: i16) -> StateBatch {
    StateBatch { first_offset, last_offset, state, delivery_count }
}

fn write(state_epoch: i32, leader_epoch: i32, start_offset: i64, batches: &[StateBatch]) -> Command {
    let batches = batches.to_vec();
    Command::Write(StateWrite { state_epoch, leader_epoch, start_offset, delivery_complete_count: 2, batches })
}

fn states(shard: &Shard) -> Vec<(&ShareKey, &Snapshot)> {
    shard.entries.iter().map(|(key, entry)| (key, &entry.current)).collect()
}

#[test]
fn only_a_read_fences_former_leaders() {
    let mut it = Coordinator::new();
    assert_eq!(it.read(0), Err(StateError::Uninitialized));
    assert_eq!(it.run(0, write(1, 0, 0, &[])), Err(StateError::Uninitialized));
    it.initialize(0, 1, 0).unwrap();
    it.read(4).unwrap();
    it.run(0, write(1, 4, 1, &[])).unwrap();
    it.read(5).unwrap();
    it.shard = it.replayed();
    assert_eq!(it.run(0, write(1, 4, 2, &[])), Err(StateError::FencedLeaderEpoch));
    assert_eq!(it.read(4), Err(StateError::FencedLeaderEpoch));
    assert_eq!(it.read(5).unwrap().start_offset, 1);
}

#[test]
fn altered_offsets_fence_writes_of_any_other_state_epoch() {
    let mut it = Coordinator::new();
    it.initialize(0, 1, 0).unwrap();
    it.run(0, write(1, 0, 50, &[batch(51, 52, Acknowledged, 1)])).unwrap();
    it.initialize(0, 2, 10).unwrap();
    assert_eq!(it.initialize(0, 1, 0), Err(StateError::FencedStateEpoch));
    assert_eq!(it.run(0, write(1, 0, 60, &[])), Err(StateError::FencedStateEpoch));
    assert_eq!(it.run(0, write(3, 0, 60, &[])), Err(StateError::FencedStateEpoch));
    let state = it.read(0).unwrap();
    assert_eq!((state.start_offset, state.delivery_complete_count, state.batches), (10, 0, vec![]));
}

#[test]
fn delayed_requests_do_not_move_the_start_offset_back() {
    let mut it = Coordinator::new();
    it.initialize(0, 1, -1).unwrap();
    it.run(0, write(1, 0, 50, &[])).unwrap();
    assert_eq!(it.initialize(0, 1, -1).unwrap().start_offset, 50);
    assert_eq!(it.run(0, write(1, 0, 40, &[])).unwrap().start_offset, 50);
}

#[test]
fn a_delayed_duplicate_of_an_alteration_keeps_the_progress() {
    let (mut it, accepted) = (Coordinator::new(), [batch(51, 52, Acknowledged, 1)]);
    it.initialize(0, 2, 10).unwrap();
    it.run(0, write(2, 0, 50, &accepted)).unwrap();
    it.initialize(0, 2, 10).unwrap();
    let state = it.read(0).unwrap();
    assert_eq!((state.start_offset, state.batches), (50, accepted.to_vec()));
}

#[test]
fn invalid_and_oversized_writes_change_nothing() {
    let mut it = Coordinator::new();
    it.initialize(0, 1, 0).unwrap();
    let scattered = |from: i64| (0..60).map(|n| batch(from + 2 * n, from + 2 * n, Archived, 1)).collect::<Vec<_>>();
    it.run(0, write(1, 0, 0, &scattered(0))).unwrap();
    let before = it.log.len();
    for batches in [scattered(1000), vec![batch(5, 4, Archived, 1)], vec![batch(0, i64::MAX, Archived, 1)]] {
        assert!(matches!(it.run(0, write(1, 0, 0, &batches)), Err(StateError::Invalid(_))));
    }
    assert_eq!(it.initialize(4, 1, 0), Err(StateError::UnknownPartition));
    assert_eq!((it.log.len(), it.read(0).unwrap().batches), (before, scattered(0)));
}

#[test]
fn a_full_budget_rejects_new_share_partitions_but_not_progress() {
    let (mut it, budget) = (Coordinator::new(), Budget::new("limit", 2 * ENTRY_BYTES));
    it.shard.attach(&budget);
    it.initialize(0, 1, 0).unwrap();
    assert!(matches!(it.initialize(1, 1, 0), Err(StateError::OverBudget(_))));
    budget.set_limit(0);
    it.run(0, write(1, 0, 5, &[batch(7, 8, Acknowledged, 1)])).unwrap();
    it.run(0, Command::Delete).unwrap();
    assert_eq!(budget.usage(), Usage::default());
}

#[test]
fn an_idle_share_partition_gets_one_new_snapshot_so_that_the_log_can_be_pruned() {
    let mut it = Coordinator::new();
    it.initialize(0, 1, 0).unwrap();
    it.initialize(1, 1, 0).unwrap();
    for start in 0..20 {
        it.run(1, write(1, 0, start, &[])).unwrap();
    }
    assert_eq!(it.shard.needed_from(), 0);
    for _ in 0..5 {
        it.step(|shard, step| shard.renew_snapshots(10, step));
    }
    assert_eq!((it.shard.needed_from(), it.log.len()), (21, 23));
}

#[test]
fn loading_drops_deleted_topics_and_leader_epochs_that_the_metadata_does_not_have() {
    let mut it = Coordinator::new();
    it.initialize(0, 1, 0).unwrap();
    it.read(9).unwrap();
    it.step(|shard, step| shard.resume(step));
    it.read(0).unwrap();
    it.config.image = Arc::default();
    it.step(|shard, step| shard.resume(step));
    assert!(it.shard.entries.is_empty() && it.log.last().unwrap().1.is_none());
}

#[test]
fn records_have_the_layout_of_kafkas_schemas() {
    let mut it = Coordinator::new();
    it.initialize(2, 3, -1).unwrap();
    it.run(2, write(3, 4, 5, &[batch(6, 7, Archived, 1)])).unwrap();
    let key = |kind: u8| [&[0, kind, 0, 1, b'g'][..], TOPIC.as_bytes(), &[0, 0, 0, 2]].concat();
    let (int, long) = (i32::to_be_bytes, i64::to_be_bytes);
    // One tagged field: our tag, its length, and the leader epoch of the history.
    let tags = [1, 0xc4, 0x94, 0x01, 4, 0, 0, 0, 0];
    let snapshot = [&[0, 0][..], &int(0), &int(3), &int(-1), &long(-1), &long(9), &long(9), &[1], &tags].concat();
    let batches = [&[2][..], &long(6), &long(7), &[4, 0, 1, 0]].concat();
    let update = [&[0, 0][..], &int(0), &int(4), &long(5), &batches, &[1, 0, 4], &int(2)].concat();
    assert_eq!(it.log, [(key(0), Some(snapshot)), (key(1), Some(update.clone()))]);
    assert_eq!(Record::decode(&key(2), Some(&update)), Ok(None));
    for length in 0..update.len() {
        assert!(Record::decode(&key(1), Some(&update[..length])).is_err(), "{length} bytes");
    }
}

fn any_batch() -> impl Strategy<Value = StateBatch> {
    let state = prop::sample::select(vec![Available, Acknowledged, Archived]);
    (0..30_i64, 0..10_i64, state, 0..3_i16)
        .prop_map(|(first, more, state, count)| batch(first, first + more, state, count))
}

proptest! {
    #[test]
    fn each_offset_keeps_its_highest_count_and_state(batches in prop::collection::vec(any_batch(), 0..8), start in 0..20_i64) {
        let rank_at = |batches: &[StateBatch], offset: i64| {
            let covering = batches.iter().filter(|batch| (batch.first_offset..=batch.last_offset).contains(&offset));
            covering.map(|batch| (batch.delivery_count, batch.state)).max()
        };
        let merged = merge(batches.iter(), start);
        for offset in 0..41 {
            prop_assert_eq!(rank_at(&merged, offset), rank_at(&batches, offset).filter(|_| offset >= start));
        }
        for pair in merged.windows(2) {
            prop_assert!(pair[0].last_offset < pair[1].first_offset);
            prop_assert_ne!(rank_at(&merged, pair[0].last_offset), rank_at(&merged, pair[0].last_offset + 1));
        }
    }

    #[test]
    fn a_pruned_log_replays_to_the_same_state(steps in prop::collection::vec((0..4_i32, 0..10_u8, any_batch()), 0..60)) {
        let mut it = Coordinator::new();
        for (partition, kind, batch) in steps {
            match kind {
                0 => drop(it.run(partition, Command::Delete)),
                1 => drop(it.initialize(partition, 1, batch.first_offset)),
                2 => drop(it.initialize(partition, UNSET, batch.first_offset)),
                3 => assert!(!it.step(|shard, step| shard.renew_snapshots(5, step))),
                _ => drop(it.run(partition, write(1, 0, batch.first_offset / 2, &[batch]))),
            }
            let replayed = it.replayed();
            prop_assert_eq!(states(&replayed), states(&it.shard));
            prop_assert_eq!(replayed.needed_from(), it.shard.needed_from());
        }
    }
}

#[test]
fn a_read_stores_a_new_history_once() {
    let (mut it, history) = (Coordinator::new(), EpochHistory::ending_in(4));
    it.initialize(0, 1, 7).unwrap();
    let (state, records) = (it.read(4), it.log.len());
    for _ in 0..2 {
        let read = Command::Read { leader_epoch: 4 };
        assert_eq!(it.step(|shard, step| shard.execute(&key(0), read, Some(history.clone()), step)), state);
    }
    assert_eq!((it.replayed().history(&key(0)), it.log.len()), (Some(&history), records + 1));
}

#[test]
fn a_former_leader_cannot_replace_the_history_of_a_reset() {
    let mut it = Coordinator::new();
    let mut catalog = Catalog::restored(Image::clone(&it.config.image));
    catalog.apply(&MetadataRecord::LeaderEpochsRaised { id: TOPIC, epochs: vec![4] }).unwrap();
    it.config.image = Arc::new(Image::clone(catalog.image()));
    it.initialize(0, 1, 7).unwrap();
    for (leader_epoch, error) in [(3, Some(StateError::FencedLeaderEpoch)), (4, None)] {
        let (read, history) = (Command::Read { leader_epoch }, Some(EpochHistory::ending_in(leader_epoch)));
        assert_eq!(it.step(|shard, step| shard.execute(&key(0), read, history, step)).err(), error);
    }
}
