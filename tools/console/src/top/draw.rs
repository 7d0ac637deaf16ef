//! Draws the state. Pure. Every text that comes from the cluster or the user passes through [`fit`], which escapes it.

use jackdaw_client::human;
use jackdaw_terminal::output::visible;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::{Paragraph, Wrap};

use super::sheet::{Column, Row, Sheet, Subject};
use super::snapshot::Snapshot;
use super::state::{Mode, State};

const MIN_SIZE: (u16, u16) = (24, 8);
/// The lines above a tab's content: cluster, totals, health, tabs.
const HEADER_LINES: u16 = 4;
const MAX_NOTES: usize = 2;
const GAP: usize = 2;
/// A text column gets at most this width before the other columns have theirs.
const SHORT_TEXT: usize = 18;
/// A snapshot that is overdue by this much is marked as old.
const OVERDUE_MS: i64 = 5_000;

const BOLD: Style = Style::new().add_modifier(Modifier::BOLD);
const MUTED: Style = Style::new().add_modifier(Modifier::DIM);
const HEADING: Style = Style::new().add_modifier(Modifier::REVERSED);
const ACCENT: Style = BOLD.fg(Color::Cyan);
const GOOD: Style = Style::new().fg(Color::Green);
const WARNING: Style = Style::new().fg(Color::Yellow);
const BAD: Style = BOLD.fg(Color::Red);

const KEYS: [(&str, &str); 9] = [
    ("1-5 Tab", "select a tab"),
    ("← → s", "sort by another column"),
    ("r", "reverse the order"),
    ("↑ ↓ j k", "scroll; also PgUp, PgDn, Home, End"),
    ("/", "filter; Enter keeps it, Esc clears it"),
    ("p Space", "pause or resume"),
    ("? h", "show this help"),
    ("q Ctrl-C", "quit"),
    ("-", "in a table: unknown, which is not zero"),
];

/// Draws the screen, and returns the number of rows that fit in the current tab.
pub(super) fn draw(frame: &mut Frame<'_>, state: &State, now_ms: i64, has_color: bool) -> usize {
    let area = frame.area();
    if area.width < MIN_SIZE.0 || area.height < MIN_SIZE.1 {
        frame.render_widget(Paragraph::new("The terminal is too small. q quits.").wrap(Wrap { trim: true }), area);
        return 1;
    }
    let parts = [Constraint::Length(HEADER_LINES), Constraint::Fill(1), Constraint::Length(1)];
    let [above, middle, below] = Layout::vertical(parts).areas(area);
    let width = usize::from(area.width);
    frame.render_widget(Text::from(header(state, now_ms, width)), above);
    let mut page = 1;
    match (&state.snapshot, state.subject()) {
        _ if state.mode == Mode::Help => frame.render_widget(help(state), middle),
        (None, _) => frame.render_widget(Line::styled("Waiting for the cluster…", MUTED), middle),
        (Some(snapshot), None) => frame.render_widget(Text::from(overview(state, snapshot, middle)), middle),
        (Some(snapshot), Some(subject)) => {
            let sheet = snapshot.sheet(subject);
            let notes = notes(sheet, width, MAX_NOTES.min(usize::from(middle.height) / 4));
            page = usize::from(middle.height) - 1 - notes.len();
            let first = state.view(subject).scrolled.min(state.rows(subject).len().saturating_sub(page));
            let mut lines = table(state, sheet, first..first + page, width);
            lines.resize(page + 1, Line::default());
            lines.extend(notes);
            frame.render_widget(Text::from(lines), middle);
        }
    }
    frame.render_widget(footer(state, page, width), below);
    if !has_color {
        frame.buffer_mut().set_style(area, Style::new().fg(Color::Reset));
    }
    page
}

/// Escapes text, and shortens it to `width` cells of the terminal.
fn fit(text: &str, width: usize) -> String {
    // The limit bounds the work for a name of combining characters.
    let mut text = visible(&text.chars().take(2 * width + 1).collect::<String>());
    if cells(&text) <= width {
        return text;
    }
    while cells(&text) >= width && text.pop().is_some() {}
    if width > 0 { text + "…" } else { text }
}

fn cells(text: &str) -> usize {
    Span::raw(text).width()
}

