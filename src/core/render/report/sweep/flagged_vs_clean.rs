//! The section of a sweep's HTML report that contrasts runs with and without findings.

use rebound_batch::compare::Metric;
use rebound_engine::CompactSort;
use rebound_sim::results::{FlaggedCleanContrast, SweepReport};

use crate::render::document::{Document, Table, heading, paragraph};
use crate::render::text::comparison::rows;
use crate::render::text::format::grouped;

/// The minimum z-score of a difference. Over all metrics, fewer than 1 in 100 sweeps reach it by
/// chance.
const MIN_Z_SCORE: f64 = 3.5;

/// The minimum effect size: the share of (flagged, clean) pairs that differ in the same direction.
const MIN_EFFECT_SIZE: f64 = 0.75;

/// Renders the section. It is empty unless the report has the data, which needs both flagged and
/// clean runs.
pub fn section(report: &SweepReport) -> Document {
    let detail = report.detail.as_ref();
    let figures = detail.map_or(&[][..], |detail| &detail.apart[..]);
    if figures.is_empty() {
        return Document::default();
    }

    let flagged = report.verdicts.flagged;
    let clean = report.verdicts.clean;
    let mut clear: Vec<(Metric, &FlaggedCleanContrast, f64)> = Vec::new();
    for figure in figures {
        let metric = Metric::ALL
            .into_iter()
            .find(|metric| metric.name() == figure.figure);
        if let Some(metric) = metric
            && !is_checked(metric)
            && let Some(share) = effect_size(figure, flagged, clean)
        {
            clear.push((metric, figure, share));
        }
    }
    // The sort is stable, so ties stay in name order.
    clear.compact_sort_by(|(_, _, a), (_, _, b)| (b - 0.5).abs().total_cmp(&(a - 0.5).abs()));

    let flagged = grouped(flagged);
    let clean = grouped(clean);
    let mut section = heading("How flagged runs differ");
    if clear.is_empty() {
        section += paragraph(format!(
            "No figure clearly differs between {flagged} flagged and {clean} clean runs."
        ));
    } else {
        let mut table = Table::new("Figures that clearly differ, the clearest first")
            .text("Figure")
            .number(&format!("Median of {flagged} flagged"))
            .number(&format!("Median of {clean} clean"))
            .text("A flagged run has");
        for (metric, figure, share) in &clear {
            table.row([
                metric.words(),
                &rows::value(metric.unit(), figure.flagged_p50),
                &rows::value(metric.unit(), figure.clean_p50),
                &describe_effect_size(*share),
            ]);
        }
        section += table;
    }
    section + render_note()
}

/// Renders the list of compared metrics.
fn render_note() -> Document {
    let compared = Metric::ALL
        .into_iter()
        .filter(|metric| !is_checked(*metric));
    let compared: Vec<&str> = compared.map(Metric::words).collect();
    let note = format!(
        "This compares {}, but not what the checks count. A difference shows correlation, not \
         cause. `rebound cause` finds the root cause of one run.",
        compared.join(", "),
    );
    paragraph(note).classed("note")
}

/// Returns the share of pairs in which the flagged run is higher, if the difference is significant
/// and large. Ties count half.
fn effect_size(figure: &FlaggedCleanContrast, flagged: u64, clean: u64) -> Option<f64> {
    let flagged = flagged as f64;
    let clean = clean as f64;
    let pairs = flagged * clean;
    let share = 0.5 + (figure.more as f64 - figure.less as f64) / pairs / 2.0;
    // The standard deviation of the Mann-Whitney U statistic, as a share of the pairs.
    let deviation = ((flagged + clean + 1.0) / (12.0 * pairs)).sqrt();
    let distance = (share - 0.5).abs();
    (distance >= MIN_EFFECT_SIZE - 0.5 && distance >= MIN_Z_SCORE * deviation).then_some(share)
}

/// Returns `true` for metrics that checks flag runs for, which differ by definition.
const fn is_checked(metric: Metric) -> bool {
    !matches!(
        metric,
        Metric::HandOver
            | Metric::ReadOutage
            | Metric::WriteOutage
            | Metric::Postponed
            | Metric::LongestPostponement
            | Metric::FullResyncs
            | Metric::PartialResyncs
    )
}

/// Describes an effect size.
fn describe_effect_size(share: f64) -> String {
    let (share, which) = if share > 0.5 {
        (share, "more")
    } else {
        (1.0 - share, "less")
    };
    let percent = (share * 100.0).floor();
    format!("{which} than a clean one in {percent}% of pairs")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(more: u64, less: u64, flagged: u64, clean: u64) -> Option<f64> {
        let figure = FlaggedCleanContrast {
            figure: String::new(),
            flagged_p50: 0,
            clean_p50: 0,
            more,
            less,
        };
        effect_size(&figure, flagged, clean)
    }

    #[test]
    fn only_significant_large_differences_are_listed() {
        assert_eq!(share(10_000, 0, 100, 100), Some(1.0));
        assert_eq!(share(0, 5_000, 100, 100), Some(0.25));
        // One flagged run can exceed all clean ones by chance.
        assert_eq!(share(1_000, 0, 1, 1_000), None);
        // Significant, but too small an effect.
        assert_eq!(share(60_000_000, 40_000_000, 10_000, 10_000), None);
        assert_eq!(
            describe_effect_size(0.25),
            "less than a clean one in 75% of pairs"
        );
    }
}
