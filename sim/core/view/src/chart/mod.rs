//! The chart of a run: commands, latency, faults, roles and outages on one time axis. The HTML
//! report, the SVG image and the text of `rebound run` all draw this data.

mod builder;
mod events;

pub use builder::RunChartBuilder;

use std::cmp::Reverse;

use rebound_engine::CompactSort;
use rebound_sim::results::Owner;
use strum::IntoStaticStr;

/// A whole run, in a size that does not depend on its number of commands.
#[derive(Clone, Default)]
pub struct RunChart {
    /// The end of the time axis, which starts at zero.
    pub end_ns: u64,
    /// The width of each of `bins`.
    pub bin_ns: u64,
    /// Empty if Rebound saw no command.
    pub bins: Vec<CommandBin>,
    /// The steps, the random faults and the main finding, in the order of time.
    pub events: Vec<ChartBand>,
    /// The role of each node.
    pub nodes: Vec<ChartLane>,
    /// The longest outage of each client group, the longest first.
    pub outages: Vec<ChartLane>,
}

/// The commands of one interval.
#[derive(Copy, Clone, Default)]
pub struct CommandBin {
    served: u64,
    failed: u64,
    /// The writes that were acknowledged in the interval, and lost later.
    lost: u64,
    redirects: u64,
    /// `None` if no command ended.
    max_latency_ns: Option<u64>,
}

impl CommandBin {
    fn merge(bins: &[CommandBin]) -> CommandBin {
        CommandBin {
            served: bins.iter().map(|bin| bin.served).sum(),
            failed: bins.iter().map(|bin| bin.failed).sum(),
            lost: bins.iter().map(|bin| bin.lost).sum(),
            redirects: bins.iter().map(|bin| bin.redirects).sum(),
            max_latency_ns: bins.iter().filter_map(|bin| bin.max_latency_ns).max(),
        }
    }
}

/// The consecutive states of a node or of an outage.
#[derive(Clone)]
pub struct ChartLane {
    pub name: String,
    pub bands: Vec<ChartBand>,
}

/// A period, or an instant if its ends are equal.
#[derive(Clone)]
pub struct ChartBand {
    pub from_ns: u64,
    pub until_ns: u64,
    pub kind: ChartBandKind,
    pub text: String,
}

/// The meaning of a band.
#[derive(Copy, Clone, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ChartBandKind {
    Primary,
    Replica,
    /// A replica whose link is not up.
    #[strum(serialize = "link-down")]
    Unlinked,
    Sentinel,
    /// A process that has not reported its role yet.
    Starting,
    Paused,
    Down,
    Fault,
    /// A step that is no fault, or that had no effect.
    Step,
    Finding,
    /// A period in which two builds differ.
    Difference,
    Outage(Owner),
}

impl ChartBandKind {
    /// Returns one word, which also serves as a CSS class.
    pub fn name(self) -> &'static str {
        if let Self::Outage(owner) = self {
            owner.name()
        } else {
            self.into()
        }
    }
}

impl ChartLane {
    /// Builds a lane from the times at which its states begin.
    pub fn of_changes(name: String, changes: &[(u64, ChartBandKind)], end_ns: u64) -> ChartLane {
        let ends = changes.iter().skip(1).map(|(at, _)| *at).chain([end_ns]);
        let lasting = changes
            .iter()
            .zip(ends)
            .filter(|((from, _), until)| from < until);
        let bands = lasting.map(|(&(from_ns, kind), until_ns)| ChartBand {
            from_ns,
            until_ns,
            kind,
            text: kind.name().to_owned(),
        });
        ChartLane {
            name,
            bands: bands.collect(),
        }
    }
}

/// One measure over time.
pub struct ChartSeries {
    /// One word, which also serves as a CSS class.
    pub name: &'static str,
    pub title: &'static str,
    /// `true` for nanoseconds on a logarithmic scale, and `false` for a rate per second.
    pub is_latency: bool,
    /// `None` where the run has no measurement.
    pub values: Vec<Option<f64>>,
    /// The values at the bottom and at the top of the scale.
    pub range: (f64, f64),
}

impl ChartSeries {
    /// Returns a series with a scale that fits its values, or `None` if none is above zero.
    fn of_values(
        name: &'static str,
        title: &'static str,
        is_latency: bool,
        values: Vec<Option<f64>>,
    ) -> Option<ChartSeries> {
        let known = || values.iter().flatten().copied();
        let max = known().reduce(f64::max).filter(|max| *max > 0.0)?;
        // The scale spans at least a factor of ten, so that jitter does not look like a spike.
        let min = if is_latency {
            known().fold(max / 10.0, f64::min).max(1.0)
        } else {
            0.0
        };

        Some(ChartSeries {
            name,
            title,
            is_latency,
            values,
            range: (min, max),
        })
    }

    /// Returns the position of `value` on the scale, from 0 to 1.
    pub fn height(&self, value: f64) -> f64 {
        let (min, max) = self.range;
        if value <= min {
            0.0
        } else if self.is_latency {
            (value / min).ln() / (max / min).ln()
        } else {
            value / max
        }
    }
}

impl RunChart {
    /// Returns `true` if Rebound saw neither servers nor commands, as with a test suite.
    pub fn is_empty(&self) -> bool {
        self.bins.is_empty() && self.nodes.is_empty()
    }

    /// Returns the measures, with one value for every `merged` bins. A measure that never occurred
    /// is left out instead of being drawn as zero, because not every run can observe it.
    pub fn series(&self, merged: usize) -> Vec<ChartSeries> {
        let bins: Vec<_> = self.bins.chunks(merged).map(CommandBin::merge).collect();
        let width = self.bin_ns * merged as u64;

        let rate = |name, title, count: fn(&CommandBin) -> u64| {
            let values = (0..).zip(&bins).map(|(index, bin)| {
                // The last bin may cover only an instant, which would exaggerate its rate.
                let covered = (self.end_ns - index * width).clamp(width / 2, width);
                Some(count(bin) as f64 * 1e9 / covered as f64)
            });
            ChartSeries::of_values(name, title, false, values.collect())
        };
        let latencies = bins
            .iter()
            .map(|bin| Some(bin.max_latency_ns? as f64))
            .collect();

        let series = [
            rate("served", "Commands served per second", |bin| bin.served),
            rate("failed", "Commands failed per second", |bin| bin.failed),
            rate("lost", "Writes per second, lost later", |bin| bin.lost),
            rate("redirects", "Redirects per second", |bin| bin.redirects),
            ChartSeries::of_values("latency", "Maximum latency (log scale)", true, latencies),
        ];
        series.into_iter().flatten().collect()
    }

    /// Returns at most `limit` nodes in their own order. Those that became or ceased to be a primary
    /// get room first, and then those with the most changes.
    pub fn main_nodes(&self, limit: usize) -> Vec<&ChartLane> {
        let mut ranked: Vec<_> = self.nodes.iter().enumerate().collect();
        ranked.compact_sort_by_key(|(_, node)| {
            let roles: Vec<_> = node.bands.iter().map(|band| band.kind).collect();
            // A replica's first connection is no change.
            let has_changed =
                roles.len() > 1 && roles != [ChartBandKind::Unlinked, ChartBandKind::Replica];
            Reverse(has_changed.then_some((roles.contains(&ChartBandKind::Primary), roles.len())))
        });
        ranked.truncate(limit);
        ranked.compact_sort_by_key(|(index, _)| *index);
        ranked.into_iter().map(|(_, node)| node).collect()
    }
}
