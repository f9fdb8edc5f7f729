//! Compares each row of one case with each other row, to find the rows that none beats.

use rebound_pool::sinks::metrics::RunMetrics;
use rebound_sim::results::{CheckId, Harm, ReadOrWrite, RunHarm, RunReport};
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarmTally};
use rebound_trial::paired::is_conclusive;

use super::report::FindingTrend;
use super::tally::HarmTally;

/// The runs of rows that differ only in their choice.
pub(in crate::compare) struct CaseTally {
    /// For each row, its comparison with each row as the baseline.
    pairs: Vec<Vec<RowPairTally>>,
    /// For each row, the requests that met a hand-over, if it had one.
    met_requests: Vec<Option<u64>>,
}

/// The runs of one row, paired with those of a baseline.
#[derive(Clone, Default)]
struct RowPairTally {
    harm: HarmTally,
    /// By [`ReadOrWrite`]. The outage of a run is the longer of the two, so it would hide that a row
    /// serves reads while its writes wait.
    waits: [PairedHarmTally; ReadOrWrite::ALL.len()],
    /// True if some run of the baseline had a wait that is a harm in itself.
    has_long_baseline_wait: bool,
    /// True if only the baseline's run of some seed was inconclusive.
    has_unjudged_baseline: bool,
}

impl CaseTally {
    pub fn new(rows: usize) -> CaseTally {
        CaseTally {
            pairs: vec![vec![RowPairTally::default(); rows]; rows],
            met_requests: vec![None; rows],
        }
    }

    /// Adds each row's run of one seed.
    pub fn add(&mut self, runs: &[(RunReport, RunMetrics)]) {
        for (row, run) in runs.iter().enumerate() {
            for (pair, baseline) in self.pairs[row].iter_mut().zip(runs) {
                pair.add(run, baseline);
            }
            if let Some(hand_overs) = run.0.hand_overs {
                *self.met_requests[row].get_or_insert(0) += hand_overs.requests;
            }
        }
    }

    /// Returns the harm of `row`, paired with that of the first row.
    pub fn against_first(&self, row: usize) -> &HarmTally {
        &self.pairs[row][0].harm
    }

    /// Returns whether `row` is clearly worse than `other` in some harm, and better in none.
    pub fn is_beaten(&self, row: usize, other: usize) -> bool {
        let pair = &self.pairs[row][other];
        let worst = pair.worst_disadvantage();
        worst.is_some_and(|worst| !pair.may_be_better() && !pair.has_outweighing_wait(worst))
    }

    /// Returns the requests of `row` that met a hand-over, if it had one.
    pub fn met_requests(&self, row: usize) -> Option<u64> {
        self.met_requests[row]
    }
}

impl RowPairTally {
    fn add(&mut self, run: &(RunReport, RunMetrics), baseline: &(RunReport, RunMetrics)) {
        self.harm.add(run, baseline);

        if !is_conclusive(&run.0) {
            return;
        }
        if !is_conclusive(&baseline.0) {
            self.has_unjudged_baseline = true;
            return;
        }
        for (tally, kind) in self.waits.iter_mut().zip(ReadOrWrite::ALL) {
            let wait = |report: &RunReport| {
                HarmFigures([(Harm::LongOutage, report.longest_outage_ns(kind))].into())
            };
            tally.add(&FigurePair::of_seed(wait(&baseline.0), wait(&run.0)));
            self.has_long_baseline_wait |=
                baseline.0.longest_outage_ns(kind) > RunHarm::LONG_OUTAGE.0;
        }
    }

    /// Returns the worst harm of which the row has more, beyond chance. One seed may be the only one
    /// that reaches a bug, so any finding counts against a baseline that has none.
    fn worst_disadvantage(&self) -> Option<Harm> {
        let is_disadvantage = |(_, trend): &(CheckId, FindingTrend)| {
            matches!(trend, FindingTrend::New | FindingTrend::MoreFrequent)
                || (*trend == FindingTrend::PerhapsNew && self.harm.has_clean_baseline())
        };
        let findings = self.harm.trends().filter(is_disadvantage);
        let of_findings = findings.map(|(check, _)| check.description().harm);

        let figures = self.waits.iter().chain([&self.harm.figures]);
        let growths = figures.flat_map(PairedHarmTally::growths);
        of_findings.chain(growths.map(|change| change.harm)).min()
    }

    /// Returns whether the row has less of some harm other than a wait, or the baseline may hide
    /// some. This needs no test of chance: a rare loss of data in the baseline must keep it from
    /// winning.
    fn may_be_better(&self) -> bool {
        let has_fewer_findings = self.harm.trends().any(|(_, trend)| {
            trend <= FindingTrend::PerhapsGone || trend == FindingTrend::NotJudged
        });
        let has_lower_count = Harm::OF_CLIENTS
            .into_iter()
            .any(|harm| harm != Harm::LongOutage && self.harm.figures.has_lower_total(harm));
        has_fewer_findings || has_lower_count || self.has_unjudged_baseline
    }

    /// Returns whether a shorter wait may be worth the row's `worst` disadvantage. The worse that is,
    /// the more the wait must show.
    fn has_outweighing_wait(&self, worst: Harm) -> bool {
        let wait = Harm::LongOutage;
        self.waits.iter().any(|tally| {
            let is_confirmed = tally.has_fallen(wait);
            let suffices = if matches!(worst, Harm::LostData | Harm::WrongData) {
                is_confirmed && self.has_long_baseline_wait
            } else {
                is_confirmed || worst == wait
            };
            suffices && tally.has_lower_total(wait)
        })
    }
}