/// A line with `right` at its right edge, if both fit.
fn spread(mut left: Vec<Span<'static>>, right: Span<'static>, width: usize) -> Line<'static> {
    let used = left.iter().map(Span::width).sum::<usize>() + right.width();
    if used < width {
        left.extend([Span::raw(" ".repeat(width - used)), right]);
    }
    Line::from(left)
}

fn header(state: &State, now_ms: i64, width: usize) -> Vec<Line<'static>> {
    let age_ms = state.snapshot.as_ref().map_or(0, |snapshot| now_ms - snapshot.time_ms);
    let is_old = age_ms > state.interval_ms.saturating_add(OVERDUE_MS);
    let refresh = if state.is_paused {
        Span::styled("PAUSED", WARNING.patch(HEADING))
    } else if is_old {
        Span::styled(format!("{} old", human::duration(age_ms / 1000 * 1000)), WARNING)
    } else {
        Span::styled(format!("every {}", human::duration(state.interval_ms)), MUTED)
    };
    let name = Span::styled("jackdaw top  ", BOLD);
    let cluster = Span::raw(fit(&state.cluster, width.saturating_sub(name.width() + refresh.width() + 1)));
    let (totals, health) = state.snapshot.as_ref().map_or_else(Default::default, |snapshot| {
        let (health, style) = match snapshot.is_healthy() {
            true if is_old && !state.is_paused => {
                ("Health unknown: the cluster is slow to respond".to_owned(), WARNING)
            }
            is_healthy => (snapshot.health_text(), if is_healthy { GOOD } else { BAD }),
        };
        (Line::raw(fit(&snapshot.totals_text(), width)), Line::styled(fit(&health, width), style))
    });
    vec![spread(vec![name, cluster], refresh, width), totals, health, tabs(state, width)]
}

/// The tabs; on a narrow screen only the current one has its name.
fn tabs(state: &State, width: usize) -> Line<'static> {
    let line = |has_all_names: bool| {
        let names = std::iter::once("Overview").chain(Subject::ALL.map(Subject::title));
        let tab = |(index, name): (usize, &str)| match index == state.tab {
            true => Span::styled(format!("[{} {name}]", index + 1), ACCENT),
            false if has_all_names => Span::raw(format!(" {} {name} ", index + 1)),
            false => Span::raw(format!(" {} ", index + 1)),
        };
        Line::from_iter(names.enumerate().map(tab))
    };
    line(line(true).width() <= width)
}

fn footer(state: &State, page: usize, width: usize) -> Line<'static> {
    let count = state.subject().map_or(0, |subject| state.rows(subject).len());
    let position = match state.subject() {
        Some(subject) if count > 0 && state.mode != Mode::Help => {
            let first = state.view(subject).scrolled.min(count.saturating_sub(page));
            format!("{}-{} of {count}", first + 1, count.min(first + page))
        }
        _ => String::new(),
    };
    let (text, style) = match state.mode {
        Mode::Help => ("Press any key to return".to_owned(), MUTED),
        Mode::Filter => (format!("Filter: {}▏", state.filter), ACCENT),
        _ if !state.filter.is_empty() => (format!("Filter: {}  (Esc clears it)", state.filter), ACCENT),
        _ if state.subject().is_none() => ("q quit  ? help  Tab next tab  / filter  p pause".to_owned(), MUTED),
        _ => ("q quit  ? help  Tab next tab  / filter  p pause  ←→ sort  ↑↓ scroll".to_owned(), MUTED),
    };
    let text = fit(&text, width.saturating_sub(position.len() + 1));
    spread(vec![Span::styled(text, style)], Span::raw(position), width)
}

/// The keys, and the full text of the problems and notes that other screens shorten.
fn help(state: &State) -> Paragraph<'static> {
    let key = |(keys, action): (&str, &'static str)| {
        Line::from(vec![Span::styled(format!("{keys:<10}"), ACCENT), Span::raw(action)])
    };
    let mut lines = Vec::from(KEYS.map(key));
    lines.push(Line::default());
    if let Some(snapshot) = &state.snapshot {
        lines.extend(snapshot.problems.iter().flatten().map(|problem| Line::styled(fit(problem, 500), BAD)));
        lines.extend(snapshot.notes().into_iter().map(|note| Line::styled(fit(note, 500), WARNING)));
    }
    Paragraph::new(lines).wrap(Wrap { trim: false })
}

