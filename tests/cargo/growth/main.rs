//! No background task or administrative action grows faster than the state that it concerns.
//!
//! Each row of `table` is a step in the life of a cluster. The steps run at one size and at ten times that size, and their counted
//! work is compared. A loop that allocates nothing, compares no strings and does no IO is not counted. `--nocapture` prints all counts.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test reads files and has deadlines")]

mod heap;
mod nodes;
mod table;
mod work;

use std::array;

use nodes::Nodes;
use work::{COUNTERS, Work};

/// How the work of a step may depend on the size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Growth {
    /// The step runs three times, and the least counts, because a periodic task may coincide with it.
    Flat,
    Linear,
    /// A known cost, whose row gives the reason.
    Quadratic,
}

type Step = (&'static str, Growth, fn(&mut Nodes));

fn measure(size: i32, steps: &[Step]) -> Vec<Work> {
    let mut nodes = Nodes::start(size);
    let measure_step = |(_, growth, run): &Step| {
        let mut least = [u64::MAX; COUNTERS.len()];
        for _ in 0..if *growth == Growth::Flat { 3 } else { 1 } {
            let before = nodes.work();
            run(&mut nodes);
            let after = nodes.work();
            least = array::from_fn(|at| least[at].min(after[at] - before[at]));
        }
        least
    };
    steps.iter().map(measure_step).collect()
}

fn compare(size: i32, steps: &[Step]) {
    let (small, large) = (measure(size, steps), measure(10 * size, steps));
    let mut findings = Vec::new();
    for ((name, growth, _), (small, large)) in steps.iter().zip(small.iter().zip(large)) {
        println!("{name}: {small:?} at {size}, then {large:?}");
        // A step that runs once may include a checkpoint, or the background work of an earlier step.
        let (factor, noise_factor) = match growth {
            Growth::Flat => (3, 1),
            Growth::Linear => (20, 10),
            Growth::Quadratic => (100, 10),
        };
        for (at, (counter, noise)) in COUNTERS.into_iter().enumerate() {
            if large[at] > factor * small[at] + noise_factor * noise {
                findings.push(format!("{name} is not {growth:?}: {} {counter}, then {}", small[at], large[at]));
            }
        }
    }
    assert!(findings.is_empty(), "from size {size} to ten times that:\n{}", findings.join("\n"));
}
