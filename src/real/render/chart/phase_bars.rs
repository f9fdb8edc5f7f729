//! Stacked bars: the phases of the mean outage on two builds, over one time axis.

use rebound_cli::output::Style;
use rebound_cli::render::document::{Document, RichText, Table, line};
use rebound_cli::render::html::chart::{ChartFigure, ChartWidth, axis, legend};
use rebound_cli::render::html::svg::{Svg, truncate_to};
use rebound_trial::benchmark::PhaseChange;

use crate::render::text::benchmark::sentences::{mean_span, phase_name, signed, with_interval};

const ROW: f64 = 46.0;
const BAR: f64 = 22.0;
const EDGE: f64 = 8.0;

/// Renders the figure. The legend has the change of each phase, in bold if it is significant.
pub fn phase_bars(name: &str, result: &str, builds: [&str; 2], phases: &[PhaseChange]) -> Document {
    let mut table = Table::new(&format!("Phases of {name}"))
        .text("Phase")
        .numbers(builds)
        .number("Change");
    let mut entries = Vec::new();
    for PhaseChange { phase, mean } in phases {
        let label = phase_name(*phase);
        let [old, new] = mean.means_ns.map(mean_span);
        table.row([label, &old, &new, &with_interval(mean)]);

        let change = (old != new).then(|| signed(mean.change_ns));
        let words = format!("{label} {}", change.unwrap_or_default());
        let entry = RichText::styled(mean.is_significant().then_some(Style::Bold), words);
        entries.push((format!("in-phase in-{}", phase.name()), entry));
    }

    let caption = format!("{result}. The bars are the mean outages.");
    let mut figure = ChartFigure::new(name, &caption, table);
    figure.below = legend(
        entries
            .iter()
            .map(|(class, entry)| (&**class, line(entry.clone()))),
    );
    figure.render(|width| draw(width, builds, phases))
}

fn draw(width: ChartWidth, builds: [&str; 2], phases: &[PhaseChange]) -> Svg {
    let totals: [i64; 2] =
        [0, 1].map(|build| phases.iter().map(|part| part.mean.means_ns[build]).sum());
    // The axis spans at least one millisecond.
    let end = totals.into_iter().fold(1_000_000, i64::max) as f64;
    let right = width.units() - EDGE;
    let mut svg = Svg::new(width.units(), 2.0 * ROW + 26.0);

    for (build, label) in builds.into_iter().enumerate() {
        let top = ROW * build as f64;
        let label = format!(
            "{}: {}",
            truncate_to(label, right * 0.8),
            mean_span(totals[build])
        );
        svg.text("label strong", (EDGE, top + 14.0), &label);

        let mut left = EDGE;
        for PhaseChange { phase, mean } in phases {
            let nanos = mean.means_ns[build];
            let length = nanos as f64 / end * (right - EDGE);
            let class = format!("in-phase in-{}", phase.name());
            let tooltip = format!("{}: {}", phase_name(*phase), mean_span(nanos));
            svg.rect(&class, (left, top + 20.0), (length, BAR), &tooltip);
            left += length;
        }
    }

    let ticks = axis::time_ticks(end, 6, EDGE, right);
    axis::draw_x_ticks(&mut svg, 2.0 * ROW, width.units(), &ticks);
    svg
}
