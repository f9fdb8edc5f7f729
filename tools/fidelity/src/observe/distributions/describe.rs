//! Formats metric names and the differences between real and simulated values as text.

use rebound_conform::agreement::{ModelVsRecordingMismatch, mismatch_at};
use rebound_sim::scenario::Plan;

use super::MetricComparison;
use super::measurements::{ClientMetricKind, PhaseOrCountMetricKey, TO_THE_END};

impl PhaseOrCountMetricKey {
    /// Returns the title of the table row that the metric belongs to.
    pub(super) fn row_title(&self, plan: &Plan) -> String {
        match self {
            PhaseOrCountMetricKey::Phase(node, ..) => {
                format!("{}: time spent in each state", plan.node_name(*node))
            }
            PhaseOrCountMetricKey::Tries(from, to) => {
                let from = plan.node_name(*from);
                let to = plan.node_name(*to);
                format!("{from} to {to}: number of handshakes")
            }
            PhaseOrCountMetricKey::Clients(group, _) => {
                let name = &plan.groups[*group].name;
                format!("{name}: numbers of redirects and errors")
            }
        }
    }

    /// Returns the metric's name within its row.
    fn name(&self) -> String {
        match self {
            PhaseOrCountMetricKey::Phase(_, state, 1) => state.clone(),
            PhaseOrCountMetricKey::Phase(_, state, time) => format!("{state}, time {time}"),
            PhaseOrCountMetricKey::Tries(..) => "handshakes".to_owned(),
            PhaseOrCountMetricKey::Clients(_, ClientMetricKind::Redirects) => {
                "redirects".to_owned()
            }
            PhaseOrCountMetricKey::Clients(_, ClientMetricKind::Errors) => "errors".to_owned(),
        }
    }
}

impl MetricComparison<'_> {
    /// Describes both distributions and the p-value.
    pub(super) fn to_mismatch(&self) -> ModelVsRecordingMismatch {
        let p_value = match self.probability {
            Some(probability) if probability >= MIN_P_VALUE => {
                format!("p = {}", format_probability(probability))
            }
            _ => format!("p < {MIN_P_VALUE}"),
        };

        let name = self.metric.name();
        let model = self.metric.describe(&self.model);
        let real = format!("{name}: {}", self.metric.describe(&self.real));
        mismatch_at(0.0, real, format!("{model}, {p_value}"))
    }
}

/// Smaller p-values are reported only as below this.
const MIN_P_VALUE: f64 = 0.000_001;

/// Formats a probability with one significant digit.
fn format_probability(probability: f64) -> String {
    let digits = (-probability.log10()).ceil().max(1.0);
    format!("{probability:.0$}", digits as usize)
}

impl PhaseOrCountMetricKey {
    /// Describes a sample: its range and median, and the runs in which a phase is absent or never
    /// ends.
    fn describe(&self, values: &[u64]) -> String {
        let PhaseOrCountMetricKey::Phase(..) = self else {
            return format_range(values.to_vec(), 1, "");
        };
        let count = |wanted: u64| values.iter().filter(|value| **value == wanted).count();
        let lasting = values.iter().copied();
        let lasting: Vec<u64> = lasting.filter(|v| *v != 0 && *v != TO_THE_END).collect();
        let mut parts = Vec::new();
        if !lasting.is_empty() {
            parts.push(format_range(lasting, 1_000_000, " ms"));
        }
        for (count, what) in [(count(0), "not at all"), (count(TO_THE_END), "to the end")] {
            if count == values.len() {
                parts.push(what.to_owned());
            } else if count > 0 {
                parts.push(format!("{what} in {count} of {} runs", values.len()));
            }
        }
        parts.join(", ")
    }
}

fn format_range(mut values: Vec<u64>, per: u64, unit: &str) -> String {
    values.sort_unstable();
    let scaled = |value: Option<&u64>| value.map_or(0, |value| value / per);
    let least = scaled(values.first());
    let most = scaled(values.last());
    let median = scaled(values.get(values.len() / 2));

    if least == most {
        format!("{least}{unit} each time")
    } else {
        format!("{least} to {most}{unit} (median {median})")
    }
}
