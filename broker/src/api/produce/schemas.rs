//! Validates the records of Produce requests against their schemas, before they are appended.

use super::{ProduceRun, count_error};
use crate::broker::Broker;
use crate::schemas::validation::{self, FullValidation};

impl ProduceRun {
    /// Runs the quick schema check. Leaves the items that need full validation in `unvalidated`, and returns true if none remain.
    #[inline(never)]
    pub(super) fn validate_at_once(&mut self, broker: &Broker) -> bool {
        let mut budgets = validation::worker_budgets();
        self.unvalidated.retain(|&item| {
            !validation::accepts_at_once(broker, &self.items[item].partition, &self.batches[item], &mut budgets)
        });
        // Discard the cached time, because other connections may have appended during the validation.
        self.now_ms = None;
        self.unvalidated.is_empty()
    }

    /// Validates the remaining batches against their schemas, and removes the rejected ones, so that they are not appended.
    pub(super) async fn validate(&mut self, broker: &Broker) {
        let (mut validation, mut rejected) = (FullValidation::default(), Vec::new());
        for item in std::mem::take(&mut self.unvalidated) {
            let partition = &self.items[item].partition;
            if let Err(failure) = validation.check(broker, partition, &self.batches[item]).await {
                count_error(partition, failure.error.code());
                self.settle(item, Err(failure));
                rejected.push(item);
            }
        }
        remove_at(&mut self.items, &rejected);
        remove_at(&mut self.batches, &rejected);
        self.transactions.retain_mut(|it| {
            let Err(removed_before) = rejected.binary_search(&it.item) else { return false };
            it.item -= removed_before;
            true
        });
    }
}

fn remove_at<T>(items: &mut Vec<T>, sorted_indexes: &[usize]) {
    let mut indexes = 0..;
    items.retain(|_| indexes.next().is_some_and(|index| sorted_indexes.binary_search(&index).is_err()));
}
