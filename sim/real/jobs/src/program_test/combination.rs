//! The kinds of request in a control run, and their combinations with failovers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_advice::programs::ClientProfile;
use rebound_engine::{CompactSort, Duration, Time};
use rebound_pool::Error;
use rebound_pool::memo::Memo;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_sim::scenario::programs::CertificateScope;
use rebound_sim::scenario::programs::key_patterns::{MAX_DEPTH, patterns_of_keys};
use rebound_sim::scenario::programs::requests::{
    ProgramRequest, RequestRisk, RequestStage, RequestTrigger,
};
use rebound_sim::scenario::steps::{self, StepSpec, TriggerSpec};
use rebound_sim::valkey::NodeId;
use rebound_trial::catalogue::{FailoverKind, FailoverScript, FailoverStart};
use rebound_trial::lasting::LateTraffic;
use rebound_trial::observation::last_contact;
use rebound_trial::rhythm::{RequestLog, RequestRhythm};

use super::control_output::ControlOutput;
use super::deployment::{PROGRAM_START, TestDeployment};
use super::long_controls::LongControls;
use super::opened_files::OpenedFiles;

/// The time after its first request in which a program is taken to be starting.
const WARM_UP: Duration = Duration::secs(1);

/// A request that first appears this close to the end of the load belongs to the program's shutdown.
pub(super) const WIND_DOWN: Duration = Duration::secs(3);

/// The time by which a slow hand-over precedes a program's first request. Both nodes are replicas by
/// then, and stay so for over a second.
const HAND_OVER_LEAD: Duration = Duration::millis(500);

/// The most patterns of keys for one command. More are merged by their prefixes.
const MAX_PATTERNS: usize = 8;

/// The requests with one command and one pattern of keys.
pub(super) struct RequestKind {
    pub pattern: String,
    /// The request at which a failover is expected to begin.
    pub example: ProgramRequest,
    pub not_before: Option<Duration>,
    /// True if a long-running program sends it only while it starts.
    is_setup: bool,
    /// A time until which the program worked in the control, unless it is a short job or a test suite.
    pub works_until: Option<Time>,
}

impl RequestKind {
    /// The traffic does not show what a script does, but queues such as BullMQ pop in one.
    pub(super) fn may_pop(&self) -> bool {
        self.example.risk == RequestRisk::Consumes || (self.may_write() && self.is_script())
    }

    /// Returns whether it is a write, or a read that hands out a job.
    pub(super) fn may_write(&self) -> bool {
        self.example.risk < RequestRisk::Reads
    }

    fn is_script(&self) -> bool {
        let command = &self.example.command;
        command.starts_with("EVAL") || command == "FCALL"
    }
}

/// The requests of a program without faults.
pub(super) struct ControlRequests {
    pub kinds: Vec<RequestKind>,
    /// The kinds that a replica served, each with an example that went there.
    pub replica_kinds: Vec<RequestKind>,
    /// The failovers that have a row.
    pub failovers: Vec<FailoverKind>,
    /// The labels of the requests that it sent exactly twice.
    pub pairs: BTreeSet<String>,
    pub late_traffic: LateTraffic,
    pub first_request_at: Time,
    /// Empty for a short job or a test suite.
    pub regular_work: Vec<RequestRhythm>,
    /// False for a daemon, which runs until it gets `SIGTERM`.
    pub ends_by_itself: bool,
    /// Only a test with a checkpoint needs them.
    pub files: Option<OpenedFiles>,
    pub profile: ClientProfile,
    pub output: ControlOutput,
    pub long_controls: LongControls,
    /// The results of the repeated runs, by the check and the cause of their failure.
    pub repetitions: Memo<(&'static str, String), Result<(), Error>>,
    /// The value of [`Plan::tls`] with which the control ended.
    pub tls: Option<CertificateScope>,
}

impl ControlRequests {
    /// Saves a run of a program that uses TLS from starting over at its first handshake.
    pub(super) fn with_trust(&self, mut case: RunSpec) -> RunSpec {
        Arc::make_mut(&mut case.plan).set_tls(self.tls);
        case
    }

