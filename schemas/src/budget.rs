//! A bound on the work that untrusted schemas and records cause.

use crate::error::Error;

/// The remaining steps. A step is about 10 ns, such as skipping one value.
#[derive(Clone, Debug)]
pub struct Budget(u64);

impl Budget {
    pub fn new(steps: u64) -> Budget {
        Budget(steps)
    }

    /// For all comparisons of one request: about two seconds.
    pub fn for_comparisons() -> Budget {
        Budget(200_000_000)
    }

    /// For records of that many bytes: far more than an ordinary schema takes.
    pub fn for_bytes(bytes: usize) -> Budget {
        Budget(1_000_000 + 200 * bytes as u64)
    }

    pub(crate) fn remaining(&self) -> u64 {
        self.0
    }

    #[inline]
    pub(crate) fn spend(&mut self, steps: u64) -> Result<(), Error> {
        let remaining = self.0.checked_sub(steps);
        self.0 = remaining.unwrap_or(0);
        if remaining.is_some() { Ok(()) } else { Err(Error::TooExpensive) }
    }
}
