//! The runs of a sweep that did the most harm.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Harm, Owner, RunHarm, RunReport, RunSeverity};

/// The worst runs of a sweep. The lowest seed wins a tie.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotableRuns {
    /// The number of runs that were compared.
    pub runs: u64,
    /// The longest outage of a client, in nanoseconds.
    pub outage: Option<SeedMaximum>,
    /// The most lost writes in one run.
    pub loss: Option<SeedMaximum>,
    /// The finding behind the worst harm, in the worst run that has it.
    pub finding: Option<SeedFinding>,
    /// The harm that the sweep's other figures do not show.
    #[serde(default)]
    pub harm: HarmTotals,
    /// For each client group, the longest outages of reads and of writes in nanoseconds, as a run's
    /// `harm` measures them. Missing if an earlier release ran some of the seeds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub group_outages_ns: Vec<[u64; 2]>,
}

/// The harm at the end of a sweep's runs.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HarmTotals {
    /// The number of runs that were measured. Those of an earlier release are not among them.
    pub runs: u64,
    /// The acknowledged writes that were at risk when their run ended.
    pub writes_at_risk: u64,
    /// The runs with such writes.
    pub runs_at_risk: u64,
    /// The runs in which the service of some client never returned.
    pub unrecovered_runs: u64,
}

impl HarmTotals {
    fn of(harm: &RunHarm) -> HarmTotals {
        HarmTotals {
            runs: 1,
            writes_at_risk: harm.writes_at_risk,
            runs_at_risk: u64::from(harm.writes_at_risk > 0),
            unrecovered_runs: u64::from(harm.has(Harm::NoRecovery)),
        }
    }

    fn merge(&mut self, other: HarmTotals) {
        self.runs = self.runs.saturating_add(other.runs);
        self.writes_at_risk = self.writes_at_risk.saturating_add(other.writes_at_risk);
        self.runs_at_risk = self.runs_at_risk.saturating_add(other.runs_at_risk);
        self.unrecovered_runs = self.unrecovered_runs.saturating_add(other.unrecovered_runs);
    }
}

/// The run with the highest value of a figure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SeedMaximum {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The value.
    pub value: u64,
}

/// A finding of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SeedFinding {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The check.
    pub check: CheckId,
    /// The owner.
    pub owner: Owner,
    /// The explanation.
    pub why: String,
    /// The harm in its run. Missing if an earlier release ran the seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<RunSeverity>,
    /// The worst harm that it is behind. Missing if an earlier release ran the seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<Harm>,
}

impl NotableRuns {
    pub fn is_empty(&self) -> bool {
        self.runs == 0
    }

    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        let harm = run.harm.as_ref();
        let maximum = |value: u64| {
            (value > 0).then(|| SeedMaximum {
                seed: seed.to_string(),
                value,
            })
        };

        self.merge(NotableRuns {
            runs: 1,
            outage: maximum(run.outage_ns()),
            loss: maximum(run.writes.lost),
            finding: run.main_finding().map(|finding| SeedFinding {
                seed: seed.to_string(),
                check: finding.check,
                owner: finding.owner(),
                why: finding.why.clone(),
                severity: Some(RunSeverity::of(finding.check, run)),
                harm: harm.and_then(|harm| harm.of_main_finding),
            }),
            harm: harm.map(HarmTotals::of).unwrap_or_default(),
            group_outages_ns: harm.map(RunHarm::group_outages_ns).unwrap_or_default(),
        });
    }

    /// Keeps the worse run of each kind. The lower seed wins a tie, whatever the order of merging.
    pub(super) fn merge(&mut self, other: NotableRuns) {
        let seed_number = |seed: &str| seed.parse::<u64>().ok();
        if self.runs == 0 {
            self.group_outages_ns = other.group_outages_ns;
        } else if other.runs > 0 {
            // A run that lacks these figures makes them unknown for all.
            let both = self.group_outages_ns.iter().zip(&other.group_outages_ns);
            let longest =
                both.map(|(ours, theirs)| [0, 1].map(|kind| ours[kind].max(theirs[kind])));
            self.group_outages_ns = longest.collect();
        }
        self.runs = self.runs.saturating_add(other.runs);
        self.harm.merge(other.harm);

        for (ours, theirs) in [
            (&mut self.outage, other.outage),
            (&mut self.loss, other.loss),
        ] {
            let both = ours.take().into_iter().chain(theirs);
            *ours = both.min_by_key(|maximum| (Reverse(maximum.value), seed_number(&maximum.seed)));
        }

        let both = self.finding.take().into_iter().chain(other.finding);
        self.finding = both.min_by_key(|finding| {
            let typical = finding.check.description().harm;
            let severity = finding.severity.unwrap_or_default().sort_key(finding.check);
            (
                finding.harm.unwrap_or(typical),
                typical,
                finding.check,
                severity,
                seed_number(&finding.seed),
            )
        });
    }
}