    /// Returns the kind of the request with this label, or else its command.
    pub(super) fn pattern_of<'a>(&'a self, label: &'a str) -> &'a str {
        let patterns = self.kinds.iter().map(|kind| &*kind.pattern);
        patterns
            .filter(|pattern| RequestTrigger::matches_label(pattern, label))
            .max_by_key(|pattern| pattern.len())
            .or(label.split(' ').next())
            .unwrap_or(label)
    }
}

/// Groups requests by their command and the pattern of their key.
fn group(requests: &[ProgramRequest]) -> BTreeMap<String, Vec<&ProgramRequest>> {
    let mut by_command = BTreeMap::<_, Vec<_>>::new();
    for request in requests {
        by_command
            .entry(request.label(""))
            .or_default()
            .push(request);
    }

    let mut by_pattern = BTreeMap::<_, Vec<_>>::new();
    for alike in by_command.into_values() {
        // Each command gets the finest patterns of which there are not too many.
        let keys: BTreeSet<&str> = alike.iter().map(|request| &*request.key).collect();
        let are_few = |patterns: &BTreeMap<&str, String>| {
            patterns.values().collect::<BTreeSet<_>>().len() <= MAX_PATTERNS
        };
        let patterns = (1..=MAX_DEPTH)
            .rev()
            .map(|depth| patterns_of_keys(&keys, depth))
            .find(are_few)
            .unwrap_or_else(|| patterns_of_keys(&keys, 0));

        for request in alike {
            by_pattern
                .entry(request.label(&patterns[&*request.key]))
                .or_default()
                .push(request);
        }
    }
    by_pattern
}

/// Returns the kinds of request in a control run (one without faults) that ended at `end`, the
/// riskiest first. Also returns the patterns of the shutdown, which would follow any failover that
/// is placed at them. A kind without a request that `may_be_example` counts as one of those.
pub(super) fn kinds(
    requests: &[ProgramRequest],
    may_be_example: impl Fn(&ProgramRequest) -> bool,
    load_until: Time,
    end: Time,
) -> (Vec<RequestKind>, Vec<String>) {
    let started = requests.first().map_or(Time::ZERO, |first| first.sent_at) + WARM_UP;
    let is_late = |time: Time| time >= started && time + WIND_DOWN > load_until;
    // A short job or a test suite ends before the load does.
    let is_long_running = is_late(end);

    let mut kinds = Vec::new();
    let mut late = Vec::new();
    for (pattern, alike) in group(requests) {
        // The best example follows the program's start, and has succeeded.
        let example = alike
            .into_iter()
            .filter(|request| !is_late(request.sent_at) && may_be_example(request))
            .min_by_key(|request| (request.sent_at < started, request.failed_or_empty));
        let Some(example) = example else {
            late.push(pattern);
            continue;
        };

        let is_after_start = example.sent_at >= started;
        kinds.push(RequestKind {
            pattern,
            example: example.clone(),
            not_before: is_after_start.then_some(Duration::millis(started.nanos() / 1_000_000)),
            works_until: is_long_running.then_some(Time(load_until.0 - WIND_DOWN.0)),
            is_setup: is_long_running && !is_after_start,
        });
    }

    kinds.compact_sort_by_key(|kind| {
        (
            kind.is_setup,
            kind.example.failed_or_empty,
            kind.example.risk,
        )
    });
    (kinds, late)
}

/// Returns whether a program gave up a kind of its regular work before it got `SIGTERM`.
pub(super) fn has_wound_down(control: &Plan) -> bool {
    let log = RequestLog::of(control);
    let load_until = control.limits.load_until;
    let (kinds, _) = kinds(log.requests(), |_| true, load_until, last_contact(control));

    let mut work = kinds.iter().filter(|kind| !kind.is_setup);
    work.any(|kind| {
        let rhythm = log.rhythm(&kind.pattern);
        rhythm.has_ceased_by(control.program_deadline())
    })
}

/// Returns the labels of the requests that occur exactly twice.
pub(super) fn pairs_among(requests: &[ProgramRequest]) -> BTreeSet<String> {
    let mut counts = BTreeMap::<String, u64>::new();
    for request in requests {
        *counts.entry(request.label(&request.key)).or_default() += 1;
    }
    counts.retain(|_, count| *count == 2);
    counts.into_keys().collect()
}

/// Returns whether a replica served a request in a run without faults.
pub(super) fn is_served_by_replica(plan: &Plan, request: &ProgramRequest) -> bool {
    let is_at_replica = request.node.is_some_and(|node| plan.root_of(node) != node);
    is_at_replica && !request.is_refused
}

/// One failover at one stage of one kind of request.
pub(super) struct Combination<'a> {
    pub program: usize,
    pub failover: FailoverKind,
    pub kind: &'a RequestKind,
    pub control: &'a ControlRequests,
    /// A saved scenario, whose steps replace those of the catalogue.
    pub saved: Option<&'a Plan>,
    pub stage: RequestStage,
    /// True if the failover is under way at the program's first request, whatever its kind and stage.
    pub precedes_program: bool,
    /// True if it runs whatever the size of the test. [`schedule`](super::schedule) sets it.
    pub is_fixed: bool,
}

