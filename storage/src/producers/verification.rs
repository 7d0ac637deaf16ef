//! Tracks transactions that are about to begin on this partition while they are verified with their coordinators.

use std::collections::HashMap;

/// So many questions of one log are remembered at least, and twice as many at most.
const REMEMBERED: usize = 4096;

/// Stands for a question to the coordinator of a transaction: whether the partition belongs to it. The first batch of the
/// transaction, and a marker that comes before, make it void (KIP-890).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ticket(u64);

impl Ticket {
    /// Nobody was asked.
    pub const NONE: Ticket = Ticket(0);

    /// The ticket of that number. Each is used once in a process.
    pub fn new(number: u64) -> Ticket {
        Ticket(number)
    }
}

/// What is asked for one producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct VerificationRequest {
    ticket: Ticket,
    epoch: i16,
    /// Of the batches that it is asked for. One behind them, whose own answer came first, has to wait for them: they would be
    /// out of order for ever.
    pub(super) lowest_sequence: i32,
    /// The transaction has an epoch of its own: its first batch here has sequence 0.
    pub(super) is_first_of_epoch: bool,
}

/// The questions of one log, by producer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Questions {
    young: HashMap<i64, VerificationRequest>,
    old: HashMap<i64, VerificationRequest>,
}

impl Questions {
    /// The ticket of the question for a producer: `ticket`, unless there is one already.
    pub(super) fn ask(
        &mut self,
        producer_id: i64,
        (epoch, sequence): (i16, i32),
        is_first_of_epoch: bool,
        ticket: Ticket,
    ) -> Ticket {
        if self.young.len() >= REMEMBERED {
            self.grow_old();
        }
        let fresh = VerificationRequest { ticket, epoch, lowest_sequence: sequence, is_first_of_epoch };
        let known = self.old.remove(&producer_id);
        let question = self.young.entry(producer_id).or_insert(known.unwrap_or(fresh));
        if epoch > question.epoch {
            *question = fresh;
        } else if epoch < question.epoch {
            return ticket; // nothing will be appended with it, whatever the coordinator says
        }
        question.lowest_sequence = question.lowest_sequence.min(sequence);
        question.ticket
    }

    /// The question that the ticket stands for, if that is not void.
    pub(super) fn of(&self, producer_id: i64, epoch: i16, ticket: Ticket) -> Option<&VerificationRequest> {
        let question = self.young.get(&producer_id).or_else(|| self.old.get(&producer_id));
        question.filter(|question| question.ticket == ticket && question.epoch == epoch)
    }

    /// The highest epoch for which a verification of this producer is pending.
    pub(super) fn epoch_of(&self, producer_id: i64) -> Option<i16> {
        self.young.get(&producer_id).or_else(|| self.old.get(&producer_id)).map(|question| question.epoch)
    }

    /// A batch of the producer's transaction was appended, or a marker of that epoch.
    pub(super) fn close(&mut self, producer_id: i64, marker_epoch: Option<i16>) {
        // Where epochs rise with every end, the marker of the transaction before has the epoch of the one that begins: its
        // coordinator is asked while that marker is on its way.
        let is_of_before = |question: &VerificationRequest| {
            question.is_first_of_epoch && marker_epoch.is_some_and(|epoch| epoch <= question.epoch)
        };
        for questions in [&mut self.young, &mut self.old] {
            if questions.get(&producer_id).is_some_and(|question| !is_of_before(question)) {
                questions.remove(&producer_id);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.young.is_empty() && self.old.is_empty()
    }

    /// Forgets what was old already.
    pub(super) fn grow_old(&mut self) {
        self.old = std::mem::take(&mut self.young);
    }
}
