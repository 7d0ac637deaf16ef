//! Slow readers, which hold slices of the log across truncations, appends and compactions.

use rand::RngExt;

use crate::model::Model;

impl Model {
    /// Checks the held slices; then some readers finish, and one may begin.
    pub(crate) fn step_readers(&mut self) {
        self.verify_readers();
        let rng = &mut self.rng;
        self.held.retain(|_| rng.random_bool(0.85));
        if self.local_start < self.end && self.rng.random_bool(0.3) {
            let (offset, max_bytes) =
                (self.rng.random_range(self.local_start..self.end), self.rng.random_range(1..1000));
            let bytes = self.log.read(offset, max_bytes, true, self.end).unwrap().bytes;
            tell!(self, "hold {} bytes from offset {offset}", bytes.len());
            let copy = bytes.to_vec();
            self.held.push((bytes, copy));
        }
    }

    /// The process ends, and its readers with it.
    pub(crate) fn end_readers(&mut self) {
        self.verify_readers();
        self.held.clear();
    }

    fn verify_readers(&self) {
        assert!(self.held.iter().all(|(bytes, copy)| bytes == copy), "a held slice has changed");
    }
}
