//! The facts about a program that select and adjust its recipes.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_recipes::{
    DetectedLibraries, FailedFailovers, FittedRecipe, LibraryEvidence, RecipeExcerpt, RecipeUse,
};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_sim::scenario::programs::{ProgramDependencies, StallKind};
use rebound_trial::observation::TrialRun;
use rebound_trial::rhythm::RequestLog;
use serde::{Deserialize, Serialize};

use super::timeouts::settings_in_place;

/// A program's libraries and workloads, as one or more runs show them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ClientProfile {
    libraries: DetectedLibraries,
    usage: RecipeUse,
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
        profile.usage.written = profile
            .libraries
            .written_purposes(&profile.usage, &used.files);
        profile
    }

    /// Adds what a run with a failover shows.
    pub fn add_run(&mut self, run: &TrialRun) {
        for execution in run.executions() {
            self.observe(&run.plan, &execution.dependencies, run.began_at());
            self.usage.in_place = settings_in_place(
                &execution.dependencies,
                &self.usage,
                run.plan.limits.load_until,
            );
        }
    }

    fn observe(&mut self, plan: &Plan, used: &ProgramDependencies, healthy_until: Time) {
        let mut queues = BTreeSet::new();
        for request in RequestLog::of(plan).requests() {
            self.usage.subscribes |= request.risk == RequestRisk::Subscribes;
            if request.risk == RequestRisk::Consumes {
                queues.insert(request.key.clone());
            }
        }

        self.libraries.observe(&LibraryEvidence {
            declared: &used.libraries,
            opened_files: &used.files,
            queues,
        });

        let usage = &mut self.usage;
        usage.longest_command = usage.longest_command.max(self.libraries.longest_block());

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
        self.libraries.include(&other.libraries);

        let usage = &mut self.usage;
        usage.in_place.extend(&other.usage.in_place);
        usage.written.extend(&other.usage.written);
        usage.subscribes |= other.usage.subscribes;
        usage.blocks_endlessly |= other.usage.blocks_endlessly;
        usage.longest_command = usage.longest_command.max(other.usage.longest_command);
    }

    fn recipes(&self) -> Vec<FittedRecipe> {
        self.libraries.recipes(&self.usage)
    }

    /// Returns its recipes, unless it has failed no failover.
    pub fn excerpts(&self, failed: &FailedFailovers) -> Vec<RecipeExcerpt> {
        if failed.is_empty() {
            return Vec::new();
        }
        let recipes = self.recipes();
        recipes
            .iter()
            .map(|recipe| recipe.excerpt_for(failed))
            .collect()
    }
}
