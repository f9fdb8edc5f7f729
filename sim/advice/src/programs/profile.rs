//! The facts about a program that all of its advice must respect.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_recipes::{
    DetectedLibraries, FittedRecipe, LibraryEvidence, RecipeExcerpt, RecipeTag, RecipeUse,
};
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_sim::scenario::programs::{ProgramDependencies, StallKind};
use rebound_sim::scenario::{ActionKind, Plan};
use rebound_trial::observation::TrialRun;
use serde::{Deserialize, Serialize};

use super::NEGLIGIBLE_DELAY;
use super::timeouts::settings_in_place;

/// A program's libraries and workloads, as one or more runs show them, and the causes of its harm.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ClientProfile {
    libraries: DetectedLibraries,
    pub(super) usage: RecipeUse,
    pub(super) is_jvm: bool,
    /// True if the fault of its latest run froze a process.
    #[serde(skip)]
    pub(super) has_met_freeze: bool,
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
        let mut actions = run.plan.actions();
        self.has_met_freeze = actions.any(|action| action.kind() == ActionKind::Pause);

        self.usage.has_waited = Some(has_met_silence(run));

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
        for request in plan
            .visit
            .iter()
            .flat_map(|clients| clients.program_requests())
        {
            self.usage.subscribes |= request.risk == RequestRisk::Subscribes;
            if request.risk == RequestRisk::Consumes {
                queues.insert(request.key);
            }
        }

        self.libraries.observe(&LibraryEvidence {
            declared: &used.libraries,
            opened_files: &used.files,
            queues,
        });
        self.is_jvm |= used.files.iter().any(|file| file.ends_with("libjvm.so"));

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
        self.is_jvm |= other.is_jvm;

        let usage = &mut self.usage;
        usage.causes.extend(&other.usage.causes);
        usage.in_place.extend(&other.usage.in_place);
        usage.written.extend(&other.usage.written);
        usage.has_waited = usage.has_waited.max(other.usage.has_waited);
        usage.subscribes |= other.usage.subscribes;
        usage.blocks_endlessly |= other.usage.blocks_endlessly;
        usage.longest_command = usage.longest_command.max(other.usage.longest_command);
    }

    /// Makes the excerpts address these causes too.
    pub fn add_causes(&mut self, causes: impl IntoIterator<Item = RecipeTag>) {
        self.usage.causes.extend(causes);
    }

    pub(super) fn recipes_for(&self, causes: BTreeSet<RecipeTag>) -> Vec<FittedRecipe> {
        self.libraries.recipes(&RecipeUse {
            causes,
            ..self.usage.clone()
        })
    }

    /// Returns the name of a library that can choose the nodes of a cluster for the program.
    pub(super) fn routing_library(&self) -> Option<String> {
        if self.usage.mode != "cluster" {
            return None;
        }
        let recipes = self.libraries.recipes(&self.usage);
        Some(recipes.first()?.name().to_owned())
    }

    /// Returns whether one of its recipes states that its options do not always cure `cause`.
    pub(super) fn has_limit_for(&self, cause: RecipeTag) -> bool {
        let recipes = self.libraries.recipes(&self.usage);
        recipes
            .iter()
            .any(|recipe| recipe.limits_for(cause).next().is_some())
    }

    /// Returns the options of its recipes that address its causes.
    pub fn excerpts(&self) -> Vec<RecipeExcerpt> {
        let recipes = self.libraries.recipes(&self.usage);
        recipes.iter().filter_map(FittedRecipe::excerpt).collect()
    }
}

/// Returns whether a server may have left the program without an answer. A subscriber awaits no
/// reply, so only the kind of fault shows its wait.
fn has_met_silence(run: &TrialRun) -> bool {
    use ActionKind::{Command, Crash, Restart, Terminate};

    let mut waits = run
        .executions()
        .flat_map(|execution| &execution.dependencies.waits);
    let has_stalled = waits.any(|waits| {
        let stall = waits.longest_stall.as_ref();
        stall.is_some_and(|stall| stall.length() >= NEGLIGIBLE_DELAY)
    });

    let is_announced = |kind| matches!(kind, Command | Crash | Restart | Terminate);
    has_stalled || !run.plan.actions().all(|action| is_announced(action.kind()))
}
