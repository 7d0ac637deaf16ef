//! The async runtime of a command.
//!
//! The body of an `async fn` is compiled in the crate that polls or boxes it, at that crate's optimization level. The entry
//! point of a command is therefore a plain function, which passes its future to this module.

use std::pin::Pin;
use std::process::ExitCode;

use crate::output::{self, CliError};

/// Work that another crate can await without compiling it again.
pub type BoxedWork<'a, T> = Pin<Box<dyn Future<Output = Result<T, CliError>> + 'a>>;

/// Runs a command, prints its error, and returns the exit code.
pub fn run(command: impl Future<Output = Result<(), CliError>>) -> ExitCode {
    output::finish(block_on(Box::pin(command)))
}

/// Runs a command on a new runtime.
pub fn block_on(command: BoxedWork<'_, ()>) -> Result<(), CliError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(CliError::io("cannot start the runtime"))?;
    let result = runtime.block_on(command);
    // A thread may still wait for a line of standard input; the process need not.
    runtime.shutdown_background();
    result
}
