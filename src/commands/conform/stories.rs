//! Lists the events of a real-server run and a simulated run in one format, for comparison.

use std::sync::Arc;

use rebound_conform::after_warm_up;
use rebound_conform::live::LiveRunResult;
use rebound_conform::virtual_time::ModelVsRealPlan;
use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::Sink;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use rebound_view::{NarratingSink, StoryFilter, StoryLine};
use schemars::JsonSchema;
use serde::Serialize;

use crate::render::text::format::instant;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};

/// The events of one scenario on real servers and in the model.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "Stories")]
pub struct LiveAndModelEvents {
    /// The events observed on the real servers.
    real: Vec<StoryLine>,
    /// The model's run with the first seed.
    model: Vec<StoryLine>,
    #[serde(skip)]
    seed: u64,
}

/// The number of clients whose commands are included.
const CLIENTS: u32 = 3;

fn story_filter(plan: &Plan) -> StoryFilter {
    StoryFilter::story((0..plan.clients().min(CLIENTS)).map(ClientId).collect())
}

/// Runs `seed` and returns its events, with times that count from `begins`.
fn story(plan: &Arc<Plan>, begins: Time, version: &'static Behaviour, seed: u64) -> Vec<StoryLine> {
    let mut filter = story_filter(plan);
    filter.from = begins;
    let mut sink = NarratingSink::new(plan, version, filter, Vec::new());
    ScenarioRunner::new(plan.clone(), version).run(seed, &mut sink);
    let mut lines = sink.finish();
    for line in &mut lines {
        line.at_ns = line.at_ns.saturating_sub(begins.0);
    }
    lines
}

impl LiveAndModelEvents {
    /// Collects the events of `live`, if there is a live run, and of the model under `version`.
    pub fn collect(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        live: Option<&LiveRunResult>,
    ) -> LiveAndModelEvents {
        let mut real = NarratingSink::new(plan, version, story_filter(plan), Vec::new());
        for record in live.iter().flat_map(|live| &live.records) {
            real.record(record);
        }
        // A live run starts once the replicas have connected, so skip the model's warm-up.
        let (later, begins) = after_warm_up(plan);
        LiveAndModelEvents {
            real: real.finish(),
            model: story(&Arc::new(later), begins, version, 0),
            seed: 0,
        }
    }

    /// Runs `seed` on the `real` servers and on the `model`, and collects their events.
    pub fn in_virtual_time(
        plan: &ModelVsRealPlan,
        real: &'static Behaviour,
        model: &'static Behaviour,
        seed: u64,
    ) -> LiveAndModelEvents {
        LiveAndModelEvents {
            real: story(plan.plan(), plan.begins(), real, seed),
            model: story(plan.plan(), plan.begins(), model, seed),
            seed,
        }
    }

    /// Returns both lists of events, one below the other.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (title, lines) in [
            ("Real servers", &self.real),
            (&format!("The model, seed {}", self.seed), &self.model),
        ] {
            let mut table = AlignedTable::new(0, [Right, Left, Left]).min_widths(&[12]);
            for line in lines {
                table.push([&instant(line.at_ns), &line.who, &line.words]);
            }
            text += &format!("\n{title}:\n{}", table.render());
        }
        text
    }
}
