//! Starts tasks with their types erased.
//!
//! Tokio's task machinery is compiled several times for each type of future or closure that is spawned. Boxing the task costs
//! one allocation, and leaves one copy for each type of result. Every long-lived task runs under the node's [`Supervisor`].

mod supervisor;

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;

use futures_util::future::BoxFuture;
use jackdaw_storage::lower_thread_priority;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinHandle;

use supervisor::Task;
pub(crate) use supervisor::{OnFailure, Supervisor};

thread_local! {
    static IS_BACKGROUND: Cell<bool> = const { Cell::new(false) };
    /// See [`holding_unless_blocked`].
    static HELD: Cell<Option<OwnedSemaphorePermit>> = const { Cell::new(None) };
}

/// Like [`tokio::spawn`].
pub(crate) fn task<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(boxed(future))
}

/// Like [`tokio::task::spawn_blocking`].
pub(crate) fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    in_pool(None, Box::new(work))
}

/// Like [`blocking`], on a thread of a lower priority. `work` must not start a thread or a blocking task, which would inherit it.
pub(crate) fn background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    // Only its blocking pool is used, which has no thread while it is idle.
    static POOL: LazyLock<Option<Runtime>> = LazyLock::new(|| {
        let start = || {
            IS_BACKGROUND.set(true);
            lower_thread_priority();
        };
        Builder::new_current_thread().thread_name("background").on_thread_start(start).build().ok()
    });
    in_pool(POOL.as_ref(), Box::new(work))
}

/// Like [`blocking`], for work that allocates megabytes. The allocator keeps freed memory for each thread, so such work must
/// not move among the many threads of the common pool.
pub(crate) fn allocating<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    static POOL: LazyLock<Option<Runtime>> =
        LazyLock::new(|| Builder::new_current_thread().thread_name("allocating").build().ok());
    in_pool(POOL.as_ref(), Box::new(work))
}

/// Without `pool`, it uses the common one. A panic counts for the caller's long-lived task, if it has one.
fn in_pool<T: Send + 'static>(pool: Option<&Runtime>, work: Box<dyn FnOnce() -> T + Send>) -> JoinHandle<T> {
    let work: Box<dyn FnOnce() -> T + Send> = match Task::current() {
        Some(task) => Box::new(move || catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|it| task.fail_job(it))),
        None => work,
    };
    match pool {
        Some(pool) => pool.spawn_blocking(work),
        None => tokio::task::spawn_blocking(work),
    }
}

/// Whether the caller runs on a thread of [`background`].
pub(crate) fn is_background() -> bool {
    IS_BACKGROUND.get()
}

/// A future for the `spawn` method of a runtime or of a set of tasks.
pub(crate) fn boxed<T>(future: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    Box::pin(future)
}

/// Like [`boxed`], for work that a long-lived task starts. A panic counts for that task.
pub(crate) fn job<T: 'static>(future: impl Future<Output = T> + Send + 'static) -> BoxFuture<'static, T> {
    match Task::current() {
        Some(task) => task.job(boxed(future)),
        None => boxed(future),
    }
}

/// Holds `permit` until `work` ends, or until it calls [`in_place`] because it may block.
pub(crate) fn holding_unless_blocked<T>(permit: Option<OwnedSemaphorePermit>, work: impl FnOnce() -> T) -> T {
    struct Release;
    impl Drop for Release {
        fn drop(&mut self) {
            HELD.take();
        }
    }
    HELD.set(permit);
    let _release = Release;
    work()
}

/// Like [`tokio::task::block_in_place`].
pub(crate) fn in_place<T>(work: impl FnOnce() -> T) -> T {
    HELD.take();
    let (mut work, mut result) = (Some(work), None);
    let run: &mut dyn FnMut() = &mut || result = work.take().map(|work| work());
    tokio::task::block_in_place(run);
    result.expect("the work has run")
}
