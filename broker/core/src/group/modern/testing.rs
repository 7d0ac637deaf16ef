//! A shard with a clock, timers, topics and a log, for the tests of modern groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use uuid::Uuid;

use crate::config;
use crate::group::effects::Job;
use crate::group::records::Record;
use crate::group::shard::Shard;
use crate::group::{Answer, Effects, GroupConfig, Step, TimerKey, Token};
use crate::metadata::image::{Image, PartitionImage, TopicImage};

pub(crate) struct World {
    pub(crate) shard: Shard,
    pub(crate) config: GroupConfig,
    pub(crate) now_ms: i64,
    /// All records that were written.
    pub(crate) log: Vec<Record>,
    /// The deadline of each timer.
    pub(crate) timers: BTreeMap<TimerKey, i64>,
    pub(crate) replies: BTreeMap<Token, Answer>,
    /// Offloaded work, which waits for [`World::run_jobs`].
    pub(crate) jobs: Vec<Job>,
}

impl Default for World {
    fn default() -> World {
        World::new()
    }
}

impl World {
    pub(crate) fn new() -> World {
        World {
            shard: Shard::default(),
            config: GroupConfig { initial_rebalance_delay_ms: 0, ..GroupConfig::default() },
            now_ms: 1_000_000,
            log: Vec::new(),
            timers: BTreeMap::new(),
            replies: BTreeMap::new(),
            jobs: Vec::new(),
        }
    }

    /// A world with these broker settings.
    pub(crate) fn with(settings: &[(&str, &str)]) -> World {
        let mut world = World::new();
        world.config.environment.broker = Arc::new(config::testing::config(settings));
        world
    }

    pub(crate) fn step<T>(&mut self, verb: impl FnOnce(&mut Shard, &mut Step) -> T) -> T {
        let mut effects = Effects::default();
        let result =
            verb(&mut self.shard, &mut Step { now_ms: self.now_ms, config: &self.config, effects: &mut effects });
        self.log.extend(effects.records);
        self.replies.extend(effects.replies);
        self.jobs.extend(effects.jobs);
        for timer in effects.timers {
            match timer.after_ms {
                Some(after_ms) => self.timers.insert(timer.key, self.now_ms + after_ms as i64),
                None => self.timers.remove(&timer.key),
            };
        }
        result
    }

    pub(crate) fn run_jobs(&mut self) {
        while let Some(job) = self.jobs.pop() {
            let result = job.run();
            self.step(|shard, step| shard.job_done(result, step));
        }
    }

    /// Advances the clock, and fires the timers that become due.
    pub(crate) fn advance(&mut self, ms: i64) {
        let end = self.now_ms + ms;
        while let Some((key, at)) = self.timers.iter().filter(|(_, at)| **at <= end).min_by_key(|(_, at)| **at) {
            let key = key.clone();
            self.now_ms = self.now_ms.max(*at);
            self.timers.remove(&key);
            self.step(|shard, step| shard.timer_fired(&key, step));
        }
        self.now_ms = end;
    }

    fn change_image(&mut self, change: impl FnOnce(&mut Image)) {
        let before = self.config.environment.image.clone();
        let image = Arc::make_mut(&mut self.config.environment.image);
        image.version += 1;
        change(image);
        let (names, list_changed) = image.topics_resized_since(&before);
        self.shard.topics_changed(&names, list_changed.then_some(image.version));
    }

    /// Creates a topic, or changes the number of its partitions.
    pub(crate) fn create_topic(&mut self, name: &str, partitions: usize) -> Uuid {
        let image = &self.config.environment.image;
        let id = image.topic(name).map_or(Uuid::from_u128(1000 + u128::from(image.version)), |topic| topic.id);
        let partitions = vec![PartitionImage::new([1].into()); partitions];
        let topic = TopicImage { name: name.into(), id, partitions, configs: BTreeMap::new() };
        self.change_image(|image| image.set_topic_for_test(name, Some(topic)));
        id
    }

    pub(crate) fn set_topic_config(&mut self, topic: &str, name: &str, value: &str) {
        self.change_image(|image| {
            let mut changed = TopicImage::clone(image.topic(topic).unwrap());
            changed.configs.insert(name.into(), value.into());
            image.set_topic_for_test(topic, Some(changed));
        });
    }

    pub(crate) fn delete_topic(&mut self, name: &str) {
        self.change_image(|image| image.set_topic_for_test(name, None));
    }

    pub(crate) fn set_group_config(&mut self, group: &str, name: &str, value: &str) {
        self.change_image(|image| {
            let mut configs = image.group_configs.get(group).cloned().unwrap_or_default();
            configs.insert(name.into(), value.into());
            Arc::make_mut(&mut image.group_configs).insert(group.into(), configs);
        });
    }

    /// Keeps only the last record of each key, and no tombstones.
    pub(crate) fn compact(&mut self) {
        let last: BTreeMap<Vec<u8>, usize> = self.log.iter().enumerate().map(|(at, it)| (it.key(), at)).collect();
        let log = std::mem::take(&mut self.log).into_iter().enumerate();
        self.log = log.filter(|(at, it)| last[&it.key()] == *at && it.value().is_some()).map(|(_, it)| it).collect();
    }

    /// Loads a new shard from the encoded log, as after a failover.
    pub(crate) fn reload(&mut self) {
        self.shard = Shard::default();
        self.timers.clear();
        for record in &self.log {
            let decoded = Record::decode(&record.key(), record.value().as_deref()).unwrap().unwrap();
            self.shard.replay(decoded).unwrap();
        }
        self.step(|shard, step| shard.resume(step));
    }
}
