//! The former names of public items.

use std::sync::Arc;

use rebound_server::valkey::Addr;
use serde_json::{Map, Value};

use crate::results::{RecordedRandomChoices, RunReport};
use crate::scenario::Plan;
use crate::scenario::external_clients::{ExternalClientIdentity, RecordedClients};

/// The former name of [`crate::scenario::external_clients`].
pub mod guests {
    pub use crate::scenario::external_clients::{
        ClientExitState as Departure, ExternalClientIdentity as Guest, ExternalClients as Guests,
        RecordedClients as Visit,
    };
    pub use crate::scenario::external_clients::{Effects, RealReply, ReplyingRealServer};
}

pub mod request {
    pub use rebound_server::valkey::codec::CommandEncodeError as NoWords;
}

pub mod results {
    pub use crate::results::LongRedirectChainSeed as WorstSeed;
    pub use crate::results::{
        AllChecksConfig as CheckConfig, RecordedRandomChoices as RecordedChoices,
        RedirectHeatMap as HeatMap, RegressionSeed as Regression,
        RegressionSeedFile as Regressions, ScenarioTestKind as CheckKind,
        ScenarioTestReport as CheckReport, ScenarioTestResult as CheckItem,
        ScenarioTestTotals as CheckTotals, SweepSeedCoverage as SeedSpan,
        TruncatedSeedList as SeedList,
    };
    pub use crate::results::{
        BounceCheckConfig as Bounce, CauseSummary as SweptCause, ClientCounts as Clients,
        CommandCounts as Commands, ConnectionStormCheckConfig as ConnectionStorm,
        EarlyUnblockCheckConfig as EarlyUnblock, ErrorSurfacedCheckConfig as ErrorSurfaced,
        FindingSignature as Same, FindingsOfCause as Alike, FlaggedCleanContrast as FigureApart,
        LinearizabilityCheckConfig as Linearizability, LostMessageCheckConfig as LostMessage,
        MetricHistogramsByVerdict as Apart, NoPrimaryCheckConfig as NoPrimary,
        RedirectHeatMapTally as Heat, RedirectPatternSummary as SweptHops,
        SeedByChainLength as Ranked, SeedTraceHash as SeedMark, StaleReadCheckConfig as StaleRead,
        StaleRedirectCheckConfig as StaleRedirect, StuckClientCheckConfig as StuckClient,
        SweepDetailTally as Detail, SweepIdentity as SweepOf,
        ThunderingHerdCheckConfig as ThunderingHerd, TwoPrimariesCheckConfig as TwoPrimaries,
        WriteCounts as Writes, describe_outcome as found_words,
    };
    pub use crate::results::{
        BounceCounts as Bounces, ChainLengthBucket as ChainLengths, CheckToggle as Toggle,
        ClientGroupReport as GroupReport, ClientGroupTally as GroupTally, HeatMapRow as HeatRow,
        HistogramBucket as Bucket, LatencyAndOutageReport as ServiceReport,
        LatencyAndOutageTally as ServiceTally, LatencyHistogram as Latencies,
        LogScaleHistogram as Buckets, ReadOrWrite as ServiceKind, RedirectChainHop as ChainHop,
        RedirectCounts as Hops, RedirectEndpoints as Redirection, ResyncCounts as Resyncs,
        SweepDetailReport as DetailReport, TimeBins as Bins, VerdictCounts as Verdicts,
    };
}

pub mod scenario {
    pub use crate::scenario::TimelineAction as Action;
    pub use crate::scenario::{DisplayNames as Names, HostSelector as Selector};
    pub use crate::scenario::{
        LIVE_FALLBACK as AS_DRIVEN, LiveRunObstacle as Drivability,
        SentinelTarget as WhichSentinel, StepTiming as Occasion, live_obstacles as undrivable,
        reword_serde_error as phrase,
    };
    pub use crate::scenario::{
        NetworkPathPlan as PathPlan, RandomFaultPlan as FaultSpec, RandomFaultsPlan as Faults,
        TimelineStep as TimelineItem,
    };
    pub use rebound_server::text::{escape as plain, is_unprintable as is_unseen, truncate as cut};
}

impl Plan {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `with_external_clients`")]
    pub fn with_guests(
        &self,
        origin: (usize, Addr),
        clients: &[ExternalClientIdentity],
        recording: Arc<dyn RecordedClients>,
    ) -> Plan {
        self.with_external_clients(origin, clients, recording)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `runnable_fields`")]
    pub fn written_for_runs(&self) -> Map<String, Value> {
        self.runnable_fields()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `peak_memory`")]
    pub fn memory_at_work(&self) -> u64 {
        self.peak_memory()
    }
}

impl RecordedRandomChoices {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `all_unused`")]
    pub fn fits_nothing(&self, report: &RunReport) -> bool {
        self.all_unused(report)
    }
}
