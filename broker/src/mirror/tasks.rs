//! Runs the poller, the offset copier and the watch for late writes of each mirror, on every node. Each of them checks whether it has work there.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio::task::{AbortHandle, JoinSet};

use super::source::Source;
use super::{late_writes, offsets, poller};
use crate::broker::Broker;
use crate::mirror::status::CopyRequest;
use crate::spawn::OnFailure;

/// Runs until its task is dropped. It wakes only when a mirror is created, altered or deleted.
pub(crate) async fn run(broker: Arc<Broker>) {
    let changed = Arc::new(Notify::new());
    let (notify, known) = (changed.clone(), Mutex::new(broker.topics.image().mirrors.by_name.clone()));
    let _subscription = broker.topics.subscribe(Arc::new(move |registry| {
        let (mut known, current) = (known.lock(), &registry.image.mirrors.by_name);
        if !Arc::ptr_eq(&known, current) {
            *known = current.clone();
            notify.notify_one();
        }
    }));
    let (mut tasks, mut running) = (JoinSet::new(), HashMap::<String, (Mirror, AbortHandle)>::new());
    loop {
        let mirrors = broker.topics.image().mirrors.clone();
        running.retain(|name, (known, task)| {
            // A stop clears the status, and ends the requests to a lost source.
            let is_stopped = |mirror: &Mirror| mirror.state == MirrorState::Stopped;
            let is_kept =
                mirrors.get(name).is_some_and(|it| is_stopped(it) == is_stopped(known) && Source::is_same(known, it));
            if !is_kept {
                task.abort();
                broker.mirror_status.close(name);
            }
            is_kept
        });
        for (name, mirror) in mirrors.by_name.iter() {
            running.entry(name.clone()).or_insert_with(|| {
                let (name, followed) = (name.clone(), mirror.clone());
                let start = move |broker: Arc<Broker>| {
                    let requests = broker.mirror_status.open(&name);
                    follow(broker, name.clone(), followed.clone(), requests)
                };
                (mirror.clone(), tasks.spawn(broker.supervise("mirror-poller", OnFailure::Restart, start)))
            });
        }
        changed.notified().await;
        while tasks.try_join_next().is_some() {}
    }
}

async fn follow(broker: Arc<Broker>, name: String, mirror: Mirror, requests: mpsc::Receiver<CopyRequest>) {
    // Each has its own connections, so that a large Metadata response delays no offsets.
    match (Source::of(&name, &mirror), Source::of(&name, &mirror)) {
        (Ok(for_topics), Ok(for_groups)) => {
            tokio::join!(
                poller::run(&broker, &name, &for_topics),
                late_writes::run(&broker, &name, &for_topics),
                offsets::run(&broker, &name, &for_groups, requests)
            );
        }
        (Err(error), _) | (_, Err(error)) => {
            tracing::warn!(mirror = name, %error, "cannot use the mirror's client properties; replace them with `alter`");
            broker.mirror_status.update(&name, |status| status.poll_error = Some(error.to_string()));
        }
    }
}
