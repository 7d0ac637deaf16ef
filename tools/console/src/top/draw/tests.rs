use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use serde_json::{Value, json};

use super::*;
use crate::top::snapshot::Totals;

/// A row with a name and a second value. The others are unknown.
fn row(subject: Subject, name: &str, second: Option<f64>) -> Row {
    let mut values = vec![json!(name), json!(second)];
    values.resize(subject.columns().len(), Value::Null);
    Row { values, bounds: Vec::new(), has_trouble: false }
}

fn snapshot(topics: &[(&str, Option<f64>)]) -> Snapshot {
    let mut sheets = Subject::ALL.map(|subject| Sheet::new(subject, Vec::new(), Vec::new()));
    let rows = topics.iter().map(|(name, rate)| row(Subject::Topics, name, *rate)).collect();
    sheets[Subject::Topics as usize] = Sheet::new(Subject::Topics, rows, Vec::new());
    Snapshot { time_ms: 0, totals: Totals::default(), problems: Some(Vec::new()), sheets }
}

struct Screen {
    state: State,
    size: (u16, u16),
    now_ms: i64,
    has_color: bool,
}

impl Screen {
    fn new(snapshot: Snapshot) -> Screen {
        let mut state = State::new("broker:9092".to_owned(), 2_000);
        state.update(snapshot);
        Screen { state, size: (80, 24), now_ms: 0, has_color: true }
    }

    fn draw(&self) -> (Buffer, usize) {
        let (mut terminal, mut page) = (Terminal::new(TestBackend::new(self.size.0, self.size.1)).unwrap(), 0);
        terminal.draw(|frame| page = draw(frame, &self.state, self.now_ms, self.has_color)).unwrap();
        (terminal.backend().buffer().clone(), page)
    }

    fn press(&mut self, key: KeyCode) -> &mut Screen {
        let (_, page) = self.draw();
        self.state.press(key.into(), page);
        self
    }

    fn keys(&mut self, keys: &str) -> &mut Screen {
        keys.chars().fold(self, |screen, key| screen.press(KeyCode::Char(key)))
    }

    fn text(&self) -> String {
        let (buffer, _) = self.draw();
        let lines = buffer.content.chunks(usize::from(self.size.0).max(1));
        lines.map(|cells| cells.iter().map(|cell| cell.symbol()).collect::<String>() + "\n").collect()
    }

    /// The first word of each row of the current tab.
    fn names(&self) -> Vec<String> {
        let text = self.text();
        let rows = text.lines().take(usize::from(self.size.1) - 1).skip(usize::from(HEADER_LINES) + 1);
        rows.filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
    }
}

const FOUR: [(&str, Option<f64>); 4] = [("away", None), ("idle", Some(0.0)), ("Busy", Some(1e4)), ("calm", Some(2.5))];

#[test]
fn topics_are_sorted_by_rate_and_unknown_is_last_and_not_zero() {
    let mut screen = Screen::new(snapshot(&FOUR));
    assert_eq!(screen.keys("3").names(), ["Busy", "calm", "idle", "away"]);
    let text = screen.text();
    let rates: Vec<&str> = text.lines().skip(4).take(5).filter_map(|line| line.split_whitespace().nth(1)).collect();
    assert_eq!(rates, ["MSG/S▼", "10,000", "2.5", "0", "-"]);
    assert_eq!(screen.keys("r").names(), ["idle", "calm", "Busy", "away"]);
    assert_eq!(screen.press(KeyCode::Left).names(), ["Busy", "away", "calm", "idle"]);
}

#[test]
fn the_filter_ignores_case_and_takes_keys_as_text() {
    let mut screen = Screen::new(snapshot(&FOUR));
    assert_eq!(screen.keys("3/bU").names(), ["Busy"]);
    assert!(screen.keys("q").text().contains("No topics match the filter."));
    assert_eq!(screen.press(KeyCode::Backspace).press(KeyCode::Enter).names(), ["Busy"]);
    assert_eq!(screen.press(KeyCode::Esc).names().len(), 4);
    screen.keys("/").state.press(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL), 1);
    assert_eq!(screen.state.mode, Mode::Quit);
}

