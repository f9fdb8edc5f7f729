//! The origin of a bad state of the servers: the party that caused it, and the reason why it lasts.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::{CheckId, Finding, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::text::truncate;
use rebound_sim::valkey::{ErrorKind, NodeId};
use rebound_view::{count, grouped};

use super::failures::{error_code, times};
use super::recording::OutageRecorder;
use super::refusals::Refusals;
use super::report::{ExplainedOutage, FindingOrigin};
use super::state::{DeploymentState, ProcessState};

/// The longest quotation from a log.
const MAX_QUOTED: usize = 200;

/// Returns whether a finding reports a state whose origin is sought.
pub(super) fn is_about_state(finding: &Finding) -> bool {
    matches!(
        finding.check,
        CheckId::NoPrimary | CheckId::TwoPrimaries | CheckId::OrphanedReplica
    )
}

/// A bad state at its last instant.
struct BadState<'a> {
    state: DeploymentState<'a>,
    refusals: &'a Refusals,
    since: Time,
    until: Time,
    /// It lasts until the end of the run.
    is_final: bool,
}

/// Returns the origins of the findings, as far as the run shows them.
pub(super) fn find(
    plan: &Plan,
    recorder: &OutageRecorder<'_>,
    report: &RunReport,
    outages: &[ExplainedOutage],
) -> Vec<FindingOrigin> {
    let explain = |(index, finding): (usize, &Finding)| {
        let data = finding.data.as_ref().filter(|_| is_about_state(finding))?;
        let (node, (since, until)) = data.node.zip(data.period)?;
        let mut state = DeploymentState::new(plan);
        let last_instant = Time(until.0.saturating_sub(1));
        state.advance(
            last_instant,
            &mut &recorder.events[..],
            &mut &recorder.annotations[..],
        );
        let bad = BadState {
            state,
            refusals: &recorder.refusals,
            since,
            until,
            is_final: until.nanos() >= report.virtual_ns,
        };
        let (summary, sentences) = if finding.check == CheckId::TwoPrimaries {
            bad.explain_two_primaries(node)?
        } else if finding.check == CheckId::OrphanedReplica {
            bad.explain_orphan(node)?
        } else {
            (None, bad.explain_no_primary(node, outages))
        };
        let why = sentences
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(" ");
        let final_state = summary.filter(|_| bad.is_final);
        (!why.is_empty()).then_some(FindingOrigin {
            finding: index,
            final_state,
            why,
        })
    };
    report
        .findings
        .iter()
        .enumerate()
        .filter_map(explain)
        .collect()
}

/// The state as a clause, and the sentences that apply.
type SummaryAndSentences = (Option<String>, Vec<Option<String>>);

