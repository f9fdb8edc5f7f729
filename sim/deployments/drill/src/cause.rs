//! The causes of a drill's harm, from the findings and the diagnosed outages of its runs.

use std::collections::BTreeMap;
use std::ops::Range;

use itertools::Itertools;
use rebound_batch::explain::{ClientRemedy, ExplainedOutage, OutagePhase, OutagePhaseCause};
use rebound_engine::Time;
use rebound_sim::results::{Cause, CheckId, Finding, Owner};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{NodeId, Persistence, Role};
use rebound_trial::catalogue::{FailoverKind, StoppedProcesses};
use rebound_trial::figures::OutageLength;
use rebound_trial::measure::MeasuredTrial;
use rebound_trial::observation::TrialRun;
use rebound_trial::site::replicas_of;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::settings::SECOND;

/// The last part of an outage without a recovery. Its obstacle is the one that would have stayed.
const FINAL_PART_NS: u64 = 10 * SECOND;

/// A primary with which a drill clearly does more harm than with another one.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DecidingPrimary {
    /// The server.
    pub server: String,
    /// The value of `--position` that makes it the primary.
    pub position: usize,
    /// True if the inputs show it as a replica, so that the harm takes an earlier failover.
    pub is_successor: bool,
    /// The settings in which it differs from a server that does better, as far as reruns show that
    /// they decide the harm.
    pub settings: Vec<String>,
    /// The same as a sentence, which is empty if there are none.
    pub difference: String,
}

/// The cause of a loss or an outage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum RiskCause {
    /// A node restarted without the writes. If `is_copied`, it stayed the primary of running replicas.
    Restart {
        source: RestartSource,
        is_copied: bool,
    },
    /// A node that lacked the data became the primary.
    StalePrimary,
    /// The old primary accepted writes that its successor did not get.
    TwoPrimaries,
    /// The primary died before it had replicated the writes.
    Unreplicated,
    /// The node that took over was not replicating when the primary stopped. It was down, had no
    /// link, or was a replica of `followed`.
    DetachedSuccessor {
        successor: String,
        followed: Option<String>,
    },
    /// One shard had more promotions than the drill's faults explain.
    RepeatedFailovers { promotions: usize },
    /// The hosts of all nodes were down together.
    SharedHost,
    /// The primary has no replica.
    NoReplica,
    /// There is no Sentinel, cluster or managed service.
    NoAutomaticFailover,
    /// The quorum exceeds the number of Sentinels.
    ImpossibleQuorum { quorum: usize, sentinels: usize },
    /// Fewer than three primaries have slots, and so a vote.
    FewVoters { voters: usize },
    /// All nodes of a cluster restarted together at new addresses, and never met again.
    NewAddresses,
    /// The main phase of the outage, with the servers' setting that governs it.
    Obstacle {
        clause: String,
        setting: Option<String>,
        is_of_client: bool,
        client_remedy: Option<ClientRemedy>,
    },
    /// A mistake in the inputs that no run reproduces, with its fix.
    Mistake { text: String },
    /// A node with `replica-read-only no` accepted writes while another was the primary.
    WritableReplica { replica: String },
    /// Two nodes accepted writes, although the run had no promotion.
    RivalPrimary,
    /// The finding of a bounce, with the name of its cause and its explanation.
    Bounce {
        cause: String,
        owner: Owner,
        why: String,
    },
}

impl RiskCause {
    pub(crate) fn of_phase(phase: &OutagePhase) -> RiskCause {
        RiskCause::Obstacle {
            clause: phase.why.clone(),
            setting: phase.setting.clone(),
            is_of_client: phase.owner == Some(Owner::Client),
            client_remedy: phase.remedy,
        }
    }

    /// Returns whether it follows from the hosts and the volumes, whatever the settings are.
    pub fn needs_no_setting(&self) -> bool {
        matches!(
            self,
            Self::SharedHost
                | Self::Restart {
                    source: RestartSource::NoVolume,
                    ..
                }
        )
    }

    /// Returns whether the deployment cannot fail over in any drill.
    pub(crate) fn rules_out_failover(&self) -> bool {
        matches!(
            self,
            Self::NoReplica
                | Self::NoAutomaticFailover
                | Self::ImpossibleQuorum { .. }
                | Self::FewVoters { .. }
        )
    }
}

/// The data with which a node restarts.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RestartSource {
    NoVolume,
    NothingSaved,
    Snapshot,
    AppendOnlyFile,
}

