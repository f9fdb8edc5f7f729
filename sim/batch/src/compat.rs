//! Former names of public items.

pub mod root {
    pub use crate::{MergedCheckpoints as Merged, ProgressListener as Observer};
    pub use crate::{SweepResult as Swept, baseline as across, panics as guard};
}

pub mod baseline {
    pub use crate::baseline::{
        FindingFrequency as Sighting, FindingStatus as Course, ReportFindings as Sightings,
        TrackedFinding as Followed, check_scenario as are_of,
    };
}

pub mod bisect {
    pub use crate::bisect::{
        BehaviourRuns as Tried, RuleSwapResult as RuleTried, VersionBoundary as Turned,
    };
}

pub mod cause {
    pub use crate::cause::{
        ChoiceAblation as ChoiceTried, CurvePoint as Point, DecisiveInterval as Turn,
        StepAblation as StepTried, differ_significantly as differ,
    };
}

pub mod check {
    pub use crate::check::{
        CheckResults as Checks, CheckTask as Item, CheckTaskResult as Judged,
        CheckTaskSubject as What, FileLocation as Location, FileProblem as Mistake,
    };
}

pub mod compare {
    pub use crate::compare::DistributionSummary as Spread;
    pub use crate::compare::{
        BinnedActivity as Course, CheckFindings as CheckFound, CompareResult as Compared,
        MeanDifference as Difference, MetricUnit as Unit, MetricsSink as Measures,
        RunMetrics as RunMeasures, SeriesTally as Series,
    };
}

pub mod mutate {
    pub use crate::mutate::{
        Mutant as Tried, MutantOutcome as Outcome, ScenarioMutants as Mutated,
    };
}

pub mod panics {
    pub use crate::panics::{catch_panic as guard, install_hook as note_panics};
}

pub mod pool {
    pub use crate::pool::JobResultCollector as Collector;
    pub use crate::pool::{JobOutcome as Outcome, ResultOrder as Order, StopFlag as Stop};
}

pub mod rediscover {
    pub use crate::rediscover::FindingHazard as Hazard;
    pub use crate::rediscover::{SearchBenchmark as Quarry, SearchTarget as Known};
}

pub mod shrink {
    pub use crate::shrink::RunSize as Size;
}

pub mod swarm {
    pub use crate::swarm::{FaultSearchStrategy as Guide, UncoveredEvents as Unvisited};
    pub use crate::swarm::{SwarmFinding as Find, SwarmResult as Swarmed, TriggerSet as Way};
}

pub mod verify {
    pub use crate::verify::RunSpec as Case;
}
