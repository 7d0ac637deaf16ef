//! Selects the seeds of a test, and runs each so that it can be replayed alone.

/// The seed in `QUORUM_SEED`, or as many seeds as `QUORUM_SEEDS` requests, or else `count` seeds.
pub fn seeds(count: u64) -> Vec<u64> {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    match number("QUORUM_SEED") {
        Some(seed) => vec![seed],
        None => jackdaw_test_seeds::seeds(number("QUORUM_SEEDS").unwrap_or(count)).collect(),
    }
}

/// Runs one seed in simulated time. It gets its own runtime, so that no task or timer of an earlier seed affects it.
pub fn simulate<T>(run: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap().block_on(run)
}