impl<'a> Combination<'a> {
    /// Returns the combinations of a failover, the most revealing first.
    pub(super) fn all(
        program: usize,
        failover: FailoverKind,
        control: &'a ControlRequests,
    ) -> Vec<Self> {
        let properties = failover.properties();
        let is_at_replica = properties.start == FailoverStart::AtReplicaRequest;
        let kinds = if is_at_replica {
            &control.replica_kinds
        } else {
            &control.kinds
        };

        let mut all = Vec::new();
        for &stage in properties.stages {
            for kind in kinds {
                // Nothing depends on the reply of a request that failed or found its queue empty.
                let is_possible =
                    stage == RequestStage::BeforeExecution || !kind.example.failed_or_empty;
                if is_possible {
                    all.push(Combination {
                        program,
                        failover,
                        kind,
                        control,
                        saved: None,
                        stage,
                        precedes_program: false,
                        is_fixed: false,
                    });
                }
            }
        }
        if properties.drops_reply {
            // A script may be harmless to repeat, as an unlock is, so a plain write explains the row.
            all.compact_sort_by_key(|combination| {
                (combination.kind.example.risk, combination.kind.is_script())
            });
        }
        all.compact_sort_by_key(Combination::is_at_start);

        // A program that uses a replica only while it starts does not depend on it.
        if is_at_replica {
            all.retain(|combination| !combination.is_at_start());
        }

        if all.first().is_some_and(Combination::has_own_timeline) {
            all.truncate(1);
        }

        if properties.precedes_program
            && let Some(first) = all.first()
        {
            all.push(Combination {
                precedes_program: true,
                ..*first
            });
        }
        all
    }

    /// Returns whether no request triggers it, because it is a drill's own fault, or has none.
    pub(super) fn has_own_timeline(&self) -> bool {
        matches!(
            self.failover.properties().start,
            FailoverStart::OwnTimeline | FailoverStart::Never
        )
    }

    /// Returns whether the failover is meant for an established subscription.
    fn follows_subscription(&self) -> bool {
        self.kind.is_setup
            && self.kind.example.risk == RequestRisk::Subscribes
            && self.stage == RequestStage::AfterReply
    }

    /// Returns whether the failover meets the program while it starts.
    pub(super) fn is_at_start(&self) -> bool {
        if self.precedes_program {
            // A short job or a test suite has no start-up that is apart from its work.
            return self.kind.works_until.is_some();
        }
        self.kind.is_setup && !self.follows_subscription() && !self.has_own_timeline()
    }

    /// Returns the scenario, and the time until which the program should work in it.
    pub(super) fn scenario(
        &self,
        deployment: &TestDeployment,
        script: &FailoverScript,
    ) -> (ScenarioDraft, Option<Time>) {
        let kind = self.kind;
        let observation = self.observation_time();

        if self.failover == FailoverKind::NoFault {
            return (deployment.control(), kind.works_until);
        }
        if self.has_own_timeline() {
            // The program starts so that the drill's fault meets it at this request, or after its
            // start-up if it sends the request only then.
            let mut meeting_point = kind.example.sent_at;
            if kind.is_setup {
                meeting_point += WARM_UP;
            }
            let arrival = deployment.arrival_for_drill(meeting_point);
            let works_until = kind
                .works_until
                .map(|until| Time(until.0 - PROGRAM_START.0) + arrival);
            return (deployment.own_scenario(arrival, observation), works_until);
        }

        let trigger = self.trigger(&deployment.plan);
        let start = trigger.at.map_or(kind.example.sent_at, |at| Time(at.0));
        let mut scenario = deployment.scenario(self.failover, script, &trigger, start, observation);
        if self.repeats_script_at_successor() {
            deployment.add_spare_replica(&mut scenario, kind.example.node.unwrap_or(NodeId(0)));
        }
        if let Some(saved) = self.saved {
            self.use_saved_steps(&mut scenario, saved, &trigger, observation);
        }
        (scenario, kind.works_until)
    }