impl RestartSource {
    pub(crate) fn of(plan: &Plan, index: usize) -> RestartSource {
        let config = &plan.nodes[index].config;
        let never_saves = config
            .save
            .as_ref()
            .is_some_and(|points| points.to_string().is_empty());

        if plan.loses_volume(InstanceId::Node(NodeId(index as u16)), false) {
            Self::NoVolume
        } else if config.persistence == Persistence::None {
            Self::NothingSaved
        } else if config.has_append_only_file() {
            Self::AppendOnlyFile
        } else if never_saves {
            Self::NothingSaved
        } else {
            Self::Snapshot
        }
    }
}

/// The causes in the worst runs of a drill. Each is null if the runs do not show one.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct DrillCauses {
    /// The cause of the lost writes.
    pub loss: Option<RiskCause>,
    /// The cause of the outage, or of a missing failover.
    pub outage: Option<RiskCause>,
    /// The cause of a bounce. One that the servers own comes first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bounce: Option<RiskCause>,
    /// The most promotions in one shard, if the drill's faults do not explain them.
    pub repeated_failovers: Option<usize>,
    /// True if a replica should have been promoted, and none was.
    pub lacks_failover: bool,
    /// The nanoseconds for which the fault itself rules out any service.
    pub imposed_outage_ns: u64,
    /// Present if the servers differ, and the loss depends on which of them is the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary_of_loss: Option<DecidingPrimary>,
    /// The same for the outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary_of_outage: Option<DecidingPrimary>,
}

impl DrillCauses {
    /// Examines the `trials` of all seeds and positions, of which there is at least one.
    pub(crate) fn find(drill: FailoverKind, trials: &[&MeasuredTrial]) -> DrillCauses {
        let imposed = if drill.stops() == StoppedProcesses::All {
            trials[0].runs[0].plan.nodes[0].config.boot
        } else {
            drill.properties().imposed_outage
        };

        // `rev` makes `max_by_key` pick the first among equals.
        let all = || trials.iter().rev();
        let worst_loss =
            all().max_by_key(|trial| (trial.figures.loses_old_data, trial.figures.lost_span_ns));
        let worst_outage = all().max_by_key(|trial| trial.figures.outage().severity());

        DrillCauses {
            loss: worst_loss.and_then(|trial| of_loss(drill, trial)),
            outage: worst_outage.and_then(|trial| of_outage(drill, trial, imposed.0)),
            bounce: of_bounce(trials),
            repeated_failovers: all()
                .filter_map(|trial| repeated_failovers(drill, &trial.runs[0]))
                .max(),
            lacks_failover: all().any(|trial| lacks_failover(drill, trial)),
            imposed_outage_ns: imposed.0,
            primary_of_loss: None,
            primary_of_outage: None,
        }
    }
}

pub(crate) fn has_promotion(trial: &MeasuredTrial) -> bool {
    trial
        .runs
        .iter()
        .any(|run| !run.events.promotions.is_empty())
}

pub(crate) fn lacks_failover(drill: FailoverKind, trial: &MeasuredTrial) -> bool {
    let is_expected = trial.intent.moves_primary || drill.properties().fails_back;
    is_expected && trial.runs[0].report.stopped.is_none() && !has_promotion(trial)
}

fn repeated_failovers(drill: FailoverKind, run: &TrialRun) -> Option<usize> {
    // A rollout can stop each new primary in turn.
    let expected = if drill.stops().is_replacement() {
        run.plan.nodes.len()
    } else if drill.properties().fails_back {
        2
    } else {
        1
    };

    let shards = run
        .events
        .promotions
        .iter()
        .map(|node| run.plan.shard_of(*node));
    let (most, _) = shards.sorted().dedup_with_count().max()?;
    (most > expected).then_some(most)
}

