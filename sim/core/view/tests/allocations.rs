//! `Story::render_each` yields the same lines as `Story::render`, with almost no allocations.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::{ScenarioRunner, scenario};
use rebound_view::{RunState, Story, StoryFilter, StoryLine};

#[test]
fn render_each_reuses_its_buffer() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios/clean-failover.json");
    let plan = Arc::new(scenario::load(&file).unwrap());
    let mut records = Vec::new();
    ScenarioRunner::new(plan.clone(), plan.version).run(0, &mut records);
    let (mut run, mut story) = (RunState::new(&plan, plan.version), Story::default());
    let (all, mut allocations) = (StoryFilter::all(), 0);
    for record in &records {
        run.observe(record);
        let mut given = story.render(&run, record, &all);
        let same = |lent: &StoryLine| assert_eq!(Some(lent), given.pop().as_ref());
        let lend = || story.render_each(&run, record, &all, same);
        allocations += allocation_counter::measure(lend).count_total;
        assert_eq!(given, []);
    }
    assert!(allocations < records.len() as u64 / 50, "{allocations}");
}
