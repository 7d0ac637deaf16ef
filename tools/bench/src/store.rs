//! `jackdaw bench store`: a mock S3 server with a fixed latency, for `benches/tiered`.

use std::path::PathBuf;
use std::time::Duration;

use jackdaw_terminal::output;
use jackdaw_tiered::mock::{Fault, MockS3, Op};

use crate::BenchError;

#[derive(Debug, clap::Args)]
pub(crate) struct StoreArgs {
    /// Write the broker settings that select this store to FILE.
    #[arg(long, value_name = "FILE")]
    settings: PathBuf,
    /// Delay of every request.
    #[arg(long, default_value_t = 0, value_name = "MS")]
    delay: u64,
}

/// Serves until the process is killed.
pub(crate) fn run(args: &StoreArgs) -> Result<(), BenchError> {
    let s3 = MockS3::start()?;
    s3.inject(Op::Any, "", Fault::Slow(Duration::from_millis(args.delay)));
    let written = std::fs::write(&args.settings, jackdaw_tiered::store_settings::lines(&s3.config()).join("\n") + "\n");
    written.map_err(|source| BenchError::File { path: args.settings.display().to_string(), source })?;
    output::write_line(&format!("listening on {}", s3.address()))?;
    loop {
        std::thread::park();
    }
}
