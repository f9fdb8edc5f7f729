//! Former names of public items.

pub mod root {
    pub use super::advice;
    pub use crate::{
        FaultSearchOptions as SwarmOptions, RegressionCheckOptions as CheckOptions,
        RootCauseReport as CauseReport,
    };
    pub use crate::{MergedCheckpoints as Merged, ProgressListener as Observer};
    pub use crate::{SweepResult as Swept, baseline as across, panics as guard};
}

#[doc(hidden)]
pub mod advice {
    pub mod report {
        pub use rebound_advice::report::SuggestedScenarioChange;
    }

    pub mod server {
        pub use rebound_advice::patch::TimelineStepEdit;
    }
}

pub mod baseline {
    pub use crate::baseline::{
        FindingBaselineStatus as Course, FindingFrequency as Sighting,
        FindingWithStatus as Followed, FindingsOfReport as Sightings, check_scenario as are_of,
    };
}

pub mod bisect {
    pub use crate::bisect::{
        BehaviourFindingRate as Tried, BisectedRuleEffect as RuleTried,
        BisectedVersionPair as Turned,
    };
}

pub mod cause {
    pub use crate::cause::RootCauseReport as CauseReport;
    pub use crate::cause::{
        RandomChoiceAblation as ChoiceTried, ReproductionRatePoint as Point,
        RootCauseInterval as Turn, TimelineStepAblation as StepTried,
        differ_significantly as differ,
    };
}

pub mod check {
    pub use crate::check::RegressionCheckOptions as CheckOptions;
    pub use crate::check::{
        FileLocation as Location, InputFileError as Mistake, RegressionCheckResults as Checks,
        RegressionTask as Item, RegressionTaskKind as What, RegressionTaskResult as Judged,
    };
    pub use crate::check::{
        RegressionCheckError as CheckError, RegressionCheckProgress as CheckProgress,
    };
}

pub mod compare {
    pub use crate::compare::DistributionSummary as Spread;
    pub use crate::compare::{
        BehaviourResults as BehaviourColumn, CompareCompletion as CompareOutcome,
        ComparisonAccumulator as Comparison, ComparisonTallies as SavedComparison,
        ConfidenceMethod as IntervalMethod,
    };
    pub use crate::compare::{
        CheckFindingCounts as CheckFound, CompareResult as Compared, MeanDifference as Difference,
        MetricUnit as Unit, MetricsSink as Measures, RedirectPostponeTimeSeries as Course,
        RunMetrics as RunMeasures, TimeSeriesAccumulator as Series,
    };
}

pub mod mutate {
    pub use crate::mutate::{
        MutantOutcome as Outcome, MutantResult as Tried, ScenarioMutationResults as Mutated,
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
    pub use crate::rediscover::KnownFailureSignature as Hazard;
    pub use crate::rediscover::{BenchmarkTargetBug as Known, FaultSearchBenchmark as Quarry};
}

pub mod shrink {
    pub use crate::shrink::ShrinkSizeMetrics as Size;
}

pub mod swarm {
    pub use crate::swarm::FaultSearchOptions as SwarmOptions;
    pub use crate::swarm::FaultSearchReport as SwarmReport;
    pub use crate::swarm::{
        FaultSearchFinding as Find, FaultSearchResult as Swarmed, MinimalFaultSet as Way,
    };
    pub use crate::swarm::{FaultSearchStrategy as Guide, UncoveredEvents as Unvisited};
}

pub mod verify {
    pub use crate::verify::RunSpec as Case;
}
