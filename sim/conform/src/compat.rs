//! The released names of renamed items. Each module here is glob-exported from the public module
//! that it is named after.

use rebound_engine::Time;
use rebound_sim::valkey::NodeId;

use crate::cluster::ClusterHistory;
use crate::sentinels::SentinelHistory;
use crate::{ComparedAspect, LiveFindings, ObservedRun, ReferenceModelRuns};

pub mod root {
    pub use crate::{
        ComparedAspect as Observation, ModelAgreement as Agreement,
        ModelVsRecordingMismatch as Difference, ReferenceModelRuns as Envelope,
    };
    pub use crate::{
        ConformanceOutcome as Outcome, LiveFindings as Judged, ObservedHandshake as Exchange,
        ObservedRun as Seen, after_warm_up as at_peace, check_live_support as judged_live,
        compare_recording as against_model, format_observations as rows, harness as bench,
        run_checks as judge,
    };
}

pub mod recording {
    pub use crate::recording::{
        ClusterNodesEntry as NodeSeen, FailedCommandAttempt as Failure, ProxyDirection as Way,
        RecordedEvent as Event, RecordedRedirect as Hop, RecordingFileLine as Line,
    };
}

pub mod cluster {
    pub use crate::cluster::{
        ClusterHistory as Story, ClusterMilestoneKind as What, ClusterNodeEvent as Milestone,
        ClusterTraceSink as Kept, CommandHopReply as Step, CommandWithReplies as Op,
        FactSets as Sets, ManualFailoverHistory as Run, ManualFailoverMilestone as Mark,
        RecordedRunsCompleteness as Known, bus_paths as paths_of,
        compare_distributions as distributions, compare_histories as against,
        compare_manual_failovers as observations, compare_manual_recording as observe,
        compare_recordings as together, fact_sets as sets, has_topology as describes_itself,
        histories as stories, live_history as driven, read_manual_failover as read,
    };
}

pub mod sentinels {
    pub use crate::sentinels::{
        ClientOutcomeHistory as Client, RecordedSentinelScenario as Script,
        SentinelHistory as Story, SentinelLogEntry as Said, SentinelMilestone as TimeOf,
        compare_distributions as distributions, compare_histories as against, histories as stories,
        live_history as driven, model_histories as told,
    };
}

pub mod distributions {
    pub use crate::distributions::PhaseTimesAndCounts as Measured;
}

pub mod live {
    pub use crate::live::LiveRunResult as LiveRun;
    pub use crate::live::{
        ServerBinary as Binary, plan_for_seed as fixed, trampoline as become_server,
        verdict as judge,
    };
}

pub mod trampoline {
    pub use crate::live::trampoline::exec_if_requested as if_asked;
}

pub mod verdict {
    pub use crate::live::verdict::{
        FindingConfirmation as Verdict, FindingsWithLiveVerdict as FindingJudged,
        aborted_run as no_end, check_replies as sound, judge_findings as findings,
    };
}

impl ReferenceModelRuns {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `compare`")]
    pub fn hold(
        &mut self,
        live: &ObservedRun,
        findings: &LiveFindings,
        missed: &[usize],
        cluster: Option<&ClusterHistory>,
        sentinels: Option<&SentinelHistory>,
    ) -> Vec<ComparedAspect> {
        self.compare(live, findings, missed, cluster, sentinels)
    }
}

impl ObservedRun {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `record_request`")]
    pub fn asked(&mut self, at: Time, ends: (NodeId, NodeId), link: u64, what: &str) {
        self.record_request(at, ends, link, what);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `record_reply`")]
    pub fn answered(&mut self, at: Time, ends: (NodeId, NodeId), link: u64, what: String) {
        self.record_reply(at, ends, link, what);
    }
}

pub mod answer {
    pub use crate::answer::UnmodelledReply as UnknownReply;
}