fn notes(sheet: &Sheet, width: usize, limit: usize) -> Vec<Line<'static>> {
    let hidden = sheet.notes.len().saturating_sub(limit);
    let line = |(index, note): (usize, &String)| {
        let more = if hidden > 0 && index + 1 == limit { format!(" (?: {hidden} more)") } else { String::new() };
        Line::styled(fit(note, width.saturating_sub(more.len())) + &more, WARNING)
    };
    sheet.notes.iter().take(limit).enumerate().map(line).collect()
}

/// The first rows of every subject. Lines that one subject does not need go to the others.
fn overview(state: &State, snapshot: &Snapshot, area: Rect) -> Vec<Line<'static>> {
    let (subjects, height) = (Subject::ALL.len(), usize::from(area.height));
    let gap = usize::from(height >= 5 * subjects);
    let mut shares = Subject::ALL.map(|_| 1);
    let mut free = height.saturating_sub(subjects * (2 + gap));
    for _ in 0..height {
        for (subject, share) in Subject::ALL.into_iter().zip(&mut shares) {
            if free > 0 && *share < state.rows(subject).len() {
                (*share, free) = (*share + 1, free - 1);
            }
        }
    }
    let mut lines = Vec::new();
    for (subject, share) in Subject::ALL.into_iter().zip(shares) {
        lines.extend(std::iter::repeat_n(Line::default(), gap));
        lines.extend(table(state, snapshot.sheet(subject), 0..share, area.width.into()));
    }
    lines
}

/// The heading and some rows of a sheet, or the reason why it has none.
fn table(state: &State, sheet: &Sheet, range: std::ops::Range<usize>, width: usize) -> Vec<Line<'static>> {
    let (subject, order) = (sheet.subject, state.view(sheet.subject).order);
    let (columns, widths) = (subject.columns(), widths(sheet, order.column, width));
    let line = |text: &dyn Fn(usize, &Column) -> String| {
        let cell = |&(index, width): &(usize, usize)| {
            let text = fit(&text(index, &columns[index]), width);
            let padding = " ".repeat(width.saturating_sub(cells(&text)));
            if columns[index].is_left_aligned() { text + &padding } else { padding + &text }
        };
        widths.iter().map(cell).collect::<Vec<_>>().join(&" ".repeat(GAP))
    };
    let heading = line(&|index, column| match (index == order.column, order.is_descending) {
        (false, _) => column.title.to_owned(),
        (true, true) => format!("{}▼", column.title),
        (true, false) => format!("{}▲", column.title),
    });
    let row = |row: &Row| {
        let style = if row.has_trouble { BAD } else { Style::new() };
        Line::styled(line(&|index, column| row.text(index, column)), style)
    };
    let mut lines = vec![Line::styled(format!("{heading:<width$}"), HEADING)];
    lines.extend(state.rows(subject).skip(range.start).take(range.len()).map(row));
    if lines.len() == 1 {
        let name = subject.key();
        lines.push(match sheet.notes.first() {
            _ if !sheet.rows.is_empty() => Line::styled(format!("No {name} match the filter."), MUTED),
            Some(note) => Line::styled(fit(note, width), WARNING),
            None => Line::styled(format!("No {name}."), MUTED),
        });
    }
    lines
}

/// The index and width of each column that fits. The first column and the sorted one always stay, and the others are
/// dropped from the right. Text columns get the space that is left.
fn widths(sheet: &Sheet, sorted: usize, total: usize) -> Vec<(usize, usize)> {
    let short = |index: usize| (index, sheet.widths[index].min(SHORT_TEXT));
    let used = |widths: &[(usize, usize)]| widths.iter().map(|(_, width)| width + GAP).sum::<usize>() - GAP;
    let mut widths: Vec<(usize, usize)> = (0..sheet.widths.len()).map(short).collect();
    while used(&widths) > total {
        match widths.iter().rposition(|(index, _)| ![0, sorted].contains(index)) {
            Some(position) => _ = widths.remove(position),
            None => {
                widths[0].1 = widths[0].1.saturating_sub(used(&widths) - total);
                break;
            }
        }
    }
    let mut free = total.saturating_sub(used(&widths));
    for (index, width) in &mut widths {
        let more = (sheet.widths[*index] - *width).min(free);
        (*width, free) = (*width + more, free - more);
    }
    widths
}

#[cfg(test)]
mod tests;
