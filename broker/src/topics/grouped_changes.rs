//! Commits the changes of several brokers in one command, so that they share one round of the quorum.
//!
//! All changes of a group are decided on the same state. That is right only if they cannot affect each other, as the ISR changes
//! of different leaders cannot. So a group has at most one change of each broker.

use std::collections::HashSet;
use std::sync::mpsc;

use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::record::Record;
use parking_lot::Mutex;

/// Decides a change, and returns its records with what to call once their outcome is known.
type Decide<E> = Box<dyn FnOnce(&Catalog) -> (Vec<Record>, Respond<E>) + Send>;
type Respond<E> = Box<dyn FnOnce(Result<(), E>)>;

/// The changes that wait for the command lock. `E` is the error that all members of a failed group get.
pub(crate) struct GroupedChanges<E>(Mutex<Vec<(i32, Decide<E>)>>);

impl<E> Default for GroupedChanges<E> {
    fn default() -> Self {
        GroupedChanges(Mutex::default())
    }
}

impl<E: Clone + Send + 'static> GroupedChanges<E> {
    /// Queues a change of `broker`, and returns where its result will arrive.
    pub(super) fn add<T: Send + 'static>(
        &self,
        broker: i32,
        decide: impl FnOnce(&Catalog) -> (Vec<Record>, T) + Send + 'static,
    ) -> mpsc::Receiver<Result<T, E>> {
        let (sender, receiver) = mpsc::sync_channel(1);
        let decide = move |catalog: &Catalog| -> (Vec<Record>, Respond<E>) {
            let (records, result) = decide(catalog);
            (records, Box::new(move |outcome: Result<(), E>| drop(sender.send(outcome.map(|()| result)))))
        };
        self.0.lock().push((broker, Box::new(decide)));
        receiver
    }

    /// Decides the next group. The caller holds the command lock, commits the records, and passes on the outcome.
    pub(super) fn decide(&self, catalog: &Catalog) -> (Vec<Record>, impl FnOnce(Result<(), E>) + use<E>) {
        let mut brokers = HashSet::new();
        let group: Vec<_> = self.0.lock().extract_if(.., |(broker, _)| brokers.insert(*broker)).collect();
        let (records, responders): (Vec<_>, Vec<_>) = group.into_iter().map(|(_, decide)| decide(catalog)).unzip();
        let respond = move |outcome: Result<(), E>| responders.into_iter().for_each(|it| it(outcome.clone()));
        (records.into_iter().flatten().collect(), respond)
    }
}

#[cfg(test)]
mod tests;
