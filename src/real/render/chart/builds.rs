//! The chart of an audit's finding: the processes whose roles differ between the two builds.

use itertools::Itertools;
use rebound_cli::render::document::{Document, paragraph};
use rebound_cli::render::html::chart::run_figure;
use rebound_cli::render::text::format::short_span;
use rebound_real_jobs::audit::{BuildDiagram, DiagramProcessState};
use rebound_view::chart::{ChartBand, ChartBandKind, ChartLane, RunChart};

/// One period of `serverCron`. Any two builds can be this far apart.
const JITTER_NS: u64 = 100_000_000;

fn band_kind(state: DiagramProcessState) -> ChartBandKind {
    match state {
        DiagramProcessState::Primary => ChartBandKind::Primary,
        DiagramProcessState::Replica => ChartBandKind::Replica,
        DiagramProcessState::Unlinked => ChartBandKind::Unlinked,
        DiagramProcessState::Sentinel => ChartBandKind::Sentinel,
        DiagramProcessState::Down => ChartBandKind::Down,
    }
}

/// Returns the periods in which a process has different roles, unless jitter explains them.
fn differences(process: &str, [audited, baseline]: &[ChartLane; 2]) -> Vec<ChartBand> {
    // Jitter can shift the changes of role, but not alter their sequence.
    let roles = |lane: &ChartLane| -> Vec<_> { lane.bands.iter().map(|band| band.kind).collect() };
    let tolerance = if roles(audited) == roles(baseline) {
        JITTER_NS
    } else {
        0
    };

    let mut periods = Vec::new();
    for (band, expected) in audited.bands.iter().cartesian_product(&baseline.bands) {
        let from_ns = band.from_ns.max(expected.from_ns);
        let until_ns = band.until_ns.min(expected.until_ns);
        if band.kind != expected.kind && until_ns.saturating_sub(from_ns) > tolerance {
            periods.push(ChartBand {
                from_ns,
                until_ns,
                kind: ChartBandKind::Difference,
                text: format!("{process}: {} instead of {}", band.text, expected.text),
            });
        }
    }
    periods
}

/// Renders a pair of lanes for each process that differs, or a sentence if none does.
pub fn build_figure(diagram: &BuildDiagram) -> Document {
    let mut chart = RunChart {
        end_ns: diagram.ends_ns.into_iter().fold(1, u64::max),
        ..RunChart::default()
    };
    for process in &diagram.processes {
        let lanes = [
            (0, "audited", &process.server),
            (1, "baseline", &process.baseline),
        ]
        .map(|(side, build, changes)| {
            let changes: Vec<_> = changes
                .iter()
                .map(|(at, state)| (*at, band_kind(*state)))
                .collect();
            ChartLane::of_changes(
                format!("{} {build}", process.name),
                &changes,
                diagram.ends_ns[side],
            )
        });
        let periods = differences(&process.name, &lanes);
        if !periods.is_empty() {
            chart.events.extend(periods);
            chart.nodes.extend(lanes);
        }
    }

    if chart.is_empty() {
        let jitter = short_span(JITTER_NS);
        return paragraph(format!(
            "Every process has the same roles in both builds, to within {jitter}."
        ));
    }

    for (at, kind, text) in [
        (diagram.diverged_ns, ChartBandKind::Step, "the logs diverge"),
        (diagram.symptom_ns, ChartBandKind::Finding, "finding"),
    ] {
        if let Some(at) = at {
            chart.events.push(ChartBand {
                from_ns: at,
                until_ns: at,
                kind,
                text: text.to_owned(),
            });
        }
    }
    chart.events.sort_by_key(|event| event.from_ns);
    run_figure(
        &chart,
        "Where the builds differ",
        "Processes with the same roles in both are left out.",
    )
}
