//! The periods without an active fault. Only these count against the limits on consumer lag and on a stalled last stable offset.

/// How much calm there was until any moment. It begins calm.
#[derive(Debug, Default)]
pub(crate) struct Calm {
    /// When it turned: the calm until then, and whether it is calm from there on.
    turns: Vec<(i64, i64, bool)>,
    /// Whether anybody said when all was whole again. Where nobody did, all time counts.
    is_told: bool,
}

impl Calm {
    /// A fault begins, or another one, or it is healed and not all is back.
    pub(crate) fn end(&mut self, time: i64) {
        self.turn(time, false);
    }

    /// All is whole again.
    pub(crate) fn begin(&mut self, time: i64) {
        self.is_told = true;
        self.turn(time, true);
    }

    fn turn(&mut self, time: i64, is_calm: bool) {
        if self.turns.last().is_none_or(|(.., before)| *before != is_calm) {
            self.turns.push((time, self.until(time), is_calm));
        }
    }

    fn until(&self, time: i64) -> i64 {
        let after = self.turns.partition_point(|(at, ..)| *at <= time);
        match after.checked_sub(1).map(|last| self.turns[last]) {
            None => time,
            Some((at, before, true)) => before.saturating_add(time.saturating_sub(at)),
            Some((_, before, false)) => before,
        }
    }

    /// How much of the time between two moments was calm.
    pub(crate) fn between(&self, from: i64, to: i64) -> i64 {
        if self.is_told { self.until(to).saturating_sub(self.until(from)) } else { to.saturating_sub(from) }
    }
}

#[cfg(test)]
mod tests;
