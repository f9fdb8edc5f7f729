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
    BounceConfig, CheckConfig, ConnectionStormConfig, EarlyUnblockConfig, ErrorSurfacedConfig,
    LinearizabilityConfig, LostMessageConfig, NoPrimaryConfig, OrphanedReplicaConfig,
    StaleReadConfig, StaleRedirectConfig, StuckClientConfig, ThunderingHerdConfig, Toggle,
    TwoPrimariesConfig,
};
pub use crate::scenario::check_id::CheckId;
pub use cause::{Cause, CauseCount, CauseSummary, Causes, HopsSummary};
pub use check::{
    CheckItem, CheckKind, CheckOutcome, CheckReport, CheckTotals, Regression, Regressions,
    describe_outcome,
};
pub use choices::RecordedChoices;
pub use detail::{
    Bins, Bucket, Buckets, DetailReport, DetailTally, FigureContrast, FlaggedVsClean, HeatMap,
    HeatRow, HeatTally, RunBins,
};
pub use finding_data::{FailoverEvent, FailoverEventKind, FindingData};
pub use latencies::{Latencies, LatencyReport};
pub use real_servers::{RealServersReport, can_judge};
pub use resyncs::Resyncs;
pub use run::{
    Bounces, CauseGroup, ChainHop, ClientCounts, CommandCounts, Finding, Hops, MODEL, Redirection,
    RunReport, Verdict, WriteCounts,
};
pub use service::{GroupReport, GroupTally, ServiceKind, ServiceReport, ServiceTally};
pub use signature::FindingSignature;
pub use steps::{BudgetStop, StepExample, StepOutcome, StepReport, StepSummary};
pub use sweep::{ChainLengths, SeedList, SeedSpan, SweepReport, Verdicts, WorstSeed};
pub use tally::{RankedSeed, SeedTrace, SweepIdentity, SweepTally};
