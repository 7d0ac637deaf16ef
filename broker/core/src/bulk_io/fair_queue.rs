//! The order of the requests that wait for a device: classes share it by their weights, and the topics of a class equally.
//!
//! Each class and each topic counts the bytes that it was served, and the lowest count goes next (start-time fair queueing). One that
//! was idle starts at the count of the last one served. So it goes next, but has saved nothing up.

use std::collections::{BTreeMap, VecDeque};

use jackdaw_storage::Work;

/// The kinds of bulk IO that compete for a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Producers or replicas wait for it.
    Write,
    /// Consumers wait for it.
    Read,
    Background,
}

impl Class {
    pub const ALL: [Class; 3] = [Class::Write, Class::Read, Class::Background];

    pub fn of(work: Work) -> Class {
        match work {
            Work::Flush | Work::ReplicaRead => Class::Write,
            Work::ConsumerRead => Class::Read,
            Work::Checkpoint | Work::Move | Work::Compaction | Work::Upload | Work::Scan | Work::Deletion => {
                Class::Background
            }
        }
    }

    pub fn name(self) -> &'static str {
        ["write", "read", "background"][self as usize]
    }

    /// What one byte counts. The shares are 4 to 2 to 1.
    fn price(self) -> u64 {
        [1, 2, 4][self as usize]
    }
}

struct Topic<K, T> {
    served: u64,
    requests: VecDeque<(K, T)>,
}

struct Topics<K, T> {
    served: u64,
    /// The count at which an idle topic starts.
    level: u64,
    /// The topics that wait, or whose count is above `level`.
    topics: BTreeMap<Box<str>, Topic<K, T>>,
    waiting: usize,
}

pub(super) struct FairQueue<K, T> {
    /// The count of the class that was served last, before that request.
    level: u64,
    classes: [Topics<K, T>; 3],
}

impl<K, T> Default for FairQueue<K, T> {
    fn default() -> FairQueue<K, T> {
        FairQueue {
            level: 0,
            classes: Class::ALL.map(|_| Topics { served: 0, level: 0, topics: BTreeMap::new(), waiting: 0 }),
        }
    }
}

impl<K: Copy + Ord, T> FairQueue<K, T> {
    pub(super) fn is_empty(&self) -> bool {
        self.classes.iter().all(|class| class.waiting == 0)
    }

    /// Keys must ascend.
    pub(super) fn push(&mut self, class: Class, topic: &str, key: K, request: T) {
        let class = &mut self.classes[class as usize];
        (class.served, class.waiting) = (class.served.max(self.level), class.waiting + 1);
        let topic =
            class.topics.entry(topic.into()).or_insert(Topic { served: class.level, requests: VecDeque::new() });
        topic.requests.push_back((key, request));
    }

    /// Takes the next request, unless `cost` returns `None` for it.
    pub(super) fn pop_if(&mut self, cost: impl FnOnce(&T) -> Option<u64>) -> Option<(K, T)> {
        let classes = self.classes.iter_mut().zip(Class::ALL).filter(|(it, _)| it.waiting > 0);
        let (class, kind) = classes.min_by_key(|(it, _)| it.served)?;
        let topics = class.topics.values_mut().filter_map(|it| Some(((it.served, it.requests.front()?.0), it)));
        let (_, topic) = topics.min_by_key(|(order, _)| *order)?;
        let cost = cost(&topic.requests.front()?.1)?;
        let (level, next) = (topic.served, topic.requests.pop_front());
        (self.level, class.level) = (class.served, level);
        (topic.served, class.served, class.waiting) =
            (level + cost, class.served + cost * kind.price(), class.waiting - 1);
        if class.waiting == 0 {
            // No topic has waited for this one, so none is owed anything.
            class.level += cost;
        }
        class.topics.retain(|_, it| !it.requests.is_empty() || it.served > class.level);
        next
    }

    pub(super) fn remove(&mut self, key: K) {
        for class in &mut self.classes {
            class.topics.values_mut().for_each(|topic| topic.requests.retain(|(other, _)| *other != key));
            class.waiting = class.topics.values().map(|topic| topic.requests.len()).sum();
        }
    }
}
