//! Starts and stops all producers and consumers of a run.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::task::JoinSet;

use super::history::Recorder;
use super::load::Load;
use super::rdkafka::Helper;
use super::{
    consumer, consumer_group, copier, group_member, observer, producer, rdkafka, share_group, transactional_writer,
};
use crate::run::exit::RunError;

/// Clients at work.
pub(crate) struct Workload {
    producers: JoinSet<()>,
    readers: JoinSet<()>,
    helpers: Vec<Helper>,
    recorder: Arc<Recorder>,
    /// Producers end when this is set; the others when the next one is.
    enough: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
    pub(crate) next_process: u32,
}

impl Workload {
    /// Starts them all; with librdkafka too, where a helper is given.
    pub(crate) fn start(
        load: &Arc<Load>,
        recorder: &Arc<Recorder>,
        python: Option<&std::path::Path>,
    ) -> Result<Workload, RunError> {
        let mut workload = Workload {
            producers: JoinSet::new(),
            readers: JoinSet::new(),
            helpers: Vec::new(),
            recorder: Arc::clone(recorder),
            enough: Arc::clone(&load.enough),
            stop: Arc::default(),
            next_process: 0,
        };
        for _ in 0..load.producers {
            let number = workload.number();
            let (load, recorder) = (Arc::clone(load), Arc::clone(recorder));
            workload.producers.spawn(producer::run(number, load, recorder, Arc::clone(&workload.enough)));
        }
        for nth in 0..load.consumers {
            // Each reads half of the keys, so that every key has several readers.
            let keys = load.keys.iter().enumerate().filter(|(at, _)| (at / (1 + nth as usize)).is_multiple_of(2));
            let keys = keys.map(|(_, key)| key.clone()).collect();
            let number = workload.number();
            let (load, recorder) = (Arc::clone(load), Arc::clone(recorder));
            workload.readers.spawn(consumer::run(number, keys, load, recorder, Arc::clone(&workload.stop)));
        }
        for _ in 0..load.members {
            let number = workload.number();
            let (load, recorder) = (Arc::clone(load), Arc::clone(recorder));
            workload.readers.spawn(group_member::run(number, load, recorder, Arc::clone(&workload.stop)));
        }
        workload.start_transactions(load);
        workload.start_broker_assigned(load);
        if let Some(python) = python {
            for role in rdkafka::ROLES.iter().filter(|role| **role != rdkafka::Role::Writer || !load.sources.is_empty())
            {
                let number = workload.number();
                let stop = if role.writes() { &workload.enough } else { &workload.stop };
                workload.helpers.push(Helper::start(python, *role, number, load, recorder, stop)?);
            }
        }
        Ok(workload)
    }

    /// Writers in transactions, copiers, and who looks on.
    fn start_transactions(&mut self, load: &Arc<Load>) {
        let writers = if load.sources.is_empty() { 0 } else { load.drawn.transactional };
        for _ in 0..writers {
            let (number, load, recorder) = (self.number(), Arc::clone(load), Arc::clone(&self.recorder));
            self.producers.spawn(transactional_writer::run(number, load, recorder, Arc::clone(&self.enough)));
        }
        let copiers = if load.copies.is_empty() { 0 } else { load.drawn.copiers };
        for _ in 0..copiers {
            let (number, load, recorder) = (self.number(), Arc::clone(load), Arc::clone(&self.recorder));
            self.readers.spawn(copier::run(number, load, recorder, Arc::clone(&self.stop)));
        }
        let (number, load, recorder) = (self.number(), Arc::clone(load), Arc::clone(&self.recorder));
        self.readers.spawn(observer::run(number, load, recorder, Arc::clone(&self.stop)));
    }

    /// The members of the KIP-848 consumer group and of the share group.
    fn start_broker_assigned(&mut self, load: &Arc<Load>) {
        for _ in 0..load.groups.consumer_members {
            let (number, load, recorder) = (self.number(), Arc::clone(load), Arc::clone(&self.recorder));
            self.readers.spawn(consumer_group::run(number, load, recorder, Arc::clone(&self.stop)));
        }
        for _ in 0..load.groups.share_members {
            let (number, load, recorder) = (self.number(), Arc::clone(load), Arc::clone(&self.recorder));
            self.readers.spawn(share_group::run(number, load, recorder, Arc::clone(&self.stop)));
        }
    }

    /// The number of a process that nobody else is.
    pub(crate) fn number(&mut self) -> u32 {
        self.next_process += 1;
        self.next_process - 1
    }

    /// Lets every producer end its operation: nothing more is acknowledged afterwards.
    pub(crate) async fn stop_producers(&mut self, patience: Duration) {
        self.enough.store(true, Ordering::Relaxed);
        end(&mut self.producers, patience, &self.recorder).await;
        self.helpers.extract_if(.., |helper| helper.role.writes()).for_each(Helper::join);
    }

    /// The same with all clients.
    pub(crate) async fn stop(&mut self, patience: Duration) {
        self.stop_producers(patience).await;
        self.stop.store(true, Ordering::Relaxed);
        end(&mut self.readers, patience, &self.recorder).await;
        self.helpers.drain(..).for_each(Helper::join);
    }
}

/// Waits for clients that were told to stop; those that do not are given up after `patience`, and that is told.
async fn end(clients: &mut JoinSet<()>, patience: Duration, recorder: &Recorder) {
    let all = async {
        while let Some(ended) = clients.join_next().await {
            if let Err(error) = ended {
                recorder.complain(&format!("a workload client failed: {error}"));
            }
        }
    };
    if tokio::time::timeout(patience, all).await.is_err() {
        recorder.complain(&format!("{} clients did not stop within {} s", clients.len(), patience.as_secs()));
        clients.shutdown().await;
    }
}
