//! The reports of runs, sweeps and checks, and the tallies from which they are merged.

mod aimed;
mod cause;
mod check;
mod check_coverage;
mod choices;
mod coverage;
mod detail;
mod finding_data;
mod finding_detail;
mod harm;
mod identity;
mod judged;
mod latencies;
mod margin;
mod notable;
mod owner;
mod ranking;
mod real_servers;
mod recurrence;
mod resyncs;
mod run;
mod service;
mod severity;
mod signature;
mod steps;
mod sweep;
mod tally;
mod traffic;

pub use crate::scenario::check_config::{
    BounceCheckConfig, CheckToggle, ChecksConfig, ConnectionStormCheckConfig,
    EarlyUnblockCheckConfig, ErrorSurfacedCheckConfig, LinearizabilityCheckConfig,
    LostMessageCheckConfig, NoPrimaryCheckConfig, OrphanedReplicaCheckConfig,
    SlotConsistencyCheckConfig, StaleReadCheckConfig, StaleRedirectCheckConfig,
    StuckClientCheckConfig, ThunderingHerdCheckConfig, TwoPrimariesCheckConfig,
};
pub use crate::scenario::check_id::{CheckClass, CheckDescription, CheckEvidence, CheckId, Harm};
pub use crate::scenario::rule_line::RuleLineCoverage;
pub use aimed::{AimedRuns, RareFinding};
pub use cause::{Cause, CauseCount, CauseSummary, Causes, RedirectPatternSummary};
pub use check::{CheckOutcome, ScenarioTestKind, ScenarioTestResult, ScenarioTestTotals};
pub use check_coverage::CheckCoverage;
pub use choices::RecordedRandomChoices;
pub use coverage::{FailoverPhase, GroupCoverage, RequestsByPhase, RunCoverage, StepCoverage};
pub use detail::{
    FlaggedCleanContrast, HeatMapRow, HistogramBucket, LogScaleHistogram,
    MetricHistogramsByVerdict, RedirectHeatMap, RedirectHeatMapTally, RunBins, SweepDetailReport,
    SweepDetailTally, TimeBins,
};
pub use finding_data::{CommandFate, FindingCauseAndSubjects};
pub use finding_detail::FindingDetail;
pub use harm::{ClientGroupHarm, RunHarm, larger_count};
pub use identity::FindingIdentity;
pub use judged::JudgedExtent;
pub use latencies::{LatencyHistogram, LatencyReport};
pub use margin::Margin;
pub use notable::{HarmTotals, NotableRuns, SeedFinding, SeedMaximum};
pub use owner::{OwnedCause, Owner, OwnerTally};
pub use ranking::HarmfulOutage;
pub use real_servers::{RealServersReport, can_judge};
pub use recurrence::Recurrence;
pub use resyncs::ResyncCounts;
pub use run::{
    BounceCounts, BouncedClient, ClientCounts, CommandCounts, Finding, FindingsOfCause,
    HandOverCounts, MODEL, RedirectChainHop, RedirectCounts, RedirectEndpoints, RunReport, Verdict,
    WriteCounts,
};
pub use service::{
    ClientGroupReport, ClientGroupTally, LatencyAndOutageReport, LatencyAndOutageTally, ReadOrWrite,
};
pub use severity::{RunSeverity, SeedSeverity};
pub use signature::FindingSignature;
pub use steps::{
    BudgetExhaustion, IneffectiveStepExample, StepOutcome, StepReport, StepSweepSummary,
};
pub use sweep::{
    ChainLengthBucket, LongRedirectChainSeed, SweepReport, SweepSeedCoverage, TruncatedSeedList,
    VerdictCounts,
};
pub use tally::{AimedTally, SeedByChainLength, SeedTraceHash, SweepIdentity, SweepTally};
pub use traffic::{CallCounts, ClientTraffic, RepeatedMessage, UnjudgedRepeat, UnjudgedRepeatKind};
