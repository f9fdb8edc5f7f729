//! The change of the outage between two builds: its mean, its phases, its tail, and the pause
//! of a hand-over.

use itertools::Itertools;
use rebound_diagnosis::diagnosis::FailoverPhase;
use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::Serialize;
use strum::VariantArray;

use super::cases::THINK_TIME;
use super::difference::BenchmarkMeasure::{Outage, Pause};
use super::difference::{LONG_DELAY, NEGLIGIBLE};
use super::mean_test::{margin, may_be_timer_shift, mean};
use super::sample::SamplePair;
use super::summary::{median, percentile};

/// The mean of a time on two builds, over the seeds in which both recovered.
#[derive(Copy, Clone, Debug, Serialize, JsonSchema)]
pub struct MeanChange {
    /// The mean on the first and on the second build.
    pub means_ns: [i64; 2],
    /// The mean change. More is worse.
    pub change_ns: i64,
    /// Its confidence interval. Null if there are too few seeds.
    pub interval_ns: Option<[i64; 2]>,
}

impl MeanChange {
    /// The interval reaches at least `precision` to each side.
    fn new(times: &[[i64; 2]], precision: Duration, required: f64) -> Option<MeanChange> {
        let [old, new] =
            [0, 1].map(|build| mean(&times.iter().map(|pair| pair[build]).collect_vec()));
        let changes = times.iter().map(|[old, new]| new - old).collect_vec();
        let change_ns = mean(&changes)?;
        let margin = margin(&changes, required).map(|margin| margin.max(precision.0 as i64));

        Some(MeanChange {
            means_ns: [old?, new?],
            change_ns,
            interval_ns: margin.map(|margin| [change_ns - margin, change_ns + margin]),
        })
    }

    /// Compares the whole outages. `pace` is the step in which the client measures them.
    pub(super) fn of_outage(
        pairs: &[SamplePair],
        phases: &[PhaseChange],
        pace: Duration,
        required: f64,
    ) -> Option<MeanChange> {
        let mut outage = MeanChange::new(&Outage.figures(pairs), THINK_TIME, required)?;

        // Only the phase that changed can hold a shifted timer, however much the others vary.
        let is_doubtful = largest_part(phases, outage.change_ns)
            .is_some_and(|part| may_be_timer_shift(&times_in(part.phase, pairs)));
        if is_doubtful || !outage.is_significant() {
            outage.widen_to(pace);
        }
        Some(outage)
    }

    /// Compares the pauses of hand-overs, if there are any. No client's pace limits their precision.
    pub(super) fn of_pause(pairs: &[SamplePair], required: f64) -> Option<MeanChange> {
        let times = Pause.figures(pairs);
        let mut pause = MeanChange::new(&times, NEGLIGIBLE, required)?;
        if may_be_timer_shift(&times) {
            pause.widen_to(NEGLIGIBLE);
        }
        (pause.means_ns != [0, 0]).then_some(pause)
    }

    /// Returns the size beyond which a change would have shown.
    pub(super) fn resolution_ns(&self) -> Option<u64> {
        let [low, high] = self.interval_ns?;
        Some(low.unsigned_abs().max(high.unsigned_abs()))
    }

    /// Returns whether the mean is known to have grown by no more than `limit`.
    pub(super) fn is_within(&self, limit: Duration) -> bool {
        self.interval_ns
            .is_some_and(|[_, high]| high.max(0) as u64 <= limit.0)
    }

    /// Makes the interval include every change up to `size`, in both directions.
    fn widen_to(&mut self, size: Duration) {
        if let Some([low, high]) = &mut self.interval_ns {
            *low = (*low).min(-(size.0 as i64));
            *high = (*high).max(size.0 as i64);
        }
    }

    pub fn is_significant(&self) -> bool {
        self.interval_ns
            .is_some_and(|[low, high]| low > 0 || high < 0)
    }
}

/// The change of one phase of the outage.
#[derive(Copy, Clone, Debug, Serialize, JsonSchema)]
pub struct PhaseChange {
    /// The phase.
    pub phase: FailoverPhase,
    #[serde(flatten)]
    pub mean: MeanChange,
}

impl PhaseChange {
    /// Compares each phase that occurs, in their order.
    pub(super) fn all(pairs: &[SamplePair], required: f64) -> Vec<PhaseChange> {
        let compare = |&phase: &FailoverPhase| {
            let times = times_in(phase, pairs);
            let mut mean = MeanChange::new(&times, THINK_TIME, required)?;
            if may_be_timer_shift(&times) {
                mean.widen_to(THINK_TIME);
            }
            (mean.means_ns != [0, 0]).then_some(PhaseChange { phase, mean })
        };
        FailoverPhase::VARIANTS.iter().filter_map(compare).collect()
    }
}

fn times_in(phase: FailoverPhase, pairs: &[SamplePair]) -> Vec<[i64; 2]> {
    let recovered = pairs
        .iter()
        .filter(|[old, new]| old.recovered && new.recovered);
    recovered
        .map(|pair| pair.map(|sample| sample.phases_ns[phase as usize] as i64))
        .collect()
}

/// Returns the phase that has changed most in the direction of `change`.
pub(super) fn largest_part(phases: &[PhaseChange], change: i64) -> Option<&PhaseChange> {
    let alike = phases
        .iter()
        .filter(|part| part.mean.change_ns.signum() == change.signum());
    alike.max_by_key(|part| part.mean.change_ns.abs())
}

/// A 95th percentile that is far longer on one build, and not just because all outages are.
#[derive(Copy, Clone, Debug)]
pub struct TailChange {
    pub p95_ns: [i64; 2],
    /// The runs of that build that are far longer than every run of the other.
    pub(super) outliers: usize,
}

impl TailChange {
    pub(super) fn new(pairs: &[SamplePair]) -> Option<TailChange> {
        let outages = Outage.figures(pairs);
        let [old, new] = [0, 1].map(|build| {
            outages
                .iter()
                .map(|pair| pair[build])
                .sorted()
                .collect_vec()
        });
        let p95_ns = [percentile(&old, 95)?, percentile(&new, 95)?];
        let [shorter, longer] = if p95_ns[0] < p95_ns[1] {
            [old, new]
        } else {
            [new, old]
        };

        // The random waits of a successful failover vary by less than half of its length.
        let shift = (median(&longer)? - median(&shorter)?).max(0);
        let far_beyond = |usual: i64| usual + shift + (usual / 2).max(LONG_DELAY.0 as i64);
        if percentile(&longer, 95)? <= far_beyond(percentile(&shorter, 95)?) {
            return None;
        }

        let threshold = far_beyond(*shorter.last()?);
        let outliers = longer.iter().filter(|outage| **outage > threshold).count();
        Some(TailChange { p95_ns, outliers })
    }

    pub fn change_ns(&self) -> i64 {
        self.p95_ns[1] - self.p95_ns[0]
    }
}