pub(crate) fn of_loss(drill: FailoverKind, trial: &MeasuredTrial) -> Option<RiskCause> {
    let run = trial.runs.iter().find(|run| run.report.writes.lost > 0)?;
    let oldest = run.finding(CheckId::LostWrite)?;
    let is_old = trial.figures.loses_old_data;
    if !is_old && let Some(promotions) = repeated_failovers(drill, run) {
        return Some(RiskCause::RepeatedFailovers { promotions });
    }

    // The oldest write explains a loss of old data, and the most frequent cause any other.
    let counts = run.report.causes.get(CheckId::LostWrite.name())?;
    let (most_frequent, _) = counts.iter().max_by_key(|(_, count)| count.findings)?;
    let name = if is_old { &oldest.cause } else { most_frequent };
    let cause = Cause::named(CheckId::LostWrite, name)?;
    let is_failover = matches!(cause, Cause::TwoHistories | Cause::Promotion | Cause::Force);

    let has_successor = !run.events.promotions.is_empty();
    let is_taken_over = has_successor && (is_failover || cause == Cause::Crash);

    if cause == Cause::Restart {
        let mut nodes = run.plan.nodes.iter();
        let node = nodes.position(|node| oldest.node.as_ref() == Some(&node.name));
        let restarts_all = drill.stops().is_replacement() || run.events.has_lost_all_hosts;
        Some(RiskCause::Restart {
            source: RestartSource::of(&run.plan, node?),
            is_copied: has_replica(&run.plan) && !restarts_all && !has_promotion(trial),
        })
    } else if cause == Cause::Snapshot || (is_old && is_taken_over) {
        Some(RiskCause::StalePrimary)
    } else if is_failover {
        let mut findings = run.report.findings.iter();
        let example =
            findings.find(|found| found.check == CheckId::LostWrite && found.cause == *name);
        of_two_writers(run, example?)
    } else {
        // The links of the replicas are compared only when one of them takes over.
        is_taken_over.then(|| of_crash(run))
    }
}

fn of_bounce(trials: &[&MeasuredTrial]) -> Option<RiskCause> {
    let runs = trials.iter().flat_map(|trial| &trial.runs);
    let bounces = runs.flat_map(|run| {
        let findings = run.report.findings.iter();
        let bounces = findings.filter(|finding| finding.check == CheckId::Bounce);
        bounces.map(|finding| (finding, run.report.hops.total))
    });

    // `rev` makes `max_by_key` pick the first among equals.
    let (finding, _) = bounces
        .rev()
        .max_by_key(|(finding, hops)| (finding.owner() == Owner::Servers, *hops))?;
    Some(RiskCause::Bounce {
        cause: finding.cause.clone(),
        owner: finding.owner(),
        why: finding.why.clone(),
    })
}

/// Explains a write that one node has acknowledged, and that another primary never had.
fn of_two_writers(run: &TrialRun, loss: &Finding) -> Option<RiskCause> {
    let writer = loss.data.as_ref()?.node?;
    let at = Time(loss.at_ns);
    let node = &run.plan.nodes[usize::from(writer.0)];

    // A node that is read-only as a replica can have acknowledged the write only as a primary.
    if !node.config.replica_read_only && run.role_at(writer, at)? == Role::Replica {
        let replica = node.name.clone();
        return Some(RiskCause::WritableReplica { replica });
    }

    let is_peer =
        |id: &NodeId| *id != writer && run.plan.shard_of(*id) == run.plan.shard_of(writer);
    if run.events.promotions.iter().any(is_peer) {
        return Some(RiskCause::TwoPrimaries);
    }

    let mut peers = (0..).map(NodeId).take(run.plan.nodes.len()).filter(is_peer);
    let has_rival = peers.any(|id| run.role_at(id, at) == Some(Role::Primary));
    (has_rival && run.events.promotions.is_empty()).then_some(RiskCause::RivalPrimary)
}

/// Only a replica with a working link can have missed just the primary's last writes.
fn of_crash(run: &TrialRun) -> RiskCause {
    let name = |id: NodeId| run.plan.nodes[usize::from(id.0)].name.clone();
    match run.events.detached_successor {
        Some(detached) => RiskCause::DetachedSuccessor {
            successor: name(detached.node),
            followed: detached.followed.map(name),
        },
        None => RiskCause::Unreplicated,
    }
}

/// A drill strikes the first node.
fn has_replica(plan: &Plan) -> bool {
    replicas_of(plan, NodeId(0)).next().is_some()
}

