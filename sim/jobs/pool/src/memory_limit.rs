//! The memory limit on concurrent simulations. It never affects a run's result.

use rebound_sim::scenario::Plan;

/// The memory for all worlds together, in bytes as [`Plan::memory_at_work`] estimates them.
const MEMORY_LIMIT: u64 = 700_000_000;

/// Returns the number of worlds of `plan` that fit in memory, but at least one.
pub fn max_worlds(plan: &Plan) -> usize {
    let worlds = MEMORY_LIMIT / plan.peak_memory().max(1);
    usize::try_from(worlds).unwrap_or(usize::MAX).max(1)
}

/// Limits `threads` so that each can hold a world of the largest of `plans`.
pub fn max_threads<'a>(threads: usize, plans: impl Iterator<Item = &'a Plan>) -> usize {
    threads.min(plans.map(max_worlds).min().unwrap_or(1))
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::parse;

    use super::*;

    fn worlds_for(clients: u32) -> usize {
        let text = format!(
            r#"{{"name": "many", "nodes": [{{"name": "a"}}],
                "clients": [{{"name": "app", "count": {clients}}}]}}"#
        );
        max_worlds(&parse(&text, "many.json").expect("a scenario"))
    }

    #[test]
    fn many_small_worlds_fit_and_at_least_one_large_one() {
        assert!(worlds_for(10) > 1_000);
        assert!((10..100).contains(&worlds_for(10_000)));
        assert_eq!(worlds_for(100_000), 1);
    }
}
