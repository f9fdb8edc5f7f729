//! The way in which the drills are run and judged.

use rebound_batch::Error;
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::{FailoverKind, StoppedProcesses};
use rebound_trial::judge::{TrialPolicy, TrialResult};
use rebound_trial::limits::HarmLimits;

/// The seed of a drill's first run, which is also the default of `rebound run`.
pub(crate) const FIRST_SEED: u64 = 1;

pub(crate) const SECOND: u64 = 1_000_000_000;

/// The folder for the steps of the changes, and for the scenarios of replay commands.
pub const OUTPUT_FOLDER: &str = "rebound-drill";

/// The options that do not shape a scenario, and the services of the calling program.
#[derive(Copy, Clone)]
pub struct RehearsalSettings {
    /// True if the scenario is for a file, and so keeps its guessed library and its whole load.
    pub writes_scenario: bool,
    pub limits: HarmLimits,
    /// True if the limit on an outage begins after the time that the fault imposes. Drills that the
    /// user has not asked for would otherwise exceed any useful limit.
    pub excuses_imposed_outage: bool,
    /// The value of `--seeds`.
    pub seeds: Option<u64>,
    /// False with `--no-variations`.
    pub varies_assumptions: bool,
    pub threads: usize,
    /// The value of `--server`.
    pub servers: Option<&'static Behaviour>,
    /// The drill to which `--position` applies.
    pub pinned: Option<FailoverKind>,
    /// Returns the server in `PATH`.
    pub find_server: fn() -> Option<&'static Behaviour>,
    pub is_interrupted: fn() -> bool,
}

impl RehearsalSettings {
    pub(crate) fn check_interrupt(&self) -> Result<(), Error> {
        if (self.is_interrupted)() {
            return Err(Error::Stopped);
        }
        Ok(())
    }

    /// Returns the standard for one run of `drill`.
    pub(crate) fn policy(&self, drill: FailoverKind) -> TrialPolicy {
        let mut limits = self.limits;
        if self.excuses_imposed_outage
            && let Some(limit) = &mut limits.outage
        {
            limit.0 = limit.0.saturating_add(drill.properties().imposed_outage.0);
        }

        let mut policy = TrialPolicy::drill(limits);
        // That takes several failures at once, and no setting should be tuned to it.
        if drill.stops() == StoppedProcesses::MostVoters {
            policy.no_recovery = TrialResult::Harm;
            policy.recent_loss = TrialResult::Harm;
            policy.server_bounce = TrialResult::Harm;
            policy.unknown_figure = TrialResult::Harm;
        }
        policy
    }
}
