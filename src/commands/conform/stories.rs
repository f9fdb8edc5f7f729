//! The events of a live run and of a simulated run, in the same format.

use std::sync::Arc;

use rebound_conform::after_warm_up;
use rebound_conform::live::LiveRun;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::Sink;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use rebound_view::{StoryFilter, StoryLine, StorySink};
use schemars::JsonSchema;
use serde::Serialize;

use crate::render::text::format::instant;

/// The events of one scenario on real servers and in the model.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "Stories")]
pub struct LiveAndModelEvents {
    /// The events observed on the real servers.
    real: Vec<StoryLine>,
    /// The model's run with seed 0.
    model: Vec<StoryLine>,
}

/// The number of clients whose commands are included.
const CLIENTS: u32 = 3;

impl LiveAndModelEvents {
    /// Collects the events of `live`, if there is a live run, and of the model under `behaviour`.
    pub fn collect(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        live: Option<&LiveRun>,
    ) -> LiveAndModelEvents {
        let clients = (0..plan.clients().min(CLIENTS)).map(ClientId);
        let mut filter = StoryFilter::story(clients.collect());
        let mut real = StorySink::new(plan, behaviour, filter.clone(), Vec::new());
        for record in live.iter().flat_map(|live| &live.records) {
            real.record(record);
        }
        // A live run starts once the replicas have connected, so skip the model's warm-up.
        let (later, begins) = after_warm_up(plan);
        let later = Arc::new(later);
        filter.from = begins;
        let mut model = StorySink::new(&later, behaviour, filter, Vec::new());
        ScenarioRunner::new(later, behaviour).run(0, &mut model);
        let mut model = model.finish();
        for line in &mut model {
            line.at_ns -= begins.0;
        }
        LiveAndModelEvents {
            real: real.finish(),
            model,
        }
    }

    /// Returns both lists of events, one below the other.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (title, lines) in [
            ("Real servers", &self.real),
            ("The model, seed 0", &self.model),
        ] {
            text.push_str(&format!("\n{title}:\n"));
            for line in lines {
                let at = instant(line.at_ns);
                text.push_str(&format!("{at:>12}  {}  {}\n", line.who, line.words));
            }
        }
        text
    }
}
