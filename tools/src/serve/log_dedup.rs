//! Suppresses and counts warnings and errors that repeat a recent log line. Otherwise an error in a loop would hide
//! all other lines and fill the disk. Each error also counts for `doctor`, even if it is suppressed.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Stderr, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// An equal line is written again after this time.
const PAUSE: Duration = Duration::from_secs(10);
/// So many lines are remembered.
const REMEMBERED: usize = 256;

/// When lines were written last, and how often they were held back since. Pure.
#[derive(Default)]
struct Repeats(HashMap<u64, (Instant, u32)>);

impl Repeats {
    /// Whether a line is to be written now: then how many equal ones were not. It begins with its time, which does not count.
    fn admit(&mut self, line: &[u8], now: Instant) -> Option<u32> {
        let text = line.iter().position(|byte| *byte == b' ').map_or(line, |end| &line[end..]);
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        if self.0.len() >= REMEMBERED {
            self.0.retain(|_, (written, _)| now - *written < PAUSE);
        }
        if self.0.len() >= REMEMBERED {
            self.0.clear();
        }
        if let Some((written, held)) = self.0.get_mut(&hasher.finish())
            && now - *written < PAUSE
        {
            *held += 1;
            return None;
        }
        let before = self.0.insert(hasher.finish(), (now, 0));
        Some(before.map_or(0, |(_, held)| held))
    }
}

/// Standard error, for a log.
#[derive(Clone, Default)]
pub(crate) struct LogWriter(Arc<Mutex<Repeats>>);

/// What writes one line.
pub(crate) struct Line {
    repeats: Option<Arc<Mutex<Repeats>>>,
    is_error: bool,
    out: Stderr,
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = Line;

    fn make_writer(&'a self) -> Line {
        Line { repeats: None, is_error: false, out: io::stderr() }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line {
        let is_trouble = *event.level() <= Level::WARN;
        Line {
            repeats: is_trouble.then(|| self.0.clone()),
            is_error: *event.level() == Level::ERROR,
            out: io::stderr(),
        }
    }
}

impl Write for Line {
    /// Takes a whole line, as the formatter gives it.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.is_error {
            // The time and the level come first.
            let text = String::from_utf8_lossy(line);
            super::count_logged_error(text.trim_end().splitn(3, ' ').last().unwrap_or_default());
        }
        let admitted = match &self.repeats {
            Some(repeats) => repeats.lock().unwrap_or_else(PoisonError::into_inner).admit(line, Instant::now()),
            None => Some(0),
        };
        match admitted {
            None => {}
            Some(0) => self.out.write_all(line)?,
            Some(held) => {
                let text = line.strip_suffix(b"\n").unwrap_or(line);
                self.out.write_all(&[text, format!(" ({held} repeats suppressed)\n").as_bytes()].concat())?;
            }
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
mod tests;
