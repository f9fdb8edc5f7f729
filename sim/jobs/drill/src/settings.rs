//! The way in which a command runs and judges its drills.

use rebound_advice::rule::MAX_CHANGES;
use rebound_batch::Error;
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::judge::TrialPolicy;
use rebound_trial::limits::HarmLimits;

/// The seed of a drill's first run, which is also the default of `rebound run`.
pub(crate) const FIRST_SEED: u64 = 1;

/// A command that runs drills.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum DrillCommand {
    /// It judges harm, and replaces a guessed library with clients that retry promptly.
    Drill,
    /// It runs the scenarios that it would write, and also judges their clients.
    Init,
}

impl DrillCommand {
    pub fn name(self) -> &'static str {
        match self {
            Self::Drill => "rebound drill",
            Self::Init => "rebound init",
        }
    }

    /// Returns the most changes in one report.
    pub(crate) fn max_changes(self) -> usize {
        match self {
            // It runs more drills, and a deployment with default settings has this many risks.
            Self::Drill => 5,
            Self::Init => MAX_CHANGES,
        }
    }

    /// Returns the folder for the steps of the changes, and for the scenarios of replay commands.
    pub fn folder(self) -> &'static str {
        match self {
            Self::Drill => "rebound-drill",
            Self::Init => "rebound-init",
        }
    }
}

/// The options that do not shape a scenario, and the services of the calling program.
#[derive(Copy, Clone)]
pub struct RehearsalSettings {
    pub command: DrillCommand,
    pub limits: HarmLimits,
    /// True if the limit on an outage begins after the time that the fault imposes. Drills that the
    /// user has not asked for would otherwise exceed any useful limit.
    pub excuses_imposed_outage: bool,
    /// The value of `--seeds`.
    pub seeds: Option<u64>,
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

        match self.command {
            DrillCommand::Drill => TrialPolicy::drill(limits),
            DrillCommand::Init => TrialPolicy::init(limits),
        }
    }
}