fn of_outage(drill: FailoverKind, trial: &MeasuredTrial, imposed_ns: u64) -> Option<RiskCause> {
    let length = trial.figures.outage();
    let first = &trial.runs[0];
    let awaits_restart =
        length == OutageLength::UntilRestarted || (drill.is_rolling() && length.ends());
    let waits_for_node = awaits_restart && !has_promotion(trial);
    if (waits_for_node || lacks_failover(drill, trial))
        && let Some(cause) = of_topology(first)
    {
        return Some(cause);
    }

    let restarts_all = drill.stops() == StoppedProcesses::All;
    if restarts_all && length == OutageLength::NeverEnds && moves_whole_cluster(&first.plan) {
        return Some(RiskCause::NewAddresses);
    }

    let (run, outage) = trial
        .runs
        .iter()
        .flat_map(|run| run.outages.iter().map(move |outage| (run, outage)))
        .max_by_key(|(_, outage)| (!outage.ended, outage.length_ns()))?;
    let before = |end: u64| end.saturating_sub(FINAL_PART_NS)..end;
    let period = if length.ends_with_fault() {
        before(run.plan.limits.heal_at.0.min(outage.until_ns))
    } else if length.needs_repair() {
        before(run.plan.limits.load_until.0)
    } else {
        outage.since_ns + imposed_ns..outage.until_ns
    };

    let phase = main_phase(outage, period).or_else(|| main_phase(outage, 0..u64::MAX))?;

    // That a client sent nothing is no reason why it was not served.
    (phase.cause != OutagePhaseCause::Idle).then(|| RiskCause::of_phase(phase))
}

fn moves_whole_cluster(plan: &Plan) -> bool {
    let restarts = plan.restart_changes();
    let moves = restarts.filter(|(_, changes)| changes.address.is_some());
    plan.cluster.is_some() && plan.nodes.len() > 1 && moves.count() >= plan.nodes.len()
}

/// Returns the reason why no run of this deployment could have failed over.
fn of_topology(run: &TrialRun) -> Option<RiskCause> {
    let plan = &run.plan;
    if plan.platform.is_some() {
        return (!has_replica(plan)).then_some(RiskCause::NoReplica);
    }

    if let Some(cluster) = &plan.cluster {
        let voters = cluster
            .slots
            .iter()
            .filter(|slots| !slots.is_empty())
            .count();
        if voters < 3 {
            return Some(RiskCause::FewVoters { voters });
        }
    }

    let sentinels = plan.sentinels().count();
    if !has_replica(plan) {
        Some(RiskCause::NoReplica)
    } else if sentinels == 0 && plan.cluster.is_none() {
        Some(RiskCause::NoAutomaticFailover)
    } else if sentinels > 0 && plan.lowest_quorum() as usize > sentinels {
        let quorum = plan.lowest_quorum() as usize;
        Some(RiskCause::ImpossibleQuorum { quorum, sentinels })
    } else {
        run.events
            .has_lost_all_hosts
            .then_some(RiskCause::SharedHost)
    }
}

/// Returns a phase with the obstacle that takes the most of `period`.
pub(crate) fn main_phase(outage: &ExplainedOutage, period: Range<u64>) -> Option<&OutagePhase> {
    let overlap = |phase: &OutagePhase| {
        let end = period.end.min(phase.since_ns + phase.length_ns);
        end.saturating_sub(period.start.max(phase.since_ns))
    };

    let phases = outage.phases.iter().filter(|phase| overlap(phase) > 0);
    let mut totals = BTreeMap::<_, u64>::new();
    for phase in phases.clone() {
        *totals.entry(phase.obstacle).or_default() += overlap(phase);
    }

    // Of two obstacles that took equally long, the one that ends later is chosen.
    let main = phases.clone().max_by_key(|phase| totals[&phase.obstacle])?;
    phases
        .filter(|phase| phase.obstacle == main.obstacle)
        .max_by_key(|phase| overlap(phase))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_main_phase_does_not_depend_on_the_sentences() {
        for sentences in [["x", "y", "x"], ["x", "y", "z"], ["z", "z", "a"]] {
            let phase = |index: usize, since: u64, length: u64, obstacle: &str| {
                json!({
                    "since_ns": since, "length_ns": length, "cause": "no-primary",
                    "obstacle": obstacle, "why": sentences[index],
                })
            };
            let outage: ExplainedOutage = serde_json::from_value(json!({
                "group": "app", "client": "app/0", "of_writes": true, "ended": true,
                "since_ns": 0, "until_ns": 12,
                "phases": [phase(0, 0, 4, "1"), phase(1, 4, 5, "2"), phase(2, 9, 3, "1")],
            }))
            .unwrap();

            assert_eq!(main_phase(&outage, 0..12), Some(&outage.phases[0]));
            assert_eq!(main_phase(&outage, 3..12), Some(&outage.phases[1]));
            // Both obstacles take 3 ns of this period.
            assert_eq!(main_phase(&outage, 6..12), Some(&outage.phases[2]));
        }
    }
}
