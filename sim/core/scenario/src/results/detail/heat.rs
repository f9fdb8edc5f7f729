//! The heat map of redirects by seed and time, in bounded memory.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::bins::TimeBins;

/// The maximum number of rows, and of columns.
const MAX: usize = 64;

/// The time bins of one run.
pub type RunBins = TimeBins<MAX>;

/// Redirects by range of seeds and time. A row covers a power of two of seeds, which doubles
/// whenever there would be too many rows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RedirectHeatMapTally {
    /// The base-2 logarithm of the seeds per row.
    exponent: u32,
    /// Keyed by `seed >> exponent`.
    rows: BTreeMap<u64, HeatMapRowTally>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HeatMapRowTally {
    runs: u64,
    redirects: RunBins,
    /// The highest number of redirects in a run, and the lowest seed that has it.
    most: Option<(u64, Reverse<u64>)>,
}

impl HeatMapRowTally {
    fn merge(&mut self, other: &HeatMapRowTally) {
        self.runs += other.runs;
        self.redirects.merge(&other.redirects);
        self.most = self.most.max(other.most);
    }
}

/// Redirects by seed and time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedirectHeatMap {
    /// The seeds that one row covers, a power of two.
    pub seeds_per_row: u64,
    /// The virtual time that one column covers, in nanoseconds. It is a power of two.
    pub column_ns: u64,
    /// The rows that have a run, lowest seeds first; at most 64.
    pub rows: Vec<HeatMapRow>,
}

/// The redirects of a range of seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HeatMapRow {
    /// The first seed of the range, as a decimal string, even if it was not run.
    pub from: String,
    /// The number of runs.
    pub runs: u64,
    /// The seed with the most redirects, as a decimal string. Empty in older reports.
    #[serde(default)]
    pub worst_seed: String,
    /// The redirects of these runs in each column, without trailing zeros.
    pub redirects: Vec<u64>,
}

impl RedirectHeatMapTally {
    /// Adds a run.
    pub fn add(&mut self, seed: u64, redirects: &RunBins) {
        let row = HeatMapRowTally {
            runs: 1,
            redirects: redirects.clone(),
            most: Some((redirects.sums().iter().sum(), Reverse(seed))),
        };
        self.rows
            .entry(seed >> self.exponent)
            .or_default()
            .merge(&row);
        self.limit_rows();
    }

    /// Adds the runs of `other`.
    pub fn merge(&mut self, mut other: RedirectHeatMapTally) {
        let exponent = self.exponent.max(other.exponent);
        self.coarsen(exponent);
        other.coarsen(exponent);
        for (key, row) in &other.rows {
            self.rows.entry(*key).or_default().merge(row);
        }
        self.limit_rows();
    }

    /// Widens the rows until at most [`MAX`] of them span all seeds. Empty rows count, so the
    /// result depends only on the lowest and the highest seed.
    fn limit_rows(&mut self) {
        while let (Some((first, _)), Some((last, _))) =
            (self.rows.first_key_value(), self.rows.last_key_value())
            && last - first >= MAX as u64
        {
            self.coarsen(self.exponent + 1);
        }
    }

    fn coarsen(&mut self, exponent: u32) {
        let further = exponent.saturating_sub(self.exponent);
        if further == 0 {
            return;
        }
        for (key, row) in std::mem::take(&mut self.rows) {
            let key = key.checked_shr(further).unwrap_or(0);
            self.rows.entry(key).or_default().merge(&row);
        }
        self.exponent = exponent;
    }

    /// Returns the map, with the same column width in every row.
    pub fn report(&self) -> RedirectHeatMap {
        let widest = self.rows.values().map(|row| row.redirects.exponent()).max();
        let Some(widest) = widest else {
            return RedirectHeatMap::default();
        };
        let row = |(key, row): (&u64, &HeatMapRowTally)| {
            let mut redirects = row.redirects.clone();
            redirects.coarsen(widest);
            HeatMapRow {
                from: key.checked_shl(self.exponent).unwrap_or(0).to_string(),
                runs: row.runs,
                worst_seed: row
                    .most
                    .map_or_else(String::new, |(_, Reverse(seed))| seed.to_string()),
                redirects: redirects.sums().to_vec(),
            }
        };
        RedirectHeatMap {
            seeds_per_row: 1_u64.checked_shl(self.exponent).unwrap_or(u64::MAX),
            column_ns: 1 << widest,
            rows: self.rows.iter().map(row).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_engine::Time;

    fn run(ns: u64) -> RunBins {
        let mut bins = RunBins::default();
        bins.add(Time(ns), 3);
        bins
    }

    #[test]
    fn rows_widen_to_span_all_seeds() {
        let mut heat = RedirectHeatMapTally::default();
        for seed in 100..164 {
            heat.add(seed, &run(1));
        }
        assert_eq!(heat.report().seeds_per_row, 1);
        heat.add(164, &run(1 << 40));
        let map = heat.report();
        assert_eq!((map.seeds_per_row, map.rows.len()), (2, 33));
        assert_eq!(map.column_ns, 1 << 35);
        assert_eq!((&*map.rows[0].from, map.rows[0].runs), ("100", 2));
        assert_eq!(map.rows[0].redirects, [6]);
        assert_eq!(map.rows[32].redirects.len(), 33);
    }

    #[test]
    fn the_farthest_seeds_still_fit() {
        let mut heat = RedirectHeatMapTally::default();
        heat.add(0, &run(5));
        heat.add(u64::MAX, &run(5));
        let map = heat.report();
        assert_eq!((map.seeds_per_row, map.rows.len()), (1 << 58, 2));
    }
}
