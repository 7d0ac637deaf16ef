//! The destinations of a run's results: checked before the run, and written after it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::sync::Arc;

use jackdaw_client::human;
use parking_lot::Mutex;
use serde_json::Value;

use crate::args::Observe;
use crate::html::{self, Run};
use crate::phase::{Phase, Plan};
use crate::timeline::Timeline;
use crate::{BenchError, report};

/// Collects the timelines of a run's measured phases, and writes its reports.
pub(crate) struct Reporter<'a> {
    json: Option<&'a Path>,
    html: Option<&'a Path>,
    broker: &'a str,
    started_ms: i64,
    timelines: Mutex<Vec<(Plan, Arc<Mutex<Timeline>>)>>,
}

impl<'a> Reporter<'a> {
    /// Fails if a report file cannot be written. An earlier report stays intact until the run has succeeded.
    pub(crate) fn new(broker: &'a str, observe: &'a Observe, html: Option<&'a Path>) -> Result<Self, BenchError> {
        let json = observe.json.as_deref();
        if json.is_some() && json == html {
            return Err(BenchError::Arguments("--json and --html name the same file; give each its own".to_owned()));
        }
        for path in json.into_iter().chain(html) {
            check_writable(path).map_err(|source| unwritable(path, source))?;
        }
        Ok(Reporter { json, html, broker, started_ms: human::now_ms(), timelines: Mutex::default() })
    }

    /// Starts a measured phase.
    pub(crate) fn measure(&self, plan: Plan) -> Phase {
        let timeline = self.html.map(|_| Arc::new(Mutex::new(Timeline::new())));
        self.timelines.lock().extend(timeline.clone().map(|timeline| (plan, timeline)));
        Phase::start(plan, timeline)
    }

    /// Prints the summary and writes the files.
    pub(crate) fn finish(self, summary: &Value) -> Result<(), BenchError> {
        let printed = report::finish(summary, self.json);
        let Some(path) = self.html else { return printed };
        let timelines = self.timelines.into_inner();
        let phases = timelines.iter().map(|(plan, timeline)| (*plan, timeline.lock().clone())).collect();
        let arguments = std::env::args_os().skip(1).map(|argument| argument.to_string_lossy().into_owned()).collect();
        let run = Run { broker: self.broker, started_ms: self.started_ms, arguments, summary, phases };
        html::render(run).and_then(|page| fs::write(path, page)).map_err(|source| unwritable(path, source))?;
        printed
    }
}

fn unwritable(path: &Path, source: io::Error) -> BenchError {
    BenchError::Report { path: path.display().to_string(), source }
}

/// Checks that `path` can be written, and leaves it as it was.
fn check_writable(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        // The reader of a pipe would take the close for the end of the report.
        Ok(metadata) if metadata.file_type().is_fifo() => Ok(()),
        Ok(_) => File::options().write(true).open(path).map(drop),
        Err(_) => {
            File::options().write(true).create(true).truncate(false).open(path)?;
            // If `path` is a symbolic link, the new file is its target.
            fs::remove_file(fs::canonicalize(path)?)
        }
    }
}
