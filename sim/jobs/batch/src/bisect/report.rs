//! The report of a bisection, and the judgement of each of its rows.

use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{
    FindingIdentity, FindingSignature, Harm, Recurrence, RunReport, SweepReport, Verdict,
};
use rebound_sim::scenario::{FormerDefaults, Plan};
use rebound_sim::valkey::{Behaviour, VersionRuleAccessor};
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarm, replacement};
use rebound_trial::paired::{EvidenceGap, added_gap, evidence_gaps};
use schemars::JsonSchema;
use serde::Serialize;

use super::BLOCK_SEEDS;
use crate::own_versions::OwnVersions;
use crate::seeds::Seeds;

/// The versions, rules and remedies that fix or introduce a finding: `rebound bisect --format
/// json`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectReport {
    /// Always `rebound.bisect/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The starting behaviour, and how many of its runs have the finding.
    pub under: VersionFindingRate,
    /// The number of seeds run under each behaviour. A row that would be a fix may have more.
    pub seeds: u64,
    /// Those seeds.
    #[serde(skip)]
    pub seed_range: Seeds,
    /// The runs of the starting behaviour in which the finding was looked for.
    #[serde(skip)]
    pub search: SweepReport,
    /// The finding's signature. Missing if no run has a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub same: Option<FindingSignature>,
    /// The result for each server version, oldest first.
    pub versions: Vec<VersionFindingRate>,
    /// The pairs of adjacent versions of which only one has the finding. Those with a cure come first.
    pub turns: Vec<BisectedVersionPair>,
    /// The result for the starting behaviour with each applicable remedy added on its own.
    pub remedies: Vec<VersionFindingRate>,
    /// Each behaviour that was tried, in that order.
    pub tried: Vec<BisectedVersion>,
    /// The processes whose version is not that of each row. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_versions: Option<OwnVersions>,
    /// True if the bisection was stopped, so that seeds or rows may be missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

impl BisectReport {
    /// Returns the runs of a behaviour.
    ///
    /// # Panics
    /// If the report does not name `version`.
    pub fn runs_of(&self, version: &str) -> &BisectedVersion {
        let runs = self.tried.iter().find(|runs| runs.version == version);
        runs.expect("each behaviour of the report was tried")
    }
}

/// The runs of one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedVersion {
    /// Its name. A version with one rule of another has one such as `8.0.1 with capa of 7.2.7`.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The number of its seeds.
    pub seeds: u64,
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The number that have its cause only with another owner, harm or order of redirects.
    pub altered: u64,
    /// The number of runs that were inconclusive, or that lack the finding but also a step's effect.
    pub inconclusive: u64,
    /// If no run has the finding: the clear changes of harm, compared with an affected version.
    pub harm_changes: Vec<HarmChange>,
    /// The regression in `harm_changes` that is at least as severe as the finding's harm, or null.
    pub replaced_by: Option<HarmChange>,
    /// The command that repeats the runs.
    pub command: String,
}

/// The part of a run that a bisection keeps.
pub(super) struct BisectedRun {
    pub recurrence: Recurrence,
    pub trace_hash: String,
    is_inconclusive: bool,
    gaps: Vec<EvidenceGap>,
    figures: Option<HarmFigures>,
}

impl BisectedRun {
    pub(super) fn of(report: &RunReport, finding: Option<&FindingIdentity>) -> BisectedRun {
        BisectedRun {
            recurrence: finding.map_or(Recurrence::Gone, |finding| finding.recurrence_in(report)),
            trace_hash: report.trace_hash.clone(),
            is_inconclusive: report.verdict == Verdict::Inconclusive,
            gaps: evidence_gaps(report),
            figures: report.harm.as_ref().map(HarmFigures::of),
        }
    }
}

impl BisectedVersion {
    /// Compares the `runs` of a version with those of an `affected` one, whose finding is behind
    /// `harm`.
    pub(super) fn new(
        plan: &Plan,
        seeds: &Seeds,
        version: &Behaviour,
        runs: &[BisectedRun],
        affected: &[BisectedRun],
        harm: Harm,
    ) -> BisectedVersion {
        let scenario = plan.arguments();
        let mut row = BisectedVersion {
            version: version.name.to_owned(),
            seeds: seeds.count(),
            runs: 0,
            altered: 0,
            inconclusive: 0,
            harm_changes: Vec::new(),
            replaced_by: None,
            command: format!(
                "rebound sweep {scenario} --seeds {seeds} {}",
                version.options()
            ),
        };

        let mut pairs = PairedHarm::default();
        for (before, after) in affected.iter().zip(runs) {
            let is_judged =
                !after.is_inconclusive && added_gap(&before.gaps, &after.gaps).is_none();
            match after.recurrence {
                Recurrence::Same => row.runs += 1,
                Recurrence::Altered => row.altered += 1,
                // In a wide sample, some seeds show nothing under either version.
                Recurrence::Gone if before.is_inconclusive && row.seeds > BLOCK_SEEDS => {}
                Recurrence::Gone => row.inconclusive += u64::from(!is_judged),
            }
            if is_judged && let Some((old, new)) = before.figures.clone().zip(after.figures.clone())
            {
                pairs.0.push(FigurePair::of_seed(old, new));
            }
        }

        if row.lacks_finding() {
            row.harm_changes = pairs.changes();
            row.replaced_by = replacement(&row.harm_changes, harm);
        }
        row
    }

    /// Returns whether the runs rule the finding out. One that has its cause in another form does
    /// not, and nor does one in which the failover did not happen.
    pub(crate) fn lacks_finding(&self) -> bool {
        self.runs + self.altered + self.inconclusive == 0
    }

    /// Returns whether the finding is gone, and no worse harm has come.
    pub fn is_cured(&self) -> bool {
        self.lacks_finding() && self.replaced_by.is_none()
    }

    /// Returns whether the runs show neither the finding nor its absence.
    pub fn is_not_judged(&self) -> bool {
        self.runs + self.altered == 0 && self.inconclusive > 0
    }

    pub(super) fn rate(&self) -> VersionFindingRate {
        VersionFindingRate {
            version: self.version.clone(),
            runs: self.runs,
            inconclusive: self.inconclusive,
        }
    }
}

/// The frequency of a finding under one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VersionFindingRate {
    /// The behaviour's name.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The number of inconclusive runs.
    pub inconclusive: u64,
}

/// Two adjacent versions of which only one has the finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedVersionPair {
    /// The version that has the finding.
    pub with: String,
    /// The version that does not.
    pub without: String,
    /// The rules in which they differ.
    pub rules: Vec<BisectedRuleEffect>,
}

impl BisectedVersionPair {
    /// Returns the names of the affected version with the other's `rule`, and of the reverse.
    pub fn swapped_names(&self, rule: &BisectedRuleEffect) -> [String; 2] {
        [(&self.with, &self.without), (&self.without, &self.with)]
            .map(|(own, donor)| VersionRuleAccessor::mixed_name(own, &rule.rule, donor))
    }
}

/// The effect of swapping one rule between two adjacent versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedRuleEffect {
    /// The rule's name, such as `while_in_progress`.
    pub rule: String,
    /// The rule's value in the version that has the finding.
    pub with: String,
    /// The rule's value in the other version.
    pub without: String,
    /// The number of runs with the finding when the affected version adopts the other's rule. The
    /// row in `tried` says whether that fixes it.
    pub runs_cured: u64,
    /// The number of runs with the finding when the unaffected version adopts this rule. More than
    /// zero means that the rule introduces it.
    pub runs_broken: u64,
}
