//! The runs that decide a drill's row, each with its reasons and the scenario that replays it.

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::explain::ExplainedOutage;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::{CheckId, RunHarm};
use rebound_sim::scenario::parse;
use rebound_sim::valkey::Behaviour;
use rebound_stored::migrations::scenario_format::without_format;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::{ReasonKind, TrialJudgement, TrialRemark, TrialResult};
use rebound_trial::measure::MeasuredTrial;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::settings::OUTPUT_FOLDER;

/// A run that shows a part of a drill's result.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillEvidence {
    /// The first reason of each kind, the most serious first. Empty if the run was ok.
    pub reasons: Vec<DrillReason>,
    /// The longest outage, with its phases.
    pub outage: Option<ExplainedOutage>,
    /// The record of the run, without the lost writes of the probes.
    #[serde(default)]
    pub harm: Option<RunHarm>,
    /// The seed, as a decimal string.
    seed: String,
    /// True if its fault lasts longer than the drill's description says.
    pub is_prolonged: bool,
    /// The scenario, which includes the drill's position.
    scenario: Value,
    #[serde(skip)]
    pub run: Option<RunSpec>,
}

/// A reason why a drill is not ok.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillReason {
    /// The result that it implies.
    pub result: TrialResult,
    /// The name of a check or a rule, or the option of a limit.
    pub check: String,
    /// The cause of a check's finding, or else empty.
    pub cause: String,
    /// The explanation.
    pub why: String,
}

impl DrillReason {
    fn new(remark: &TrialRemark) -> DrillReason {
        DrillReason {
            result: remark.result,
            check: remark.reason.kind().name().to_owned(),
            cause: remark.reason.cause().to_owned(),
            why: remark.reason.why(),
        }
    }
}

/// Prefers a like remark about the run whose outage is in the table, which may be a prolonged one.
fn best_example<'a>(
    first: &'a TrialRemark,
    all: &'a [TrialRemark],
    measured: &MeasuredTrial,
) -> &'a TrialRemark {
    if first.reason.kind() == ReasonKind::Check(CheckId::LostWrite) {
        return first;
    }

    let mut alike = all
        .iter()
        .filter(|other| other.reason.kind() == first.reason.kind() && other.result == first.result);
    let example = alike.find(|other| {
        let mut outages = measured.runs[other.reason.run()].outages.iter();
        outages.any(|outage| outage.length_ns() == measured.figures.harm.outage_ns)
    });
    example.unwrap_or(first)
}

impl DrillEvidence {
    pub fn shows_loss(&self) -> bool {
        self.reasons
            .iter()
            .any(|reason| reason.check == CheckId::LostWrite.name())
    }

    /// Returns the runs of one trial that show its remarks, or else its first run.
    pub(crate) fn of_trial(
        measured: &MeasuredTrial,
        judgement: &TrialJudgement,
    ) -> Vec<DrillEvidence> {
        let mut remarks = judgement.remarks.clone();
        remarks.retain(|remark| !remark.reason.is_grave_harm());

        // Every run is shown with its outage, so that alone needs no further run.
        let distinct = remarks
            .iter()
            .filter(|remark| remark.reason.kind() != ReasonKind::Outage || remarks.len() == 1)
            .sorted_by_key(|remark| Reverse(remark.result))
            .unique_by(|remark| remark.reason.kind().name())
            .map(|remark| best_example(remark, &remarks, measured))
            .collect_vec();
        let mut indices = distinct
            .iter()
            .map(|remark| remark.reason.run())
            .unique()
            .collect_vec();
        if indices.is_empty() {
            indices.push(0);
        }

        let evidence = indices.into_iter().map(|index| {
            let run = &measured.runs[index];
            let of_run = distinct
                .iter()
                .copied()
                .filter(|remark| remark.reason.run() == index);
            DrillEvidence {
                reasons: of_run.map(DrillReason::new).collect(),
                outage: run
                    .outages
                    .iter()
                    .max_by_key(|outage| outage.length_ns())
                    .cloned(),
                harm: Some(run.harm()),
                seed: run.report.seed.clone(),
                // The runs after the first repeat the drill with a longer fault.
                is_prolonged: index > 0,
                scenario: Value::clone(&run.plan.written),
                run: None,
            }
        });
        evidence.collect()
    }

    /// Chooses among the trials of all seeds and positions. A row has the worst value of each figure,
    /// so the trial with the worst result may need others beside it.
    pub(crate) fn decisive(trials: &[(&[DrillEvidence], &FailoverFigures)]) -> Vec<DrillEvidence> {
        let result = |evidence: &[DrillEvidence]| Some(evidence.first()?.reasons.first()?.result);
        let loss = |harm: &FailoverFigures| (harm.loses_old_data, harm.loss());
        let outage = |harm: &FailoverFigures| harm.outage().severity();
        // Of equal trials, the first counts.
        let all = || trials.iter().rev();

        let mut chosen = all()
            .max_by_key(|(evidence, harm)| (result(evidence), loss(harm), outage(harm)))
            .into_iter()
            .collect_vec();
        if let Some(trial @ (_, worst)) = all().max_by_key(|(_, harm)| loss(harm))
            && chosen.iter().all(|(_, harm)| loss(harm) < loss(worst))
        {
            chosen.push(trial);
        }
        if let Some(trial @ (_, worst)) = all().max_by_key(|(_, harm)| outage(harm))
            && chosen
                .iter()
                .all(|(_, harm)| harm.recovers_clearly_before(worst))
        {
            chosen.push(trial);
        }
        chosen
            .into_iter()
            .flat_map(|(evidence, _)| evidence.to_vec())
            .collect()
    }

    /// Returns the run as `rebound replay` will load it. A checkpoint stores no plan or binary.
    pub fn load(&self, drill: &str, version: &'static Behaviour) -> Option<RunSpec> {
        let text = self.scenario.to_string();
        let hash = xxh3_64(without_format(&self.scenario).to_string().as_bytes()) as u32;
        let file = Path::new(OUTPUT_FOLDER).join(format!("{drill}-{hash:08x}.json"));

        let plan = parse(&text, &file.to_string_lossy()).ok()?;
        Some(RunSpec::new(
            Arc::new(plan),
            version,
            self.seed.parse().ok()?,
        ))
    }
}
