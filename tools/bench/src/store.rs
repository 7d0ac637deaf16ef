//! `jackdaw bench store`: a mock S3 server with a fixed latency, for `benches/tiered` and `benches/diskless`.
//!
//! With `--control`, each line of standard input is a command: `hang`, `heal` or `report`. The response to each is a line of
//! JSON with the request counts and the size of every object.

use std::path::PathBuf;
use std::time::Duration;

use jackdaw_terminal::duration::Unit;
use jackdaw_terminal::output;
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use serde_json::{Map, json};

use crate::BenchError;

#[derive(Debug, clap::Args)]
pub(crate) struct StoreArgs {
    /// Write the broker settings that select this store to FILE.
    #[arg(long, value_name = "FILE")]
    settings: PathBuf,
    /// Delay of every request.
    #[arg(long, default_value_t = 0, value_name = "MS", value_parser = Unit::Milliseconds.whole::<u64>(0..=u64::MAX))]
    delay: u64,
    /// Delay of uploads, instead of --delay.
    #[arg(long, value_name = "MS", value_parser = Unit::Milliseconds.whole::<u64>(0..=u64::MAX))]
    put_delay: Option<u64>,
    /// Read commands from standard input, and exit at its end.
    #[arg(long)]
    control: bool,
}

/// Serves until the process is killed.
pub(crate) fn run(args: &StoreArgs) -> Result<(), BenchError> {
    let s3 = MockS3::start()?;
    reset_faults(&s3, args);
    let written = std::fs::write(&args.settings, jackdaw_tiered::store_settings::lines(&s3.config()).join("\n") + "\n");
    written.map_err(|source| BenchError::File { path: args.settings.display().to_string(), source })?;
    output::write_line(&format!("listening on {}", s3.address()))?;
    if args.control {
        return control(&s3, args);
    }
    loop {
        std::thread::park();
    }
}

/// Leaves only the delays.
fn reset_faults(s3: &MockS3, args: &StoreArgs) {
    s3.heal();
    for op in [Op::Put, Op::Get, Op::List, Op::Delete] {
        let delay = args.put_delay.filter(|_| op == Op::Put).unwrap_or(args.delay);
        s3.inject(op, "", Fault::Slow(Duration::from_millis(delay)));
    }
}

fn control(s3: &MockS3, args: &StoreArgs) -> Result<(), BenchError> {
    for line in std::io::stdin().lines() {
        match line?.as_str() {
            "hang" => s3.inject(Op::Any, "", Fault::Hang),
            "heal" => reset_faults(s3, args),
            "report" => {}
            other => return Err(BenchError::Arguments(format!("unknown command '{other}': use hang, heal or report"))),
        }
        let objects: Map<_, _> = s3.objects().into_iter().map(|(key, bytes)| (key, json!(bytes.len()))).collect();
        let report = json!({ "puts": s3.requests(Op::Put), "gets": s3.requests(Op::Get), "objects": objects });
        output::write_line(&report.to_string())?;
    }
    Ok(())
}
