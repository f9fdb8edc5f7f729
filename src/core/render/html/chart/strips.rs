//! Strip plot: the outage of each seed on two builds, over one time axis.

use rebound_trial::benchmark::BenchmarkSample;

use super::{ChartFigure, axis};
use crate::render::document::{Document, Table};
use crate::render::html::svg::{Svg, truncate_to};
use crate::render::text::format::short_span;

const STRIP: f64 = 56.0;
const EDGE: f64 = 8.0;

fn describe(sample: BenchmarkSample) -> String {
    if sample.recovered {
        short_span(sample.outage_ns)
    } else {
        "never recovered".to_owned()
    }
}

/// Renders the figure. A run that never recovered is a red dot at the right end.
pub fn outage_strips(
    name: &str,
    description: &str,
    builds: [&str; 2],
    seeds: &[(u64, [BenchmarkSample; 2])],
) -> Document {
    let mut table = Table::new(name).number("Seed").numbers(builds);
    for &(seed, [old, new]) in seeds {
        table.row([seed.to_string(), describe(old), describe(new)]);
    }

    // The axis spans at least one millisecond.
    let end = seeds
        .iter()
        .flat_map(|(_, samples)| samples)
        .map(|sample| sample.outage_ns)
        .fold(1_000_000, u64::max) as f64;
    let caption =
        format!("{description} Each dot is the outage of one seed. A red one never ended.");
    ChartFigure::new(name, &caption, table).render(|width| {
        let mut svg = Svg::new(width.units(), 2.0 * STRIP + 26.0);
        let right = width.units() - EDGE;
        for (build, label) in builds.into_iter().enumerate() {
            let top = STRIP * build as f64;
            svg.text(
                "label strong",
                (0.0, top + 14.0),
                &truncate_to(label, right),
            );
            svg.rect(
                "ground",
                (0.0, top + 20.0),
                (width.units(), STRIP - 20.0),
                "",
            );

            for (seed, sample) in seeds.iter().map(|(seed, pair)| (seed, pair[build])) {
                let (class, share) = if sample.recovered {
                    ("writes", sample.outage_ns as f64 / end)
                } else {
                    ("flagged", 1.0)
                };
                // The seed spreads equal outages over the height of the strip.
                let at = (
                    EDGE + share * (right - EDGE),
                    top + 26.0 + (seed % 7) as f64 * 4.0,
                );
                svg.dot(
                    class,
                    at,
                    2.5,
                    &format!("seed {seed}: {}", describe(sample)),
                );
            }
        }

        let ticks = axis::time_ticks(end, 6, EDGE, right);
        axis::draw_x_ticks(&mut svg, 2.0 * STRIP, width.units(), &ticks);
        svg
    })
}
