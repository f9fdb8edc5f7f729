//! Compares each row of one case with each other row, to find the rows that none beats.

use rebound_pool::sinks::metrics::RunMetrics;
use rebound_sim::results::{Harm, ReadOrWrite, RunReport};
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
        pair.is_worse() && !pair.may_be_better()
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
        }
    }

    fn figures(&self) -> impl Iterator<Item = &PairedHarmTally> {
        self.waits.iter().chain([&self.harm.figures])
    }

    /// Returns whether the row has more of some harm, beyond chance.
    fn is_worse(&self) -> bool {
        let mut trends = self.harm.trends();
        let has_more_findings =
            trends.any(|trend| matches!(trend, FindingTrend::New | FindingTrend::MoreFrequent));
        has_more_findings || self.figures().any(|tally| !tally.growths().is_empty())
    }

    /// Returns whether the row has less of some harm, or the baseline may hide some. This needs no
    /// test of chance: a rare loss of data in the baseline must keep it from winning.
    fn may_be_better(&self) -> bool {
        let mut trends = self.harm.trends();
        let has_fewer_findings = trends
            .any(|trend| trend <= FindingTrend::PerhapsGone || trend == FindingTrend::NotJudged);
        let has_lower_figure = self.figures().any(PairedHarmTally::has_lower_total);
        has_fewer_findings || has_lower_figure || self.has_unjudged_baseline
    }
}
