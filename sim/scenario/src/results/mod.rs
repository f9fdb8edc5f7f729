//! What runs, sweeps and checks return, how results are merged, and what a check is called.

mod cause;
mod check;
mod check_config;
mod check_id;
mod choices;
mod detail;
mod finding_data;
mod latencies;
mod real_servers;
mod resyncs;
mod run;
mod same;
mod service;
mod steps;
mod sweep;
mod tally;

pub use cause::{Cause, CauseCount, Causes, SweptCause, SweptHops};
pub use check::{
    CheckItem, CheckKind, CheckOutcome, CheckReport, CheckTotals, Regression, Regressions,
    found_words,
};
pub use check_config::{
    Bounce, CheckConfig, ConnectionStorm, EarlyUnblock, ErrorSurfaced, Linearizability,
    LostMessage, NoPrimary, OrphanedReplica, StaleRead, StaleRedirect, StuckClient, ThunderingHerd,
    Toggle, TwoPrimaries,
};
pub use check_id::CheckId;
pub use choices::RecordedChoices;
pub use detail::{
    Apart, Bins, Bucket, Buckets, Detail, DetailReport, FigureApart, Heat, HeatMap, HeatRow,
    RunBins,
};
pub use finding_data::{FailoverEvent, FailoverEventKind, FindingData};
pub use latencies::{Latencies, LatencyReport};
pub use real_servers::{RealServersReport, can_judge};
pub use resyncs::Resyncs;
pub use run::{
    Alike, Bounces, ChainHop, Clients, Commands, Finding, Hops, MODEL, Redirection, RunReport,
    Verdict, Writes,
};
pub use same::Same;
pub use service::{GroupReport, GroupTally, ServiceKind, ServiceReport, ServiceTally};
pub use steps::{BudgetStop, StepExample, StepOutcome, StepReport, StepSummary};
pub use sweep::{ChainLengths, SeedList, SeedSpan, SweepReport, Verdicts, WorstSeed};
pub use tally::{Ranked, SeedMark, SweepOf, SweepTally};
