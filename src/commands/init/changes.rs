//! The changes that the advice tries, the smallest first.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_batch::compare::{ScenarioVariant, candidate_changes, procedure_changes};
use rebound_import::options::{DeploymentMode, FailoverKind, HostPlacement, RolloutPace};
use rebound_import::variation::{AssumedRange, Variation};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_trial::measure::Trial;
use rebound_trial::observation::is_probe;

use super::rehearsal::Rehearsal;

const SECOND_REPLICA: (&str, Variation) = ("a second replica", Variation::Replicas(2));

/// A change to the deployment, to its clients or to the steps of one drill.
#[derive(Clone, Default)]
pub struct DrillChange {
    /// A phrase that follows "with".
    pub with: String,
    pub details: String,
    pub variations: Vec<Variation>,
    /// The drill whose steps change, and the label of that change.
    procedure: Option<(FailoverKind, String)>,
    /// True if it adds or repairs a part of the deployment. No change undoes that.
    pub is_structural: bool,
    /// The effort: one for each setting or step, and more for new processes.
    size: usize,
}

fn variant(trial: &Trial) -> ScenarioVariant {
    ScenarioVariant::new(String::new(), trial.plan.clone(), trial.behaviour)
}

impl DrillChange {
    fn structural((with, variation): (&str, Variation)) -> DrillChange {
        let is_setting = with.starts_with('`');
        DrillChange {
            with: with.to_owned(),
            variations: vec![variation],
            is_structural: true,
            size: if is_setting { 1 } else { 4 },
            ..DrillChange::default()
        }
    }

    fn and(mut self, other: DrillChange) -> DrillChange {
        self.with += &format!(" and {}", other.with);
        self.variations.extend(other.variations);
        self.size += other.size;
        self
    }

    pub fn may_affect(&self, drill: FailoverKind) -> bool {
        self.procedure.as_ref().is_none_or(|it| it.0 == drill)
    }

    /// Returns the positions of the changed drill. There are none if it does not fit or cannot run.
    pub fn apply(&self, rehearsal: &Rehearsal<'_>, drill: FailoverKind) -> Vec<(usize, Trial)> {
        let mut positions = rehearsal.positions(drill, &self.variations);
        if let Some((_, label)) = self.procedure.as_ref().filter(|it| it.0 == drill) {
            for (_, trial) in &mut positions {
                let before = variant(trial);
                let change = procedure_changes(&before)
                    .into_iter()
                    .find(|it| it.label == *label);
                trial.plan = change
                    .and_then(|it| it.apply(&before))
                    .unwrap_or(before)
                    .plan;
            }
        }
        positions.retain(|(_, trial)| trial.obstacle().is_none());
        positions
    }

    /// Returns the values of `--set` among its variations.
    pub fn overrides(&self) -> Vec<ScenarioOverride> {
        let mut options = Default::default();
        self.variations.iter().for_each(|it| it.apply(&mut options));
        options.overrides
    }

    /// Returns the input that the user must supply, if it changes something that was only assumed.
    pub fn missing_input(
        &self,
        rehearsal: &Rehearsal<'_>,
        drill: FailoverKind,
    ) -> Option<&'static str> {
        let ranges = rehearsal.build(drill, &[]).ok()?.1.ranges;
        let is_assumed = |subject| ranges.iter().any(|it| it.subject == subject);
        if is_assumed(AssumedRange::REPLICAS)
            && self
                .variations
                .iter()
                .any(|it| matches!(it, Variation::Replicas(_)))
        {
            return Some("--replicas");
        }
        self.overrides()
            .iter()
            .find_map(|setting| match setting.key() {
                key if rehearsal.options.overrides_key(key) => None,
                _ if matches!(setting.name().split([':', '-']).next(), Some("app")) => {
                    is_assumed(AssumedRange::LIBRARY).then_some("--client")
                }
                key => rehearsal.deployment.missing_source(key),
            })
    }
}

/// Returns the changes that may help `drill`, given its `plan` and the run of its `cheap` form.
pub fn candidates(
    rehearsal: &Rehearsal<'_>,
    drill: FailoverKind,
    plan: &Plan,
    (cheap, seed): (&Trial, u64),
) -> Result<Vec<DrillChange>, Error> {
    let hash = |variations: &[Variation]| Some(rehearsal.vary(drill, variations)?.plan.hash);
    let structural = (structural_changes(plan)
        .into_iter()
        .filter(|(_, variation)| variation.is_possible_in(plan))
        .map(DrillChange::structural))
    .filter(|it| hash(&it.variations).is_some_and(|own| Some(own) != hash(&[])))
    .collect_vec();
    // One mistake can hide the effect of fixing another.
    let sets = [1, 2, structural.len()]
        .into_iter()
        .unique()
        .flat_map(|size| structural.iter().cloned().combinations(size));
    let mut all = Vec::from_iter(sets.filter_map(|set| set.into_iter().reduce(DrillChange::and)));
    for candidate in candidate_changes(&variant(cheap), seed)? {
        let mut change = candidate.change;
        // The drill's partition would merely get shorter with this timeout, unlike a real one.
        if drill == FailoverKind::SplitBrain && candidate.label.contains("down-after") {
            continue;
        }
        // A probe gets the settings of its group.
        change
            .overrides
            .retain(|it| !it.split_once(':').is_some_and(|it| is_probe(it.0)));
        let settings = change
            .overrides
            .iter()
            .flat_map(|it| it.parse::<ScenarioOverride>());
        let settings = settings
            .map(|it| format!("`{} {}`", it.key(), it.value()))
            .unique()
            .collect_vec();
        let steps = change.timeline.first().map_or(0, |edit| edit.steps.len());
        let change = DrillChange {
            with: if steps > 0 {
                "another procedure".to_owned()
            } else {
                settings.join(" and ")
            },
            details: format!("{} Cost: {}", change.description, change.cost),
            variations: change.overrides.into_iter().map(Variation::Set).collect(),
            procedure: (steps > 0).then_some((drill, candidate.label)),
            is_structural: false,
            size: settings.len() + steps,
        };
        if rehearsal.warns_about(drill, &change.variations) {
            all.push(change.clone().and(DrillChange::structural(SECOND_REPLICA)));
        }
        all.extend((change.size > 0).then_some(change));
    }
    let distinct = all
        .into_iter()
        .unique_by(|it| (it.with.clone(), it.procedure.clone().map(|it| it.1)));
    Ok(distinct.sorted_by_key(|it| it.size).collect())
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
            true,
            "`on-marked-down shutdown-sessions` in the proxy",
            Variation::ClosedSessions,
        ),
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
            SECOND_REPLICA.0,
            SECOND_REPLICA.1,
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
            "a readiness probe that waits for role:master or master_link_status:up",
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
