//! Offsets through soft deletions and undeletions.

use super::*;
use crate::budget::Budget;
use crate::metadata::catalog::Catalog;
use crate::metadata::record::Record as MetadataRecord;
use crate::metadata::record::Record::TopicCreated;

const OLD: Uuid = Uuid::from_u128(1001);
const NEW: Uuid = Uuid::from_u128(1002);

/// A shard with its log.
struct Coordinator {
    world: World,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Coordinator {
    /// Group `g` has committed offset 5 with this topic id, in the topic `t`. The shard has not seen its deletion yet.
    fn after_deletion(committed_id: Uuid) -> Coordinator {
        let mut it = Coordinator { world: World::new(), log: Vec::new() };
        it.create(OLD);
        it.commit(committed_id, 5);
        it.apply(&MetadataRecord::TopicSoftDeleted { id: OLD, deleted_ms: it.world.now_ms });
        it
    }

    fn create(&mut self, id: Uuid) {
        let created = TopicCreated { name: "t".into(), id, assignments: vec![vec![1]], configs: BTreeMap::new() };
        self.apply(&created);
    }

    fn apply(&mut self, record: &MetadataRecord) {
        let image = Arc::make_mut(&mut self.world.config.environment.image);
        let mut catalog = Catalog::restored(image.clone());
        catalog.apply(record).unwrap();
        *image = catalog.image().clone();
    }

    fn undelete(&mut self, name: &str) {
        self.apply(&MetadataRecord::TopicUndeleted {
            id: OLD,
            name: name.into(),
            elrs: vec![vec![1]],
            truncated: Vec::new(),
        });
    }

    fn step(&mut self, verb: impl FnOnce(&mut Shard, &mut Step)) {
        self.world.now_ms += 1;
        let ((), effects) = self.world.step(verb);
        self.log.extend(self.world.shard.take_records(&effects.records));
    }

    fn commit(&mut self, topic_id: Uuid, offset: i64) {
        let mut commit = commit("g", "t", 0, offset);
        commit.offsets[0].topic_id = topic_id;
        self.step(|shard, step| assert_eq!(shard.commit(CommitApi::MemberEpochs, commit, step), Ok(vec![Ok(())])));
    }

    fn reconcile(&mut self) {
        self.step(Shard::reconcile_saved_offsets);
    }

    fn compact_and_load(&mut self) {
        let last: BTreeMap<_, _> = self.log.drain(..).collect();
        self.log.extend(last.into_iter().filter(|(_, value)| value.is_some()));
        self.world.shard = Shard::default();
        for (key, value) in &self.log {
            match Record::decode(key, value.as_deref()).unwrap() {
                Some(record) => self.world.shard.apply(record),
                None => self.world.shard.replay_saved_offset(key, value.as_deref()).unwrap(),
            }
        }
        self.step(Shard::resume);
    }

    /// The offsets in `t` and `u`.
    fn offsets(&self) -> [Option<i64>; 2] {
        ["t", "u"].map(|topic| self.world.offset("g", topic, 0))
    }
}

#[test]
fn offsets_return_after_expiry_of_the_group_reuse_of_the_name_and_compaction() {
    for (old, new) in [(OLD, NEW), (Uuid::nil(), Uuid::nil())] {
        let mut it = Coordinator::after_deletion(old);
        it.reconcile();
        it.step(|shard, step| drop(shard.expire(None, 10, step)));
        assert_eq!((it.offsets(), it.world.states()), ([None, None], Vec::new()));
        it.world.now_ms += 30 * DAY_MS;
        it.create(NEW);
        it.commit(new, 9);
        it.compact_and_load();
        it.undelete("u");
        assert!(it.world.shard.is_restoring(&it.world.config.environment.image, OLD));
        it.reconcile();
        assert!(!it.world.shard.is_restoring(&it.world.config.environment.image, OLD));
        it.compact_and_load();
        assert_eq!((it.world.expire(), it.offsets(), it.log.len()), (Vec::new(), [Some(9), Some(5)], 2));
    }
}

#[test]
fn a_coordinator_that_missed_the_deletion_moves_offsets_and_may_crash_after_any_record() {
    for id in [OLD, Uuid::nil()] {
        for (name, expected) in [("t", [Some(5), None]), ("u", [None, Some(5)])] {
            for records in 1..=5 {
                let mut it = Coordinator::after_deletion(id);
                it.undelete(name);
                it.reconcile();
                it.log.truncate(records);
                it.compact_and_load();
                assert_eq!(it.offsets(), expected, "{id} as {name} after {records} records");
            }
        }
    }
}

#[test]
fn a_commit_after_the_undeletion_overrides_the_saved_offset() {
    let mut it = Coordinator::after_deletion(OLD);
    it.reconcile();
    it.undelete("t");
    it.commit(OLD, 2);
    it.reconcile();
    assert_eq!(it.offsets(), [Some(2), None]);
}

#[test]
fn saving_keeps_what_a_transaction_holds_for_the_successor() {
    let mut it = Coordinator::after_deletion(OLD);
    it.create(NEW);
    it.world.shard.apply_transactional(1, pending_in(10, NEW));
    it.reconcile();
    it.world.shard.end_transaction(1, true);
    it.undelete("u");
    it.reconcile();
    assert_eq!(it.offsets(), [Some(10), Some(5)]);
}

#[test]
fn a_purge_a_deleted_group_and_a_full_budget_each_drop_saved_offsets() {
    let causes: [fn(&mut Coordinator, &Budget); 3] = [
        |it, _| it.apply(&MetadataRecord::TopicPurged { id: OLD }),
        |it, _| it.step(|shard, step| shard.delete_group(&"g".into(), step).unwrap()),
        |_, budget| budget.set_limit(budget.usage().stored),
    ];
    for cause in causes {
        let (mut it, budget) = (Coordinator::after_deletion(OLD), Budget::new("test", 1 << 20));
        it.world.shard.attach(&budget);
        let before = budget.usage().stored;
        it.reconcile();
        assert_eq!(budget.usage().stored, before - "t".len());
        cause(&mut it, &budget);
        it.reconcile();
        it.world.expire();
        assert_eq!(budget.usage().stored, 0);
        it.compact_and_load();
        assert_eq!(it.log, []);
    }
}

#[test]
fn the_key_of_a_saved_offset_is_stable() {
    let mut it = Coordinator::after_deletion(OLD);
    it.reconcile();
    let key = [&[0x27, 0x10, 0, 1, b'g'][..], OLD.as_bytes(), &[0; 4]].concat();
    assert_eq!(it.log[1], (key.clone(), it.log[0].1.clone()));
    assert!(it.world.shard.replay_saved_offset(&key[..10], None).is_err());
}
