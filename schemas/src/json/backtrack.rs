//! Matches the patterns that no automaton can: those with lookaround or backreferences.
//!
//! `fancy-regex` only parses them. Its matcher limits how often it backtracks, but not how far it scans in between, and does not
//! report its work. Here every step is paid from the [`Budget`].

use fancy_regex::{Assertion, Expr, LookAround};
use regex_syntax::hir::{Class, HirKind};

use crate::budget::Budget;
use crate::error::{Error, excerpt};

/// Limits the stack of one match to 24 MiB.
const MAX_FRAMES: usize = 1 << 20;
pub(super) const OUT_OF_MEMORY: &str = "the schema's patterns need too much memory";
const UNSUPPORTED: &str = "it has a construct that ECMA-262 lacks";

#[derive(Default)]
pub(super) struct Program {
    steps: Vec<Step>,
    /// Sorted, inclusive ranges.
    classes: Vec<Vec<(char, char)>>,
    /// The number of positions that a match remembers.
    slots: usize,
    /// For each capturing group, the slot of its start. The next slot has its end.
    groups: Vec<usize>,
}

/// Distances are relative to the following step, so a repetition can copy its steps.
#[derive(Clone, Copy)]
enum Step {
    Class(usize),
    Backreference(usize),
    /// Tests the texts before and after the position.
    Assert(fn(&str, &str) -> bool),
    /// Its body follows, and ends with `Accept`.
    Look {
        length: usize,
        direction: Direction,
        expected: bool,
    },
    /// Continues at the first distance, and at the second if that fails.
    Fork(isize, isize),
    Jump(isize),
    Save(usize),
    /// Fails at the position of that slot, which ends a loop that consumes nothing.
    Progress(usize),
    Accept,
}

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Forward,
    /// In a lookbehind.
    Backward,
}

impl Program {
    /// Takes its bytes from `memory`. An error is the reason why the pattern is not supported.
    pub(super) fn new(pattern: &str, memory: &mut Budget) -> Result<Program, String> {
        let tree = Expr::parse_tree(pattern).map_err(|error| excerpt(&error.to_string()))?;
        let mut program = Program::default();
        program.steps = [program.compile(&tree.expr, Direction::Forward, memory)?, vec![Step::Accept]].concat();
        if program.steps.iter().any(|it| matches!(it, Step::Backreference(group) if *group >= program.groups.len())) {
            return Err("a backreference names a missing group".to_owned());
        }
        Ok(program)
    }