impl BadState<'_> {
    fn quote_complaint(&self, nodes: &[NodeId], is_about_shard: bool) -> Option<String> {
        let plan = self.state.plan;
        let mut hosts: Vec<HostId> = nodes.iter().map(|node| plan.node_host(*node)).collect();
        hosts.extend(
            plan.sentinels()
                .filter(|_| is_about_shard)
                .map(|id| plan.sentinel_host(id)),
        );
        let &super::refusals::LoggedComplaint {
            host,
            ref line,
            gives_reason,
            ..
        } = self
            .refusals
            .last_complaint(&hosts, self.since, self.until)?;
        // Every replica of a dead primary logs that it cannot connect.
        if is_about_shard && !gives_reason {
            return None;
        }
        let line = truncate(line.trim_end_matches('.'), MAX_QUOTED);
        Some(format!("{} logged \"{line}\".", plan.names().host(host)))
    }

    /// Leaves out what the phases of `outages` say.
    fn explain_no_primary(&self, node: NodeId, outages: &[ExplainedOutage]) -> Vec<Option<String>> {
        let state = &self.state;
        let shard = state.node(node).shard;
        let mut phases = outages.iter().flat_map(|outage| &outage.phases);
        let stage = state
            .why_no_primary(shard)
            .filter(|stage| self.is_final && !phases.any(|phase| phase.why == stage.why));
        let members: Vec<NodeId> = state.shard_members(shard).map(|(id, _)| id).collect();
        vec![
            stage.map(|obstacle| format!("At the end, {}.", obstacle.why)),
            state
                .describe_reconfiguration(node)
                .filter(|_| state.node(node).demoted_at == Some(self.since)),
            self.quote_complaint(&members, true)
                .filter(|_| self.is_final),
        ]
    }

    fn explain_two_primaries(&self, node: NodeId) -> Option<SummaryAndSentences> {
        let state = &self.state;
        let mut primaries = state.primaries(state.node(node).shard);
        primaries.retain(|id| state.node(*id).process == ProcessState::Running);
        let is_monitored = |id: &NodeId| {
            state
                .running_sentinels()
                .any(|(_, sentinel)| sentinel.monitored == Some(*id))
        };
        let extra = *primaries
            .iter()
            .rfind(|id| !is_monitored(id))
            .or(primaries.last())?;
        let summary = format!("{} were primaries", state.list(&primaries));
        let sentences = vec![
            state.describe_reconfiguration(node),
            self.why_not_demoted(extra).filter(|_| self.is_final),
            self.quote_complaint(&[extra], true)
                .filter(|_| self.is_final),
        ];
        Some((Some(summary), sentences))
    }

    fn why_not_demoted(&self, extra: NodeId) -> Option<String> {
        let (state, name) = (&self.state, self.state.name(extra));
        let monitors = state
            .running_sentinels()
            .filter(|(_, sentinel)| sentinel.monitored == Some(extra));
        let monitors: Vec<String> = monitors
            .map(|(id, _)| state.plan.names().sentinel(id))
            .collect();
        if monitors.is_empty() {
            self.why_sentinels_ignore(extra, "demotes")
        } else {
            Some(format!(
                "{} still monitored {name} as the primary.",
                monitors.join(" and ")
            ))
        }
    }

    /// Says why no Sentinel sends `REPLICAOF` to a node.
    fn why_sentinels_ignore(&self, node: NodeId, verb: &str) -> Option<String> {
        let (state, plan, name) = (&self.state, self.state.plan, self.state.name(node));
        plan.sentinel.as_ref()?;
        let sentinels = || state.running_sentinels();
        let mut aware = sentinels()
            .filter(|(_, sentinel)| sentinel.may_list(node))
            .peekable();
        let reason = if sentinels().next().is_none() {
            "No Sentinel was running".to_owned()
        } else if let Some(refusal) = state.describe_refusal(plan.node_host(node)) {
            refusal
        } else if aware.peek().is_some() {
            if !aware.all(|(_, sentinel)| sentinel.sdown_nodes.contains(&node)) {
                return None;
            }
            format!(
                "The Sentinels had {name} marked down{}",
                state.despite_running(node)
            )
        } else {
            let mut records = plan.dns().records.iter();
            let record = records.find(|record| record.process() == Some(InstanceId::Node(node)));
            let lacked_record = sentinels().all(|(id, sentinel)| {
                (record.zip(sentinel.relisted)).is_some_and(|(record, (at, _))| {
                    self.refusals
                        .lacked_record(plan.sentinel_host(id), &record.name, at)
                })
            });
            let (_, event) = sentinels()
                .filter_map(|(_, sentinel)| sentinel.relisted)
                .max_by_key(|(at, _)| *at)?;
            let dns = if lacked_record {
                ", when its name had no DNS record"
            } else {
                ""
            };
            format!(
                "The Sentinels have not listed {name} as a replica since {}{dns}",
                event.name()
            )
        };
        Some(format!("{reason}, so none {verb} it."))
    }

    fn explain_orphan(&self, replica: NodeId) -> Option<SummaryAndSentences> {
        let state = &self.state;
        let upstream = state.resolve(state.node(replica).primary?);
        let running = upstream.filter(|node| state.is_running(*node));
        let reason = match running {
            Some(primary) => self.describe_syncs(replica, primary),
            None => self.why_sentinels_ignore(replica, "reconfigures"),
        };
        let nodes: Vec<NodeId> = [replica].into_iter().chain(running).collect();
        let sentences = vec![
            state.describe_reconfiguration(replica),
            reason,
            self.quote_complaint(&nodes, false),
        ];
        Some((
            Some(format!("{} did not replicate", state.name(replica))),
            sentences,
        ))
    }

    fn describe_syncs(&self, replica: NodeId, primary: NodeId) -> Option<String> {
        let plan = self.state.plan;
        let (name, upstream) = (self.state.name(replica), self.state.name(primary));
        let attempts = self.refusals.sync_attempts(plan, replica, primary);
        let Some((error, rejected)) = attempts.rejected else {
            let closed = self.state.node(replica).buffer_overflows;
            return (closed > 0).then(|| {
                format!(
                    "Its link exceeded client-output-buffer-limit {}.",
                    times(closed)
                )
            });
        };
        let all = count(attempts.dials, "attempt");
        let share = if rejected == attempts.dials && rejected > 1 {
            format!("all {all}")
        } else {
            format!("{} of {all}", grouped(rejected))
        };
        let resyncs = if attempts.granted == 0 {
            ", and began no resync"
        } else {
            ""
        };

        let hint = (error == ErrorKind::NoAuth && !attempts.has_sent_password)
            .then(|| format!(": {name} has no masterauth (primaryauth)"));
        Some(format!(
            "{upstream} refused {share} with {}{resyncs}{}.",
            error_code(error),
            hint.unwrap_or_default()
        ))
    }
}
