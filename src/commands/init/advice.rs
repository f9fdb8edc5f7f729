//! The conclusion of the drills: the worst harm, and the change that reduces it most.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_batch::compare::{ScenarioVariant, candidate_changes};
use rebound_import::drill::approximate;
use rebound_import::options::{DeploymentMode, FailoverKind, HostPlacement, RolloutPace};
use rebound_import::variation::Variation;
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_trial::figures::OutageLength;
use rebound_trial::measure::Trial;
use schemars::JsonSchema;
use serde::Serialize;

use super::harm::DrillHarm;
use super::rehearsal::{Rehearsal, answer};
use crate::arguments::RunArguments;
use crate::render::text::format::count;

/// The changes that get a run with all clients, if the better ones fail there.
const FINALISTS: usize = 3;

/// The worst harm of one kind.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillAdvice {
    /// The kind of harm.
    worst: HarmKind,
    /// The drill that does it.
    drill: String,
    /// Its answer.
    harm: DrillHarm,
    /// The number of changes that were tried.
    tried: usize,
    /// The best of them. Null if none helped.
    remedy: Option<DrillRemedy>,
}

/// A change, and its measured effect.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillRemedy {
    /// The change, as a phrase that follows "with".
    with: String,
    /// Its meaning and its cost, as sentences.
    details: String,
    /// The drill's answer after the change.
    harm: DrillHarm,
}

/// A kind of harm.
#[derive(Copy, Clone, Serialize, JsonSchema, strum::Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "lowercase")]
enum HarmKind {
    /// Lost writes.
    Loss,
    /// Time without service.
    Outage,
}

impl HarmKind {
    /// Returns whether `new` is clearly better than `old`, without a catastrophe of the other kind.
    fn improves(self, new: DrillHarm, old: DrillHarm) -> bool {
        new.loses_old_data <= old.loses_old_data
            && match self {
                HarmKind::Loss => {
                    2 * new.loss() < old.loss()
                        && new.outage().severity()
                            <= old.outage().worst(OutageLength::UntilHealed).severity()
                }
                HarmKind::Outage => new.recovers_clearly_before(old),
            }
    }
}

impl DrillAdvice {
    pub fn describe(&self) -> String {
        let remedy = match &self.remedy {
            Some(remedy) => format!(
                "With {}, it {}. {}",
                remedy.with,
                remedy.harm.describe(),
                remedy.details
            ),
            None if self.tried == 0 => "The model cannot try changes for this drill.".to_owned(),
            None => format!(
                "Rebound tried {}, and none clearly helps.",
                count(self.tried as u64, "change")
            ),
        };
        format!(
            "Worst {}: {} {}. {}",
            self.worst,
            self.drill,
            self.harm.describe(),
            remedy.trim_end()
        )
    }
}

/// Returns the advice for the worst loss and the worst outage, the more serious first.
pub fn conclude(
    rehearsal: &Rehearsal<'_>,
    harms: &[(FailoverKind, DrillHarm)],
) -> Result<Vec<DrillAdvice>, Error> {
    // Of the drills that lose old data, the last is a quick restart, which no failover prevents.
    let loss = harms
        .iter()
        .filter(|(_, harm)| harm.loss() > 0)
        .max_by_key(|(_, harm)| {
            if harm.loses_old_data {
                u64::MAX
            } else {
                harm.loss()
            }
        });
    // Of equal outages, that of the earlier drill counts, whose fault is the more common one.
    let outage = harms
        .iter()
        .rev()
        .filter(|(_, harm)| harm.outage() != OutageLength::Ns(0))
        .max_by_key(|(_, harm)| harm.outage().severity());
    let mut worst = [(HarmKind::Loss, loss), (HarmKind::Outage, outage)];
    if outage.is_some_and(|(_, harm)| harm.outage().needs_repair())
        && !loss.is_some_and(|(_, harm)| harm.loses_old_data)
    {
        worst.reverse();
    }
    let mut advice: Vec<_> = worst
        .into_iter()
        .filter_map(|(kind, case)| case.map(|&(drill, harm)| advise(rehearsal, kind, drill, harm)))
        .try_collect()?;
    advice.dedup_by_key(|advice| {
        (
            advice.drill.clone(),
            advice.remedy.as_ref().map(|remedy| remedy.with.clone()),
        )
    });
    Ok(advice)
}

/// A change, with the drill that has it.
struct Candidate {
    with: String,
    details: String,
    run: Trial,
}

