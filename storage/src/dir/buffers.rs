//! The [tail buffers](crate::segment::tail_buffer) of a directory's logs.

use std::sync::Arc;

use super::LogDir;
use crate::segment::BufferBudget;

impl LogDir {
    /// Lets appends use [`Buffering`](crate::Buffering) within `budget`. Must precede the first append or read. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn set_buffer_budget(&self, budget: Arc<BufferBudget>) {
        self.shared.disk.buffer_budget.get_or_init(|| budget);
    }

    /// Writes and frees the buffers of idle logs, and those whose files have lagged for 20 s. To be called about once a second.
    /// Visits only the logs that have a buffer. Internal to Jackdaw.
    #[doc(hidden)]
    pub fn release_old_buffers(&self) {
        // Taken first, so that a buffer which is allocated meanwhile is listed again.
        let mut watched = std::mem::take(&mut *self.shared.buffered.lock());
        watched.retain(|key| {
            let log = self.shared.logs.lock().get(key).cloned();
            log.is_some_and(|log| log.release_old_buffer())
        });
        self.shared.buffered.lock().append(&mut watched);
    }
}
