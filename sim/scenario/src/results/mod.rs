//! The reports of runs, sweeps and checks, and the tallies from which they are merged.

mod cause;
mod check;
mod choices;
mod detail;
mod finding_data;
mod latencies;
mod real_servers;
mod resyncs;
mod run;
mod service;
mod signature;
mod steps;
mod sweep;
mod tally;

#[doc(hidden)]
pub use crate::compat::results::*;
pub use crate::scenario::check_config::{
    BounceConfig, CheckConfig, CheckToggle, ConnectionStormConfig, EarlyUnblockConfig,
    ErrorSurfacedConfig, InconsistentSlotsConfig, LinearizabilityConfig, LostMessageConfig,
    NoPrimaryConfig, OrphanedReplicaConfig, StaleReadConfig, StaleRedirectConfig,
    StuckClientConfig, ThunderingHerdConfig, TwoPrimariesConfig,
};
pub use crate::scenario::check_id::CheckId;
pub use cause::{Cause, CauseCount, CauseSummary, Causes, RedirectPatternSummary};
pub use check::{
    CheckItem, CheckKind, CheckOutcome, CheckReport, CheckTotals, Regression, Regressions,
    describe_outcome,
};
pub use choices::RecordedChoices;
pub use detail::{
    FlaggedCleanContrast, FlaggedVsClean, HeatMap, HeatMapRow, HistogramBucket, LogHistogram,
    RedirectHeatMapTally, RunBins, SweepDetailReport, SweepDetailTally, TimeBins,
};
pub use finding_data::{FailoverEvent, FailoverEventKind, FindingData};
pub use latencies::{LatencyHistogram, LatencyReport};
pub use real_servers::{RealServersReport, can_judge};
pub use resyncs::ResyncCounts;
pub use run::{
    BounceCounts, CauseGroup, ClientCounts, CommandCounts, Finding, MODEL, RedirectChainHop,
    RedirectCounts, RedirectEndpoints, RunReport, Verdict, WriteCounts,
};
pub use service::{
    ClientGroupReport, ClientGroupTally, LatencyOutageReport, LatencyOutageTally, ReadOrWrite,
};
pub use signature::FindingSignature;
pub use steps::{BudgetStop, IneffectiveStepExample, StepOutcome, StepReport, StepSummary};
pub use sweep::{RedirectChainLengths, SeedList, SeedSpan, SweepReport, VerdictCounts, WorstSeed};
pub use tally::{RankedSeed, SeedTraceHash, SweepIdentity, SweepTally};