    /// Returns whether the primary dies between a script and its reply, so that a resend meets another node.
    fn repeats_script_at_successor(&self) -> bool {
        let command = &self.kind.example.command;
        let is_script = command.starts_with("EVAL") || command.starts_with("FCALL");
        is_script && self.failover == FailoverKind::Crash && self.stage == RequestStage::BeforeReply
    }

    /// Returns the time or the condition with which the failover begins.
    fn trigger(&self, plan: &Plan) -> StepSpec {
        if self.precedes_program {
            let nanos = self
                .control
                .first_request_at
                .0
                .saturating_sub(HAND_OVER_LEAD.0);
            return StepSpec {
                at: Some(Duration::millis(nanos / 1_000_000)),
                ..StepSpec::default()
            };
        }

        let kind = self.kind;
        let mut when = TriggerSpec {
            request: Some(kind.pattern.clone()),
            stage: Some(self.stage),
            ..TriggerSpec::default()
        };
        // The primary may serve the same kind of request.
        if self.failover.properties().start == FailoverStart::AtReplicaRequest
            && let Some(replica) = kind.example.node
        {
            plan.node_name(replica).clone_into(&mut when.node);
        }

        StepSpec {
            when: Some(when),
            not_before: kind.not_before,
            // The delay lets a subscription become established before the fault.
            after: self.follows_subscription().then_some(WARM_UP),
            ..StepSpec::default()
        }
    }

    /// Returns the scripts to try, until one of them meets the program.
    pub(super) fn scripts(&self, deployment: &TestDeployment) -> Vec<FailoverScript> {
        let script = if self.precedes_program {
            deployment.script_without_request(self.failover)
        } else if self.saved.is_some() {
            deployment.script(self.failover).ok()
        } else {
            return deployment.aimed_scripts(self.failover);
        };
        script.into_iter().collect()
    }

    /// Returns the time for which the load continues after the faults have healed, in whole seconds.
    fn observation_time(&self) -> Duration {
        // A slow timer needs one period to fail, and further ones to show whether it goes on.
        let longest = self
            .control
            .regular_work
            .iter()
            .map(|rhythm| rhythm.longest_gap.times(3))
            .fold(Duration::secs(8), Ord::max)
            .min(Duration::secs(600));
        Duration::secs(longest.0 / 1_000_000_000)
    }

    /// Gives `scenario` the timeline and phases of `saved`, with `trigger` in place of its request.
    fn use_saved_steps(
        &self,
        scenario: &mut ScenarioDraft,
        saved: &Plan,
        trigger: &StepSpec,
        observation: Duration,
    ) {
        let mut steps = steps::read(saved);
        let mut delay = Duration::ZERO;
        for step in &mut steps {
            let waits_for_request = step
                .when
                .as_ref()
                .is_some_and(|when| when.request.is_some());
            if waits_for_request || (self.precedes_program && step.at.is_some()) {
                let saved_start = step.at.or(step.not_before).unwrap_or(PROGRAM_START);
                let start_ns = trigger.at.map_or(self.kind.example.sent_at.0, |at| at.0);
                let later_ns = start_ns.saturating_sub(saved_start.0);
                delay = Duration::secs(later_ns / 1_000_000_000);
                *step = StepSpec {
                    action: step.action.take(),
                    ..trigger.clone()
                };
            }
        }
        scenario.set_timeline(&steps);

        // The saved fault may be a prolonged one, so its phases move with the request.
        let faults_until = Duration(saved.limits.heal_at.0) + delay;
        let load_until =
            (Duration(saved.limits.load_until.0) + delay).max(faults_until + observation);
        scenario.set_phase(RunPhase::FaultsUntil, faults_until);
        scenario.set_phase(RunPhase::LoadUntil, load_until);
    }
}
