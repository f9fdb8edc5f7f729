//! Lines that are lent say the same as those that are given, and hardly any takes memory.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::{Runner, scenario};
use rebound_view::{RunState, Story, StoryFilter, StoryLine};

#[test]
fn a_line_is_written_over_the_one_before() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/clean-failover.json");
    let plan = Arc::new(scenario::load(&file).unwrap());
    let mut records = Vec::new();
    Runner::new(plan.clone(), plan.behaviour).run(0, &mut records);
    let (mut run, mut story) = (RunState::new(&plan, plan.behaviour), Story::default());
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
