//! The chart of an audit's finding: the processes whose roles differ between the two builds.

use itertools::Itertools;
use rebound_batch::audit::{BuildDiagram, DiagramProcessState};
use rebound_view::chart::{ChartBand, ChartBandKind, ChartLane, RunChart};

use crate::render::html::chart::run_figure;
use crate::render::html::{Markup, markup};
use crate::render::text::format::short_span;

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
fn differences(process: &str, [own, other]: &[ChartLane; 2]) -> Vec<ChartBand> {
    let roles = [own, other].map(|lane| Vec::from_iter(lane.bands.iter().map(|band| band.kind)));
    let tolerance = if roles[0] == roles[1] { JITTER_NS } else { 0 };
    let pairs = own.bands.iter().cartesian_product(&other.bands);
    Vec::from_iter(pairs.filter_map(|(own, other)| {
        let (from_ns, until_ns) = (
            own.from_ns.max(other.from_ns),
            own.until_ns.min(other.until_ns),
        );
        (own.kind != other.kind && until_ns.saturating_sub(from_ns) > tolerance).then(|| {
            ChartBand {
                from_ns,
                until_ns,
                kind: ChartBandKind::Difference,
                text: format!("{process}: {} instead of {}", own.text, other.text),
            }
        })
    }))
}

pub fn render(diagram: &BuildDiagram) -> Markup {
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
            let changes =
                Vec::from_iter(changes.iter().map(|(at, state)| (*at, band_kind(*state))));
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
        return markup!(
            "<p>Every process has the same roles in both builds, to within {}.</p>\n",
            short_span(JITTER_NS)
        );
    }
    for (at, kind, text) in [
        (diagram.diverged_ns, ChartBandKind::Step, "the logs diverge"),
        (diagram.symptom_ns, ChartBandKind::Finding, "finding"),
    ] {
        chart.events.extend(at.map(|at| ChartBand {
            from_ns: at,
            until_ns: at,
            kind,
            text: text.to_owned(),
        }));
    }
    chart.events.sort_by_key(|event| event.from_ns);
    run_figure(
        &chart,
        "Where the builds differ",
        markup!("Processes with the same roles in both are left out."),
    )
}
