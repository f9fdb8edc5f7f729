//! The diagram of an audit's finding: the state of each process in both builds, side by side.

use itertools::Itertools;
use rebound_batch::audit::{BuildDiagram, DiagramProcessState};

use crate::render::html::chart::{self, ChartTitleAndCaption, LaneBand, LanePanel};
use crate::render::html::{Cell, Markup, Table, markup};
use crate::render::text::audit::STORY_HEADINGS;

/// Returns the CSS class and the name of a state.
fn style(state: DiagramProcessState) -> (&'static str, &'static str) {
    match state {
        DiagramProcessState::Primary => ("state-primary", "primary"),
        DiagramProcessState::Replica => ("state-replica", "replica"),
        DiagramProcessState::Unlinked => ("state-unlinked", "replica, link not up"),
        DiagramProcessState::Sentinel => ("state-sentinel", "Sentinel"),
        DiagramProcessState::Down => ("state-down", "down"),
    }
}

/// Formats a time as the quoted log lines do.
fn seconds(nanos: u64) -> String {
    format!("{:.3}s", nanos as f64 / 1e9)
}

fn bands(changes: &[(u64, DiagramProcessState)], end_ns: u64) -> Vec<LaneBand> {
    let ends = changes.iter().skip(1).map(|(at, _)| *at).chain([end_ns]);
    let to_band = |(&(from_ns, state), until_ns)| {
        let (class, name) = style(state);
        let tooltip = format!("{name} from {}", seconds(from_ns));
        LaneBand {
            from_ns,
            until_ns,
            class,
            tooltip,
        }
    };
    changes.iter().zip(ends).map(to_band).collect()
}

pub fn render(diagram: &BuildDiagram) -> Markup {
    let marks = [
        (
            diagram.diverged_ns,
            "mark-divergence",
            "The logs diverge",
            "dashed",
        ),
        (
            diagram.symptom_ns,
            "mark-symptom",
            "The finding is",
            "solid",
        ),
    ];
    let panels = [0, 1].map(|side| LanePanel {
        title: STORY_HEADINGS[side],
        lanes: Vec::from_iter(diagram.processes.iter().map(|process| {
            let changes = [&process.server, &process.baseline][side];
            (process.name.as_str(), bands(changes, diagram.ends_ns[side]))
        })),
        marks: marks
            .iter()
            .filter_map(|(at, class, ..)| at.zip(Some(*class)))
            .collect(),
    });
    let name = "The processes in both builds.";
    let mut table = Table::new(name)
        .text("process")
        .text(STORY_HEADINGS[0])
        .text(STORY_HEADINGS[1]);
    for ((process, own), (_, other)) in panels[0].lanes.iter().zip(&panels[1].lanes) {
        let [own, other] =
            [own, other].map(|bands| bands.iter().map(|band| &band.tooltip).join("; "));
        table.row([*process, &own, &other].map(Cell::text).into());
    }
    let changes = diagram
        .processes
        .iter()
        .flat_map(|process| process.server.iter().chain(&process.baseline));
    let styles = changes.map(|(_, state)| style(*state)).unique();
    let keys = styles
        .map(|(class, name)| markup!("<li><span class=\"swatch {}\"></span>{}</li>", class, name));
    let sentences = marks.into_iter().filter_map(|(at, _, subject, line)| {
        Some(markup!("{} at {} ({} line). ", subject, seconds(at?), line))
    });
    let surroundings = ChartTitleAndCaption {
        name,
        caption: sentences.collect(),
        table: &table,
        below: markup!("<ul class=\"legend\">{}</ul>\n", keys.collect::<Markup>()),
        id: None,
    };
    let end_ns = diagram.ends_ns[0].max(diagram.ends_ns[1]);
    chart::figure(&surroundings, |width| {
        (
            chart::lane_panels(&panels, end_ns, width),
            Markup::default(),
        )
    })
}