#[test]
fn ten_thousand_topics_scroll_and_the_screen_follows_when_they_are_deleted() {
    let names: Vec<String> = (0..10_000).map(|index| format!("t{index:04}")).collect();
    let topics: Vec<_> = names.iter().map(|name| (name.as_str(), Some(0.0))).collect();
    let mut screen = Screen::new(snapshot(&topics));
    assert!(screen.text().contains("No clients."), "the overview keeps every subject");
    assert_eq!(screen.keys("3").press(KeyCode::PageDown).keys("j").names()[0], "t0019");
    assert!(screen.keys("Gj").text().contains("9983-10000 of 10000"));
    assert_eq!(screen.keys("k").names().last().unwrap(), "t9998");
    screen.state.update(snapshot(&FOUR));
    assert_eq!(screen.names().len(), 4);
    screen.state.update(snapshot(&[]));
    assert!(screen.text().contains("No topics."));
}

#[test]
fn a_pause_keeps_the_screen_and_an_overdue_snapshot_shows_its_age() {
    let mut screen = Screen::new(snapshot(&FOUR));
    screen.keys("3p").state.update(snapshot(&[]));
    assert!(screen.text().contains("PAUSED") && screen.names().len() == 4);
    screen.keys("p").now_ms = 30_000;
    assert!(screen.text().contains("30s old") && !screen.text().contains("Healthy"));
}

#[test]
fn a_list_that_is_denied_shows_the_reason_and_is_not_empty() {
    let mut snapshot = snapshot(&[]);
    snapshot.sheets[Subject::Groups as usize] = Sheet::unknown(Subject::Groups, vec!["not authorized".to_owned()]);
    assert_eq!((&snapshot.to_json()["groups"], &snapshot.to_json()["topics"]), (&Value::Null, &json!([])));
    let text = Screen::new(snapshot).text();
    assert!(text.contains("not authorized") && text.contains("topics 0  groups -") && !text.contains("No groups"));
}

#[test]
fn every_screen_fits_every_size_and_shows_no_control_character() {
    let odd = format!("\u{1b}[2J\n\u{9b}\u{202e}日本{}", "é".repeat(300));
    let mut snapshot = snapshot(&[(odd.as_str(), Some(1e18))]);
    snapshot.problems = Some(vec![odd.clone()]);
    snapshot.sheets[Subject::Topics as usize].notes = vec![odd.clone(); 3];
    let mut screen = Screen::new(snapshot);
    assert!(screen.keys("3").names()[0].starts_with(r"\u{1b}[2J\n"));
    for size in [(0, 0), (1, 1), (23, 40), (24, 8), (40, 10), (200, 7), (200, 30)] {
        screen.size = size;
        for key in ["1", "2", "3", "4", "5", "?", "x"] {
            let text = screen.keys(key).text().replace('\n', "");
            assert!(!text.contains(jackdaw_security::text::needs_escape), "{size:?} {key}");
        }
    }
}

#[test]
fn a_narrow_screen_keeps_the_sorted_column() {
    let mut screen = Screen::new(snapshot(&FOUR));
    screen.size = (30, 10);
    assert!(!screen.keys("3").text().contains("OFFLINE"));
    assert!(screen.keys("<<").text().contains("OFFLINE▼"));
}

#[test]
fn no_color_leaves_the_default_colors() {
    let mut screen = Screen::new(snapshot(&FOUR));
    let is_colored = |screen: &Screen| screen.draw().0.content.iter().any(|cell| cell.fg != Color::Reset);
    assert!(is_colored(&screen));
    screen.has_color = false;
    assert!(!is_colored(&screen));
}
