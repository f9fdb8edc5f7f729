//! Lists the events of a real-server run and a simulated run in one format, for comparison.

use std::fmt;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use rebound_view::{NarratingSink, StoryFilter, StoryLine};
use schemars::JsonSchema;
use serde::Serialize;

use crate::virtual_time::ModelVsRealPlan;

/// The events of one scenario on real servers and in the model.
#[derive(Serialize, JsonSchema)]
pub struct LiveAndModelEvents {
    /// The events observed on the real servers.
    pub real: Vec<StoryLine>,
    /// The model's run with the first seed.
    pub model: Vec<StoryLine>,
    #[serde(skip)]
    pub seed: u64,
}

/// The number of clients whose commands are included.
const CLIENTS: u32 = 3;

pub fn story_filter(plan: &Plan) -> StoryFilter {
    StoryFilter::story((0..plan.clients().min(CLIENTS)).map(ClientId).collect())
}

/// Runs `seed` and returns its events, with times that count from `begins`.
pub fn story(
    plan: &Arc<Plan>,
    begins: Time,
    version: &'static Behaviour,
    seed: u64,
) -> Vec<StoryLine> {
    let mut filter = story_filter(plan);
    filter.from = begins;
    let mut sink = NarratingSink::new(plan, version, filter, None, Vec::new());
    ScenarioRunner::new(plan.clone(), version).run(seed, &mut sink);
    let mut lines = sink.finish();
    for line in &mut lines {
        line.at_ns = line.at_ns.saturating_sub(begins.0);
    }
    lines
}

impl LiveAndModelEvents {
    /// Runs `seed` on the `real` servers and on the `model`, and collects their events.
    pub fn in_virtual_time(
        plan: &ModelVsRealPlan,
        real: &'static Behaviour,
        model: &'static Behaviour,
        seed: u64,
    ) -> LiveAndModelEvents {
        LiveAndModelEvents {
            real: story(plan.plan(), plan.begins_at, real, seed),
            model: story(plan.plan(), plan.begins_at, model, seed),
            seed,
        }
    }
}

/// Prints both lists of events, one below the other.
impl fmt::Display for LiveAndModelEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let model_title = format!("The model, seed {}", self.seed);
        for (title, lines) in [("Real servers", &self.real), (&model_title, &self.model)] {
            let widths = lines.iter().map(|line| line.who.chars().count());
            let width = widths.max().unwrap_or(0);

            writeln!(f, "\n{title}:")?;
            for line in lines {
                let at = Time(line.at_ns).to_string();
                writeln!(f, "{at:>12}  {:<width$}  {}", line.who, line.words)?;
            }
        }
        Ok(())
    }
}