    pub(super) fn is_match(&self, text: &str, budget: &mut Budget) -> Result<bool, Error> {
        budget.spend(self.slots as u64)?;
        let mut search = Search { program: self, text, budget, slots: vec![0; self.slots], stack: Vec::new() };
        for start in (0..=text.len()).filter(|it| text.is_char_boundary(*it)) {
            if search.run(0, start, Direction::Forward)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The parser limits the depth of `expr`.
    fn compile(&mut self, expr: &Expr, direction: Direction, memory: &mut Budget) -> Result<Vec<Step>, &'static str> {
        let mut parts = match expr {
            Expr::Empty => Vec::new(),
            Expr::Any { .. } | Expr::Literal { .. } | Expr::Delegate { .. } => vec![vec![self.class(expr, memory)?]],
            Expr::Assertion(it) => vec![vec![Step::Assert(assertion(it).ok_or(UNSUPPORTED)?)]],
            Expr::Backref { group: group @ 1.., casei: false } => vec![vec![Step::Backreference(group - 1)]],
            Expr::Concat(items) => {
                items.iter().map(|it| self.compile(it, direction, memory)).collect::<Result<_, _>>()?
            }
            Expr::Alt(items) => {
                vec![alternatives(
                    items.iter().map(|it| self.compile(it, direction, memory)).collect::<Result<_, _>>()?,
                )]
            }
            Expr::Group(inner) => {
                let slot = self.add_slots(2);
                self.groups.push(slot);
                vec![vec![Step::Save(slot)], self.compile(inner, direction, memory)?, vec![Step::Save(slot + 1)]]
            }
            Expr::LookAround(inner, kind) => {
                let is_ahead = matches!(kind, LookAround::LookAhead | LookAround::LookAheadNeg);
                let direction = if is_ahead { Direction::Forward } else { Direction::Backward };
                let expected = matches!(kind, LookAround::LookAhead | LookAround::LookBehind);
                let body = self.compile(inner, direction, memory)?;
                vec![
                    [vec![Step::Look { length: body.len() + 1, direction, expected }], body, vec![Step::Accept]]
                        .concat(),
                ]
            }
            Expr::Repeat { child, lo, hi, greedy } if lo <= hi => {
                let body = self.compile(child, direction, memory)?;
                let max = Some(*hi).filter(|it| *it != usize::MAX);
                reserve(max.unwrap_or(*lo).saturating_mul(body.len() + 1), memory)?;
                vec![[body.repeat(*lo), self.optional_copies(body, max.map(|it| it - lo), *greedy)].concat()]
            }
            _ => return Err(UNSUPPORTED),
        };
        if direction == Direction::Backward {
            parts.reverse();
        }
        reserve(parts.iter().map(Vec::len).sum(), memory)?;
        Ok(parts.concat())
    }

    /// Returns the first one.
    fn add_slots(&mut self, count: usize) -> usize {
        self.slots += count;
        self.slots - count
    }

    fn class(&mut self, expr: &Expr, memory: &mut Budget) -> Result<Step, &'static str> {
        let mut text = String::new();
        expr.to_str(&mut text, 0);
        let ranges: Vec<_> = match regex_syntax::parse(&text).map_err(|_| "its syntax is invalid")?.kind() {
            HirKind::Class(Class::Unicode(class)) => class.iter().map(|it| (it.start(), it.end())).collect(),
            HirKind::Class(class) if class.is_empty() => Vec::new(),
            HirKind::Literal(literal) => {
                let character: char = String::from_utf8_lossy(&literal.0).parse().map_err(|_| UNSUPPORTED)?;
                vec![(character, character)]
            }
            _ => return Err(UNSUPPORTED),
        };
        reserve(ranges.len(), memory)?;
        self.classes.push(ranges);
        Ok(Step::Class(self.classes.len() - 1))
    }

    fn optional_copies(&mut self, mut body: Vec<Step>, max: Option<usize>, is_greedy: bool) -> Vec<Step> {
        let fork =
            |skipped: usize| if is_greedy { Step::Fork(0, skipped as isize) } else { Step::Fork(skipped as isize, 0) };
        if let Some(max) = max {
            let copy =
                |remaining: usize| [fork(remaining * (body.len() + 1) - 1)].into_iter().chain(body.iter().copied());
            return (1..=max).rev().flat_map(copy).collect();
        }
        if !matches!(body[..], [Step::Class(_)]) {
            let slot = self.add_slots(1);
            body = [vec![Step::Save(slot)], body, vec![Step::Progress(slot)]].concat();
        }
        let length = body.len();
        [vec![fork(length + 1)], body, vec![Step::Jump(-(length as isize) - 2)]].concat()
    }
}

fn reserve(steps: usize, memory: &mut Budget) -> Result<(), &'static str> {
    memory.spend(steps.saturating_mul(size_of::<Step>()) as u64).map_err(|_| OUT_OF_MEMORY)
}

fn alternatives(mut branches: Vec<Vec<Step>>) -> Vec<Step> {
    let (mut steps, last) = (Vec::new(), branches.pop().unwrap_or_default());
    let end = branches.iter().map(|it| it.len() + 2).sum::<usize>() + last.len();
    for branch in branches {
        steps.push(Step::Fork(0, branch.len() as isize + 1));
        steps.extend(branch);
        steps.push(Step::Jump((end - steps.len() - 1) as isize));
    }
    [steps, last].concat()
}

