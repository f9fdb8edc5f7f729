//! The events of a live run and of a simulated run, in the same format.

use std::sync::Arc;

use rebound_conform::at_peace;
use rebound_conform::live::LiveRun;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Record, Sink};
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::Runner;
use rebound_view::{Filter, Run, Story, StoryLine};
use schemars::JsonSchema;
use serde::Serialize;

use crate::render::text::format::instant;

/// The events of one scenario on real servers and in the model.
#[derive(Serialize, JsonSchema)]
pub struct Stories {
    /// The events observed on the real servers.
    real: Vec<StoryLine>,
    /// The model's run with seed 0.
    model: Vec<StoryLine>,
}

/// The number of clients whose commands are included.
const CLIENTS: u32 = 3;

/// Tells a run while it is read.
struct Telling {
    run: Run,
    story: Story,
    filter: Filter,
    told: Vec<StoryLine>,
}

impl Sink for Telling {
    fn record(&mut self, record: &Record) {
        self.run.observe(record);
        self.told
            .extend(self.story.tell(&self.run, record, &self.filter));
    }
}

impl Telling {
    fn of(plan: &Arc<Plan>, behaviour: &'static Behaviour) -> Telling {
        let clients = (0..plan.clients().min(CLIENTS)).map(ClientId);
        Telling {
            run: Run::new(plan, behaviour),
            story: Story::default(),
            filter: Filter::story(clients.collect()),
            told: Vec::new(),
        }
    }

    fn end(mut self) -> Vec<StoryLine> {
        let rest = self.story.finish(&self.run);
        self.told.extend(rest);
        self.told
    }
}

impl Stories {
    /// Those of a run of real servers, as far as there is one, and of the model under this behaviour.
    pub fn tell(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        live: Option<&LiveRun>,
    ) -> Stories {
        let mut real = Telling::of(plan, behaviour);
        for record in live.iter().flat_map(|live| &live.records) {
            real.record(record);
        }
        // As it is compared: it begins when all are connected.
        let (later, begins) = at_peace(plan);
        let later = Arc::new(later);
        let mut model = Telling::of(&later, behaviour);
        model.filter.from = begins;
        Runner::new(later, behaviour).run(0, &mut model);
        let mut model = model.end();
        for line in &mut model {
            line.at_ns -= begins.0;
        }
        Stories {
            real: real.end(),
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
