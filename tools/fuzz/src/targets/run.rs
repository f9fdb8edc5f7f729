//! The `run` target: runs any valid scenario, formats its story as `rebound replay` does, and
//! replays it from its own schedule.

use std::sync::{Arc, OnceLock};

use rebound_engine::{ReplayFallback, Schedule};
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::{NoTrace, Record, Sink};
use rebound_view::{RunState, Story, StoryFilter};

use super::scenario::generated;
use super::{MB, Target};

pub(super) const TARGET: Target = Target {
    name: "run",
    body,
    is_valid: |text| small_plan(text).is_some(),
    files: &[("scenarios", "", ".json")],
    generate: || generated(200),
    cases: 250,
    memory: (3 * MEMORY, 200),
};

/// The event limit of a run. A bug in a long run also shows in a short one, soon after its faults.
const EVENTS: u64 = 20_000;

/// The memory limit of a run, in bytes.
const MEMORY: u64 = 50 * MB;

fn body(text: &str) {
    let Some(plan) = small_plan(text) else {
        return;
    };
    let mut runner = ScenarioRunner::new(Arc::clone(&plan), plan.version);
    runner.run(1, &mut StorySink::new(&plan, text.len().is_multiple_of(8)));
    let (report, decided) = runner.record(2, &mut NoTrace);
    let schedule: Schedule = decided.into_iter().collect();
    let same = runner.follow(2, &schedule, &mut NoTrace);
    assert_eq!(
        same.trace_hash, report.trace_hash,
        "its own schedule gives the same run"
    );
}

/// A sink that formats the story of a run.
struct StorySink {
    run: RunState,
    story: Story,
    filter: StoryFilter,
}

impl StorySink {
    /// Creates a sink for the full or the condensed story.
    fn new(plan: &Arc<Plan>, full: bool) -> StorySink {
        StorySink {
            run: RunState::new(plan, plan.version),
            story: Story::default(),
            filter: if full {
                StoryFilter::all()
            } else {
                StoryFilter::story(Vec::new())
            },
        }
    }
}

impl Sink for StorySink {
    fn record(&mut self, record: &Record) {
        self.run.observe(record);
        self.story.render(&self.run, record, &self.filter);
    }
}

/// Parses a scenario and caps its limits. Returns `None` if it is invalid or too large.
fn small_plan(text: &str) -> Option<Arc<Plan>> {
    let mut plan = parse(text, "input.json").ok()?;
    if plan.peak_memory() > MEMORY {
        return None;
    }
    let limits = &mut plan.limits;
    limits.max_events = limits.max_events.min(EVENTS);
    limits.max_memory = limits.max_memory.min(MEMORY);
    Some(Arc::new(plan))
}

/// Returns a standalone, a cluster and a Sentinel scenario, for following foreign schedules.
pub(super) fn foreign_plans() -> &'static [Arc<Plan>] {
    static PLANS: OnceLock<Vec<Arc<Plan>>> = OnceLock::new();
    PLANS.get_or_init(|| {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios");
        let plan = |name| {
            let text = std::fs::read_to_string(format!("{folder}/{name}.json"));
            small_plan(&text.expect("a scenario")).expect("a small one")
        };
        ["clean-failover", "cluster-failover", "sentinel-coordinated"]
            .map(plan)
            .to_vec()
    })
}

/// Runs a scenario from a schedule, once with each fallback for choices that it lacks.
pub(super) fn follow(schedule: &Schedule, plan: &Arc<Plan>) {
    let mut runner = ScenarioRunner::new(Arc::clone(plan), plan.version);
    for unnamed in [ReplayFallback::Calm, ReplayFallback::Seeded] {
        runner.follow_or(1, schedule, unnamed, &mut NoTrace);
    }
}
