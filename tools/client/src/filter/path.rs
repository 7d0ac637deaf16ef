//! Evaluates the part of JSONPath (RFC 9535) that a field can have.

use super::document::{Content, Node};

/// One step of a path.
#[derive(Debug, Clone)]
pub(super) struct Step {
    /// Whether it also applies to all values below the current ones, as after `..`.
    pub(super) descends: bool,
    pub(super) selector: Selector,
}

/// A negative position counts from the end.
#[derive(Debug, Clone)]
pub(super) enum Selector {
    Name(String),
    All,
    Index(i64),
    Slice { start: Option<i64>, end: Option<i64>, step: i64 },
}

/// The values at a path. It may name the branch of an Avro union where the JSON does, but need not.
pub(super) fn select<'n, 'a>(root: &'n Node<'a>, path: &[Step]) -> Vec<&'n Node<'a>> {
    let (mut current, mut next) = (vec![root], Vec::new());
    for Step { descends, selector } in path {
        for node in current.drain(..) {
            if *descends {
                selector.descend(node, &mut next);
                continue;
            }
            let count = next.len();
            if matches!(selector, Selector::Name(_)) {
                selector.apply(node, &mut next);
            }
            if next.len() == count {
                selector.apply(node.unwrapped(), &mut next);
            }
        }
        std::mem::swap(&mut current, &mut next);
    }
    current.iter_mut().for_each(|node| *node = node.unwrapped());
    current
}

impl Selector {
    fn descend<'n, 'a>(&self, node: &'n Node<'a>, out: &mut Vec<&'n Node<'a>>) {
        self.apply(node, out);
        node.children().for_each(|child| self.descend(child, out));
    }

    fn apply<'n, 'a>(&self, node: &'n Node<'a>, out: &mut Vec<&'n Node<'a>>) {
        match (self, &node.content) {
            (Selector::All, _) => out.extend(node.children()),
            (Selector::Name(wanted), Content::Object(members)) => {
                out.extend(members.iter().rfind(|(name, _)| name == wanted).map(|(_, value)| value));
            }
            (&Selector::Index(index), Content::Array(items)) => {
                out.extend(usize::try_from(from_start(index, items)).ok().and_then(|index| items.get(index)));
            }
            (&Selector::Slice { start, end, step }, Content::Array(items)) if step != 0 => {
                // A backward slice includes its upper bound and excludes its lower one.
                let bound = |position: i64| {
                    from_start(position, items).saturating_add(i64::from(step < 0)).clamp(0, items.len() as i64)
                        as usize
                };
                let (lower, upper) = if step > 0 { (start, end) } else { (end, start) };
                let range = items.get(lower.map_or(0, bound)..upper.map_or(items.len(), bound)).unwrap_or_default();
                let stride = usize::try_from(step.unsigned_abs()).unwrap_or(usize::MAX);
                match step > 0 {
                    true => out.extend(range.iter().step_by(stride)),
                    false => out.extend(range.iter().rev().step_by(stride)),
                }
            }
            _ => {}
        }
    }
}

fn from_start(position: i64, items: &[Node<'_>]) -> i64 {
    if position < 0 { position + items.len() as i64 } else { position }
}
