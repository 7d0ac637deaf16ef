//! The tasks that start when the partitions are open, each with its name and with what follows its failure.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use jackdaw_quorum::QuorumTask;
use tokio::task::JoinHandle;

use crate::broker::Broker;
use crate::control_plane::{log_reports, write_times};
use crate::spawn::OnFailure::{Restart, ShutDown, StayStopped};
use crate::tasks::{
    checkpointer, discarded, heap, hot_keys, housekeeping, leader_balance, offset_expiry, producer_expiry, sketches,
    state_change_log,
};
use crate::tiering::Tiering;
use crate::tiering::tasks::{bucket, upload};
use crate::topics::log_dirs;
use crate::{balancer, diskless, mirror, replication, schemas, spawn};

pub(super) fn start(broker: &Arc<Broker>) -> Vec<JoinHandle<()>> {
    broker.authentication.warn_of_missing_users(&broker.topics.image().access);
    let mut tasks = vec![
        broker.supervise("housekeeping", Restart, housekeeping::run),
        broker.supervise("heap-trimming", Restart, |_| heap::run()),
        broker.supervise("discarded-records", Restart, discarded::run),
        broker.supervise("state-change-log", Restart, state_change_log::run),
        broker.supervise("certificates", Restart, |it| it.tls.clone().watch(it.config.clone(), it.clock.clone())),
        broker.supervise("group-coordinator", Restart, |it| it.groups.clone().run_timers()),
        broker.supervise("offset-expiry", Restart, offset_expiry::run),
        broker.supervise("offset-eviction", Restart, |it| it.groups.clone().run_eviction()),
        broker.supervise("share-coordinator", Restart, |it| it.share_states.clone().run()),
        broker.supervise("transaction-coordinator", Restart, |it| it.transactions.clone().run_timers()),
        // It owns the queue of decided transactions, which would block their consumers until another broker coordinates them.
        broker.supervise("transaction-markers", ShutDown, |it| it.transactions.clone().run_markers(it)),
        broker.supervise("schema-follower", Restart, schemas::follower::run),
        broker.supervise("key-sketches", Restart, sketches::run),
        broker.supervise("hot-keys", Restart, hot_keys::run),
        broker.supervise("producer-expiry", Restart, producer_expiry::run),
        broker.supervise("mirror-leaders", Restart, mirror::leaders::run),
        broker.supervise("leader-balance", Restart, leader_balance::run),
        broker.supervise("balancer", Restart, balancer::rounds::run),
        broker.supervise("load-reports", Restart, balancer::reports::run),
        broker.supervise("log-reports", Restart, log_reports::run),
        broker.supervise("write-time-commits", Restart, write_times::commit),
    ];
    for (name, on_failure, task) in
        [("quorum-leadership", ShutDown, QuorumTask::Leadership), ("quorum-upkeep", StayStopped, QuorumTask::Upkeep)]
    {
        tasks.push(broker.supervise(name, on_failure, move |it| stand_for(it, task)));
    }
    tasks.extend(replication::tasks(broker));
    tasks.extend(of_object_store(broker));
    for handle in broker.dir_handles() {
        let (dir, due) = (handle.dir().clone(), Arc::default());
        tasks.push(broker.supervise("writeback", Restart, move |_| checkpointer::run(dir.clone(), Arc::clone(&due))));
    }
    tasks.into_iter().map(tokio::spawn).chain(recover(broker)).collect()
}

/// Fails when that task of the quorum does, which cannot use the supervisor itself.
async fn stand_for(broker: Arc<Broker>, task: QuorumTask) {
    if let Some(failed) = broker.topics.quorum().as_voter().map(|quorum| quorum.has_failed(task)) {
        assert!(!failed.await, "a task of the metadata quorum has panicked");
    }
}

/// Finishes the recovery of the logs, and loads the coordinators' state. A shutdown waits for these threads.
fn recover(broker: &Broker) -> Vec<JoinHandle<()>> {
    let (supervisor, mut threads) = (&broker.supervisor, Vec::new());
    for handle in broker.dir_handles() {
        let handle = handle.clone();
        let finish = move || log_dirs::finish_recovery(&handle);
        threads.push(spawn::blocking(supervisor.supervise_thread("log-recovery", StayStopped, finish)));
    }
    let (groups, transactions) = (broker.groups.clone(), broker.transactions.clone());
    let load = move || {
        groups.load();
        transactions.load();
    };
    threads.push(spawn::blocking(supervisor.supervise_thread("coordinator-loading", StayStopped, load)));
    threads
}

fn of_object_store(broker: &Arc<Broker>) -> Vec<BoxFuture<'static, ()>> {
    type Run = fn(Arc<Broker>, Arc<Tiering>) -> BoxFuture<'static, ()>;
    const TASKS: [(&str, Run); 5] = [
        ("tiered-uploads", |broker, tiering| Box::pin(upload::run(broker, tiering))),
        ("bucket", |broker, tiering| Box::pin(bucket::run(broker, tiering))),
        ("schema-backups", |broker, tiering| Box::pin(schemas::backup::run(broker, tiering))),
        ("diskless-uploads", |broker, tiering| Box::pin(diskless::uploader::run(broker, tiering))),
        ("diskless-sweeper", |broker, tiering| Box::pin(diskless::sweeper::run(broker, tiering))),
    ];
    if let Some(tiering) = broker.tiering.as_ref() {
        let supervise = |(name, run): (&'static str, Run)| {
            let tiering = tiering.clone();
            broker.supervise(name, Restart, move |broker| run(broker, tiering.clone()))
        };
        return TASKS.map(supervise).into();
    }
    if broker.bucket_reader.is_some() {
        tracing::warn!("this cluster is a restore drill: it only reads the bucket, and backs up nothing");
    } else if !broker.topics.image().tiered.owner.token.is_nil() {
        tracing::warn!(
            "the cluster has used an object store, but this node lacks remote.log.storage.url: it uploads nothing, deletes \
             no object, and ignores diskless.enable"
        );
    }
    Vec::new()
}
