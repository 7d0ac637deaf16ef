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
    let mut length = (steps.len() / 4).max(1);
    loop {
        let before = steps.clone();
        // From the end, because later steps depend on earlier ones.
        let mut end = steps.len();
        while end > 0 {
            let start = end.saturating_sub(length);
            let candidate = [&steps[..start], &steps[end..]].concat();
            if !candidate.is_empty() && fails(&candidate)? {
                *steps = candidate;
            }
            end = start;
        }
        if length > 1 {
            length /= 2;
            continue;
        }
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

#[cfg(test)]
mod tests;