fn assertion(kind: &Assertion) -> Option<fn(&str, &str) -> bool> {
    fn is_word(character: char) -> bool {
        character.is_ascii_alphanumeric() || character == '_'
    }
    let test: fn(&str, &str) -> bool = match kind {
        Assertion::StartText => |before, _| before.is_empty(),
        Assertion::EndText => |_, after| after.is_empty(),
        Assertion::StartLine { .. } => |before, _| before.is_empty() || before.ends_with('\n'),
        Assertion::EndLine { .. } => |_, after| after.is_empty() || after.starts_with('\n'),
        Assertion::WordBoundary => |before, after| before.ends_with(is_word) != after.starts_with(is_word),
        Assertion::NotWordBoundary => |before, after| before.ends_with(is_word) == after.starts_with(is_word),
        _ => return None,
    };
    Some(test)
}

enum Frame {
    Retry { step: usize, position: usize },
    Restore { slot: usize, position: usize },
}

struct Search<'a> {
    program: &'a Program,
    text: &'a str,
    budget: &'a mut Budget,
    slots: Vec<usize>,
    stack: Vec<Frame>,
}

impl Search<'_> {
    /// Whether the steps from `next` on reach an `Accept`. It recurses only for lookaround.
    fn run(&mut self, mut next: usize, mut at: usize, direction: Direction) -> Result<bool, Error> {
        let (base, is_forward) = (self.stack.len(), direction == Direction::Forward);
        while self.stack.len() < MAX_FRAMES {
            self.budget.spend(1)?;
            let (step, (before, after)) = (self.program.steps[next], self.text.split_at(at));
            next += 1;
            let consumed = match step {
                Step::Class(index) => {
                    let ranges = &self.program.classes[index];
                    let contains = |it: &char| {
                        ranges.get(ranges.partition_point(|range| range.1 < *it)).is_some_and(|range| range.0 <= *it)
                    };
                    let character = if is_forward { after.chars().next() } else { before.chars().next_back() };
                    character.filter(contains).map(char::len_utf8)
                }
                Step::Backreference(group) => {
                    let slot = self.program.groups[group];
                    let captured = self.text.get(self.slots[slot]..self.slots[slot + 1]).unwrap_or_default();
                    self.budget.spend(captured.len() as u64 / 32)?;
                    let repeats = if is_forward { after.starts_with(captured) } else { before.ends_with(captured) };
                    repeats.then_some(captured.len())
                }
                Step::Assert(holds) => holds(before, after).then_some(0),
                Step::Look { length, direction, expected } => {
                    let found = self.run(next, at, direction)?;
                    next += length;
                    (found == expected).then_some(0)
                }
                Step::Fork(first, second) => {
                    self.stack.push(Frame::Retry { step: next.wrapping_add_signed(second), position: at });
                    next = next.wrapping_add_signed(first);
                    continue;
                }
                Step::Jump(distance) => {
                    next = next.wrapping_add_signed(distance);
                    continue;
                }
                Step::Save(slot) => {
                    self.stack.push(Frame::Restore { slot, position: std::mem::replace(&mut self.slots[slot], at) });
                    continue;
                }
                Step::Progress(slot) => (self.slots[slot] != at).then_some(0),
                Step::Accept => {
                    // A lookaround is never retried, but a later failure must still undo its captures.
                    self.budget.spend((self.stack.len() - base) as u64 / 4)?;
                    self.stack.extract_if(base.., |it| matches!(it, Frame::Retry { .. })).for_each(drop);
                    return Ok(true);
                }
            };
            let advanced = consumed.map(|bytes| (next, if is_forward { at + bytes } else { at - bytes }));
            let Some(state) = advanced.or_else(|| self.backtrack(base)) else { return Ok(false) };
            (next, at) = state;
        }
        Err(Error::TooExpensive)
    }

    /// The step and the position of the latest alternative above `base`.
    fn backtrack(&mut self, base: usize) -> Option<(usize, usize)> {
        while self.stack.len() > base {
            match self.stack.pop()? {
                Frame::Retry { step, position } => return Some((step, position)),
                Frame::Restore { slot, position } => self.slots[slot] = position,
            }
        }
        None
    }
}
