//! The terminal and the event loop. Keys are read on one thread and the cluster is polled in a task, so neither waits
//! for the other.

use std::io;
use std::time::Duration;

use jackdaw_client::human;
use jackdaw_terminal::stop::Stop;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event};
use tokio::sync::{mpsc, watch};

use super::draw::draw;
use super::snapshot::Snapshot;
use super::source::Source;
use super::state::{Mode, State};

/// The second snapshot, which is the first with rates, is taken at most this long after the first.
const FIRST_RATES: Duration = Duration::from_secs(1);
/// How often the screen is drawn without an event, to show the age of an overdue snapshot.
const REDRAW: Duration = Duration::from_secs(1);

/// Restores the terminal when it is dropped.
struct Restore;

impl Drop for Restore {
    fn drop(&mut self) {
        // After a panic, ratatui's hook has restored it. Doing so again would move the cursor back over the message.
        if !std::thread::panicking() {
            // It fails only if the terminal is gone.
            let _ = ratatui::try_restore();
        }
    }
}

/// Shows the cluster until the user quits or a signal arrives.
pub(super) async fn show(source: Source, state: State, interval: Duration) -> io::Result<()> {
    let stop = Stop::listen()?;
    let _restore = Restore;
    run(&mut ratatui::try_init()?, stop, source, state, interval).await
}

async fn run(
    terminal: &mut DefaultTerminal,
    mut stop: Stop,
    source: Source,
    mut state: State,
    interval: Duration,
) -> io::Result<()> {
    let has_color = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let (pause, is_paused) = watch::channel(false);
    let (sender, mut snapshots) = mpsc::channel(1);
    let mut poller = tokio::spawn(poll(source, interval, is_paused, sender));
    let mut events = read_events();
    while state.mode != Mode::Quit {
        let mut page = 1;
        terminal.draw(|frame| page = draw(frame, &state, human::now_ms(), has_color))?;
        tokio::select! {
            () = stop.asked() => break,
            Some(snapshot) = snapshots.recv() => state.update(snapshot),
            event = events.recv() => match event.transpose()? {
                Some(Event::Key(key)) => {
                    state.press(key, page);
                    pause.send_replace(state.is_paused);
                }
                // The next draw adapts to a new size.
                Some(_) => {}
                None => break,
            },
            // The poller ends only by a panic.
            ended = &mut poller => match ended.map_err(|error| error.try_into_panic()) {
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                _ => break,
            },
            () = tokio::time::sleep(REDRAW) => {}
        }
    }
    poller.abort();
    Ok(())
}

/// Takes snapshots, except during a pause. The interval starts when one is complete, so a slow cluster is polled less.
async fn poll(
    mut source: Source,
    interval: Duration,
    mut is_paused: watch::Receiver<bool>,
    out: mpsc::Sender<Snapshot>,
) {
    let mut wait = interval.min(FIRST_RATES);
    while out.send(source.snapshot().await).await.is_ok() {
        tokio::time::sleep(std::mem::replace(&mut wait, interval)).await;
        if is_paused.wait_for(|is_paused| !is_paused).await.is_err() {
            return;
        }
    }
}

fn read_events() -> mpsc::Receiver<io::Result<Event>> {
    let (sender, events) = mpsc::channel(64);
    std::thread::spawn(move || while sender.blocking_send(event::read()).is_ok() {});
    events
}
