//! How a run ends: its errors, signals and exit codes.

use std::process::ExitCode;

use jackdaw_client::ClientError;
use jackdaw_terminal::output;
use thiserror::Error;

/// Why a run could not be completed.
#[derive(Debug, Error)]
pub(crate) enum RunError {
    #[error("{what}: {error}")]
    System { what: String, error: std::io::Error },
    #[error("{0}")]
    Broken(String),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("interrupted; all processes of the run were stopped")]
    Interrupted,
}

impl RunError {
    pub(super) fn system(what: &str, error: std::io::Error) -> RunError {
        RunError::System { what: what.to_owned(), error }
    }
}

/// The run found no anomaly.
const PASSED: u8 = 0;
/// The run found an anomaly.
const FAILED: u8 = 1;
/// The run could not be completed.
pub(super) const UNABLE: u8 = 2;
/// The code that shells use for SIGINT.
pub(super) const INTERRUPTED: u8 = 130;

pub(super) fn block_on<T>(work: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|error| RunError::system("cannot start the runtime", error))?;
    let result = runtime.block_on(work);
    runtime.shutdown_background();
    result
}

pub(super) fn finish(result: Result<bool, RunError>) -> ExitCode {
    ExitCode::from(match result {
        Ok(true) => PASSED,
        Ok(false) => FAILED,
        Err(error) => {
            output::complain(&error);
            if matches!(error, RunError::Interrupted) { INTERRUPTED } else { UNABLE }
        }
    })
}

/// Returns on Ctrl-C or SIGTERM.
pub(super) async fn interruption() -> std::io::Result<()> {
    jackdaw_terminal::stop::Stop::listen()?.asked().await;
    Ok(())
}
