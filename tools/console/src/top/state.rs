//! What `top` shows, and how keys and snapshots change it. Pure.

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use super::sheet::{Order, Row, Subject};
use super::snapshot::Snapshot;

/// The overview, and then one tab for each subject.
pub(super) const TABS: usize = 1 + Subject::ALL.len();
const MAX_FILTER_CHARACTERS: usize = 200;

/// How the user views one subject.
pub(super) struct View {
    pub(super) order: Order,
    /// The number of rows above the screen.
    pub(super) scrolled: usize,
    /// The indexes of the rows that match the filter, sorted.
    shown: Vec<usize>,
}

/// What receives the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Browse,
    Filter,
    Help,
    Quit,
}

/// The state of the screen.
pub(super) struct State {
    /// The bootstrap servers.
    pub(super) cluster: String,
    pub(super) interval_ms: i64,
    /// `None` until the first one arrives.
    pub(super) snapshot: Option<Snapshot>,
    pub(super) tab: usize,
    pub(super) mode: Mode,
    pub(super) filter: String,
    pub(super) is_paused: bool,
    views: [View; Subject::ALL.len()],
}

impl State {
    pub(super) fn new(cluster: String, interval_ms: i64) -> State {
        State {
            cluster,
            interval_ms,
            snapshot: None,
            tab: 0,
            mode: Mode::Browse,
            filter: String::new(),
            is_paused: false,
            views: Subject::ALL.map(|subject| View { order: subject.default_order(), scrolled: 0, shown: Vec::new() }),
        }
    }

    /// The subject of the current tab; `None` on the overview.
    pub(super) fn subject(&self) -> Option<Subject> {
        self.tab.checked_sub(1).map(|index| Subject::ALL[index])
    }

    pub(super) fn view(&self, subject: Subject) -> &View {
        &self.views[subject as usize]
    }

    /// The rows that match the filter, sorted.
    pub(super) fn rows(&self, subject: Subject) -> impl ExactSizeIterator<Item = &Row> {
        let rows = self.snapshot.as_ref().map_or(&[][..], |snapshot| &snapshot.sheet(subject).rows);
        self.view(subject).shown.iter().map(move |index| &rows[*index])
    }

    /// Shows a new snapshot, unless the screen is paused.
    pub(super) fn update(&mut self, snapshot: Snapshot) {
        if !self.is_paused {
            self.snapshot = Some(snapshot);
            Subject::ALL.into_iter().for_each(|subject| self.arrange(subject));
        }
    }

    fn arrange(&mut self, subject: Subject) {
        if let Some(snapshot) = &self.snapshot {
            let view = &mut self.views[subject as usize];
            view.shown = snapshot.sheet(subject).select(&self.filter, view.order);
        }
    }

    /// Handles a key. `page` is the number of rows that fit on the screen.
    pub(super) fn press(&mut self, key: KeyEvent, page: usize) {
        if key.kind == KeyEventKind::Release {
            return;
        }
        if key.modifiers.intersects(KeyModifiers::CONTROL | KeyModifiers::ALT) {
            if key.code == KeyCode::Char('c') && key.modifiers.contains(KeyModifiers::CONTROL) {
                self.mode = Mode::Quit;
            }
            return;
        }
        match self.mode {
            Mode::Browse => self.browse(key.code, page),
            Mode::Filter => self.edit_filter(key.code),
            Mode::Help => self.mode = Mode::Browse,
            Mode::Quit => {}
        }
    }

    fn browse(&mut self, key: KeyCode, page: usize) {
        match key {
            KeyCode::Char('q') => self.mode = Mode::Quit,
            KeyCode::Char('?' | 'h') | KeyCode::F(1) => self.mode = Mode::Help,
            KeyCode::Char('/') => self.mode = Mode::Filter,
            KeyCode::Char('p' | ' ') => self.is_paused = !self.is_paused,
            KeyCode::Char(digit @ '1'..='5') => self.tab = digit as usize - '1' as usize,
            KeyCode::Tab => self.tab = (self.tab + 1) % TABS,
            KeyCode::BackTab => self.tab = (self.tab + TABS - 1) % TABS,
            KeyCode::Esc => self.edit_filter(key),
            _ => {
                if let Some(subject) = self.subject() {
                    self.scroll(subject, key, page);
                    self.sort(subject, key);
                }
            }
        }
    }

    fn scroll(&mut self, subject: Subject, key: KeyCode, page: usize) {
        let view = &mut self.views[subject as usize];
        let last = view.shown.len().saturating_sub(page);
        let first = view.scrolled.min(last);
        let wanted = match key {
            KeyCode::Down | KeyCode::Char('j') => first + 1,
            KeyCode::Up | KeyCode::Char('k') => first.saturating_sub(1),
            KeyCode::PageDown => first + page,
            KeyCode::PageUp => first.saturating_sub(page),
            KeyCode::Home | KeyCode::Char('g') => 0,
            KeyCode::End | KeyCode::Char('G') => last,
            _ => return,
        };
        view.scrolled = wanted.min(last);
    }

    fn sort(&mut self, subject: Subject, key: KeyCode) {
        let (view, columns) = (&mut self.views[subject as usize], subject.columns().len());
        view.order = match key {
            KeyCode::Right | KeyCode::Char('s' | '>') => subject.order_by((view.order.column + 1) % columns),
            KeyCode::Left | KeyCode::Char('<') => subject.order_by((view.order.column + columns - 1) % columns),
            KeyCode::Char('r') => Order { is_descending: !view.order.is_descending, ..view.order },
            _ => return,
        };
        view.scrolled = 0;
        self.arrange(subject);
    }

    fn edit_filter(&mut self, key: KeyCode) {
        match key {
            KeyCode::Char(character) if self.filter.chars().count() < MAX_FILTER_CHARACTERS => {
                self.filter.push(character);
            }
            KeyCode::Backspace => _ = self.filter.pop(),
            KeyCode::Esc => (self.filter, self.mode) = (String::new(), Mode::Browse),
            KeyCode::Enter => self.mode = Mode::Browse,
            _ => return,
        }
        for subject in Subject::ALL {
            self.views[subject as usize].scrolled = 0;
            self.arrange(subject);
        }
    }
}