/// Screens the changes with a light load on the model, and measures the best as the drill itself was.
fn advise(
    rehearsal: &Rehearsal<'_>,
    kind: HarmKind,
    drill: FailoverKind,
    harm: DrillHarm,
) -> Result<DrillAdvice, Error> {
    let mut screened = Vec::new();
    for candidate in candidates(rehearsal, drill)? {
        let result = approximate(&candidate.run)
            .map(|cheap| answer(&cheap, 0))
            .transpose()?
            .flatten();
        screened.extend(result.map(|result| (candidate, result)));
    }
    let mut advice = DrillAdvice {
        worst: kind,
        drill: drill.drill_name().to_owned(),
        harm,
        tried: screened.len(),
        remedy: None,
    };
    screened.retain(|(_, result)| kind.improves(*result, harm));
    for _ in 0..FINALISTS.min(screened.len()) {
        // A later candidate is a larger change, so it must be clearly better.
        let beats = |next: DrillHarm, best: DrillHarm| {
            kind.improves(next, best)
                || next.loss() <= best.loss() && HarmKind::Outage.improves(next, best)
        };
        let best = (1..screened.len()).fold(0, |best, next| {
            if beats(screened[next].1, screened[best].1) {
                next
            } else {
                best
            }
        });
        let (Candidate { with, details, run }, _) = screened.remove(best);
        if let Some(harm) = answer(&run, 0)?.filter(|new| kind.improves(*new, harm)) {
            advice.remedy = Some(DrillRemedy {
                with,
                details,
                harm,
            });
            break;
        }
    }
    Ok(advice)
}

fn candidates(rehearsal: &Rehearsal<'_>, drill: FailoverKind) -> Result<Vec<Candidate>, Error> {
    let Some(baseline) = rehearsal.vary(drill, &[]) else {
        return Ok(Vec::new());
    };
    let apply = |changes: &[&(&str, Variation)]| {
        let run = rehearsal.vary(
            drill,
            &changes
                .iter()
                .map(|(_, variation)| variation.clone())
                .collect_vec(),
        )?;
        (run.plan.written != baseline.plan.written).then(|| Candidate {
            with: changes.iter().map(|(name, _)| name).join(" and "),
            details: String::new(),
            run,
        })
    };
    let mut structural = structural_changes(&baseline.plan);
    structural.retain(|change| apply(&[change]).is_some());
    // One mistake can hide the effect of fixing another.
    let sets = [1, 2, structural.len()]
        .into_iter()
        .unique()
        .flat_map(|size| structural.iter().combinations(size));
    let mut all = sets.filter_map(|changes| apply(&changes)).collect_vec();
    let variant =
        |run: &Trial| ScenarioVariant::new(String::new(), run.plan.clone(), run.behaviour);
    let suggested = approximate(&baseline)
        .map(|cheap| candidate_changes(&variant(&cheap), RunArguments::DEFAULT_SEED))
        .transpose()?;
    all.extend(suggested.into_iter().flatten().filter_map(|candidate| {
        let change = &candidate.change;
        let settings = change
            .overrides
            .iter()
            .filter_map(|text| text.parse::<ScenarioOverride>().ok())
            .map(|setting| format!("`{} {}`", setting.key(), setting.value()))
            .unique()
            .join(" and ");
        Some(Candidate {
            with: if change.timeline.is_empty() {
                settings
            } else {
                "another procedure".to_owned()
            },
            details: format!("{} {}", change.description, change.cost),
            run: Trial {
                plan: candidate.apply(&variant(&baseline))?.plan,
                ..baseline
            },
        })
    }));
    Ok(all)
}

/// Returns the changes to the deployment itself that may apply to `plan`. Every version has them.
fn structural_changes(plan: &Plan) -> Vec<(&'static str, Variation)> {
    let configs = || plan.nodes.iter().map(|node| &node.config);
    let (sentinels, is_cluster) = (plan.sentinels().count(), plan.cluster.is_some());
    let replicas = plan
        .nodes
        .iter()
        .filter(|node| node.replica_of.is_some())
        .count();
    let lacks_volume = plan.written["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .chain([&*plan.written])
        .any(|section| section["config"]["persistence"] == "no-volume");
    let changes = [
        (
            sentinels > 0 && (sentinels < 3 || plan.lowest_quorum() as usize >= sentinels),
            "three Sentinels with a quorum of 2",
            Variation::set("sentinel:count=3 quorum=2"),
        ),
        (
            sentinels == 0 && !is_cluster,
            "three Sentinels",
            Variation::Mode(DeploymentMode::Sentinel),
        ),
        (
            replicas == 0,
            "a replica for each primary",
            Variation::Replicas(1),
        ),
        (
            replicas == 1 && configs().any(|config| config.min_replicas_to_write > 0),
            "a second replica",
            Variation::Replicas(2),
        ),
        (
            configs().any(|config| config.replica_priority == 0),
            "`replica-priority 100`",
            Variation::set("replica-priority=100"),
        ),
        (
            configs().any(|config| config.cluster_replica_no_failover),
            "`cluster-replica-no-failover no`",
            Variation::set("cluster-replica-no-failover=no"),
        ),
        (
            lacks_volume,
            "`appendonly yes` on a persistent volume",
            Variation::set("appendonly=yes persistence=last-sync"),
        ),
        (
            !lacks_volume && configs().any(|config| !config.appendonly),
            "`appendonly yes`",
            Variation::set("appendonly=yes"),
        ),
        (
            true,
            "the processes on separate hosts",
            Variation::Placement(HostPlacement::SeparateHosts),
        ),
        (
            true,
            "a readiness probe that waits for master_link_status:up",
            Variation::Pace(RolloutPace::InSync),
        ),
        (
            true,
            "the same requirepass, masterauth and auth-pass everywhere",
            Variation::SharedPassword,
        ),
    ];
    changes
        .into_iter()
        .filter_map(|(applies, name, variation)| applies.then_some((name, variation)))
        .collect()
}
