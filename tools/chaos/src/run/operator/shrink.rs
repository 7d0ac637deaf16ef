//! Shortens a failing sequence by delta debugging.

use super::step::Step;

/// Removes steps and modifiers while the sequence still fails. `fails` returns `None` to end the search.
///
/// Also returns whether the result is minimal: it does not fail without any one of its steps or modifiers.
pub(super) fn shrink(mut steps: Vec<Step>, mut fails: impl FnMut(&[Step]) -> Option<bool>) -> (Vec<Step>, bool) {
    let is_minimal = search(&mut steps, &mut fails).is_some();
    (steps, is_minimal)
}

fn search(steps: &mut Vec<Step>, fails: &mut impl FnMut(&[Step]) -> Option<bool>) -> Option<()> {
    loop {
        remove_steps(steps, fails)?;
        let before = steps.clone();
        for (index, step) in steps.clone().into_iter().enumerate() {
            for modifier in step.modifiers {
                let mut candidate = steps.clone();
                candidate[index].modifiers.remove(&modifier);
                if fails(&candidate)? {
                    *steps = candidate;
                }
            }
        }
        if *steps == before {
            return Some(());
        }
    }
}

/// Removes steps until the sequence needs each one to fail, or until `fails` returns `None`.
pub fn remove_steps<T: Clone>(steps: &mut Vec<T>, fails: &mut impl FnMut(&[T]) -> Option<bool>) -> Option<()> {
    let mut length = (steps.len() / 4).max(1);
    loop {
        // From the end, because later steps depend on earlier ones.
        let (before, mut end) = (steps.len(), steps.len());
        while end > 0 {
            let start = end.saturating_sub(length);
            let candidate = [&steps[..start], &steps[end..]].concat();
            if !candidate.is_empty() && fails(&candidate)? {
                *steps = candidate;
            }
            end = start;
        }
        if length == 1 && steps.len() == before {
            return Some(());
        }
        length = (length / 2).max(1);
    }
}

#[cfg(test)]
mod tests;
