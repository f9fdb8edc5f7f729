//! The facts about a program that all of its advice must respect.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_sim::scenario::programs::{ProgramDependencies, StallKind};
use rebound_trial::observation::TrialRun;
use serde::{Deserialize, Serialize};

use crate::advice::recipe::{ClientRecipe, RecipeExcerpt, RecipeUse};

/// A program's libraries and workloads, as one or more runs show them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ClientProfile {
    /// The names of its recipes, each with the program's version of that library.
    libraries: BTreeMap<String, Option<String>>,
    pub(super) usage: RecipeUse,
    pub(super) is_jvm: bool,
    /// True if a resend has repeated a write, or may have.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    repeats_writes: bool,
}

impl ClientProfile {
    pub fn new(mode: &str) -> ClientProfile {
        let mut profile = ClientProfile::default();
        profile.usage.mode = mode.to_owned();
        profile
    }

    /// Returns what a recorded run without faults shows.
    pub fn of_control(mode: &str, plan: &Plan, used: &ProgramDependencies) -> ClientProfile {
        let mut profile = ClientProfile::new(mode);
        profile.observe(plan, used, Time::NEVER);
        profile
    }

    /// Adds what a run with a failover shows.
    pub fn add_run(&mut self, run: &TrialRun) {
        self.repeats_writes |= run.may_repeat_writes();
        for execution in run.executions() {
            self.observe(&run.plan, &execution.dependencies, run.began_at());
        }
    }

    fn observe(&mut self, plan: &Plan, used: &ProgramDependencies, healthy_until: Time) {
        self.libraries.extend(ClientRecipe::detect(used));
        self.is_jvm |= used.files.iter().any(|file| file.ends_with("libjvm.so"));

        let usage = &mut self.usage;
        for request in plan
            .visit
            .iter()
            .flat_map(|clients| clients.program_requests())
        {
            usage.subscribes |= request.risk == RequestRisk::Subscribes;
            usage.pops |= request.risk == RequestRisk::Consumes;
        }

        for waits in &used.waits {
            usage.blocks_endlessly |= waits.blocks_endlessly;
            usage.longest_command = usage.longest_command.max(waits.longest_block);

            // A late reply from a healthy server shows a slow command.
            if let Some(stall) = &waits.longest_stall
                && stall.period.end < healthy_until
                && matches!(stall.kind, StallKind::Reply | StallKind::QueuedReplies)
            {
                usage.longest_command = usage.longest_command.max(stall.length());
            }
        }
    }

    /// Adds what another run of the same program shows.
    pub fn include(&mut self, other: &ClientProfile) {
        self.libraries.extend(other.libraries.clone());
        self.is_jvm |= other.is_jvm;
        self.repeats_writes |= other.repeats_writes;

        let usage = &mut self.usage;
        usage.subscribes |= other.usage.subscribes;
        usage.pops |= other.usage.pops;
        usage.blocks_endlessly |= other.usage.blocks_endlessly;
        usage.longest_command = usage.longest_command.max(other.usage.longest_command);
    }

    pub(super) fn recipes(&self) -> impl Iterator<Item = &'static ClientRecipe> {
        self.libraries
            .keys()
            .filter_map(|name| ClientRecipe::named(name))
    }

    /// Returns the program's use of one library.
    pub(super) fn usage_of(&self, recipe: &ClientRecipe) -> RecipeUse {
        let version = self.libraries[recipe.name].as_deref();
        RecipeUse {
            has_current_release: version.is_some_and(|version| recipe.is_current(version)),
            keeps_resends: !self.repeats_writes,
            ..self.usage.clone()
        }
    }

    /// Returns the recipes of its libraries, fitted to its mode and workloads.
    pub fn excerpts(&self) -> Vec<RecipeExcerpt> {
        self.recipes()
            .flat_map(|recipe| {
                recipe.excerpts(
                    &self.usage_of(recipe),
                    self.libraries[recipe.name].as_deref(),
                )
            })
            .collect()
    }
}
