//! Runs of whatever is a valid scenario, told as `rebound replay` does, and from their own schedules.

use std::sync::{Arc, OnceLock};

use rebound_engine::{Schedule, Unnamed};
use rebound_sim::Runner;
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::trace::{NoTrace, Record, Sink};
use rebound_view::{Filter, Run, Story};

use super::MB;
use super::scenario::generated;
use crate::Target;

pub(super) const TARGET: Target = Target {
    name: "run",
    body,
    is_right: |text| small(text).is_some(),
    files: &[("scenarios", "", ".json")],
    made: || generated(200),
    cases: 250,
    memory: (3 * MEMORY, 200),
};

/// Events of a run at most: what is wrong with a long run is wrong with a short one soon after its
/// faults.
const EVENTS: u64 = 20_000;

/// Bytes of a run at most.
const MEMORY: u64 = 50 * MB;

fn body(text: &str) {
    let Some(plan) = small(text) else {
        return;
    };
    let mut runner = Runner::new(Arc::clone(&plan), plan.behaviour);
    runner.run(1, &mut Told::new(&plan, text.len().is_multiple_of(8)));
    let (report, decided) = runner.record(2, &mut NoTrace);
    let schedule: Schedule = decided.into_iter().collect();
    let same = runner.follow(2, &schedule, &mut NoTrace);
    assert_eq!(
        same.trace_hash, report.trace_hash,
        "its own schedule gives the same run"
    );
}

/// A run as it is told.
struct Told {
    run: Run,
    story: Story,
    filter: Filter,
}

impl Told {
    /// In full or condensed.
    fn new(plan: &Arc<Plan>, full: bool) -> Told {
        Told {
            run: Run::new(plan, plan.behaviour),
            story: Story::default(),
            filter: if full {
                Filter::all()
            } else {
                Filter::story(Vec::new())
            },
        }
    }
}

impl Sink for Told {
    fn record(&mut self, record: &Record) {
        self.run.observe(record);
        self.story.tell(&self.run, record, &self.filter);
    }
}

/// The plan of a scenario, if it is one and a small one, with hard limits.
fn small(text: &str) -> Option<Arc<Plan>> {
    let mut plan = parse(text, "input.json").ok()?;
    if plan.memory_at_work() > MEMORY {
        return None;
    }
    let limits = &mut plan.limits;
    limits.max_events = limits.max_events.min(EVENTS);
    limits.max_memory = limits.max_memory.min(MEMORY);
    Some(Arc::new(plan))
}

/// Scenarios in which choices are followed that were not made there: of standalone servers, of a
/// cluster and with Sentinels.
pub(super) fn others() -> &'static [Arc<Plan>] {
    static OTHERS: OnceLock<Vec<Arc<Plan>>> = OnceLock::new();
    OTHERS.get_or_init(|| {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios");
        let plan = |name| {
            let text = std::fs::read_to_string(format!("{folder}/{name}.json"));
            small(&text.expect("a scenario")).expect("a small one")
        };
        ["clean-failover", "cluster-failover", "sentinel-coordinated"]
            .map(plan)
            .to_vec()
    })
}

/// Runs a scenario with these choices, and whoever may answer what they do not name.
pub(super) fn follow(schedule: &Schedule, plan: &Arc<Plan>) {
    let mut runner = Runner::new(Arc::clone(plan), plan.behaviour);
    for unnamed in [Unnamed::Calm, Unnamed::Seeded] {
        runner.follow_or(1, schedule, unnamed, &mut NoTrace);
    }
}
