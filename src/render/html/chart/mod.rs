//! SVG charts.
//!
//! Text must not shrink with the page, so a figure is drawn in a wide and a narrow version. It also
//! comes with its data as a table.

mod axis;
mod commands;
mod heat;
mod histogram;
mod intervals;
mod phase_bars;
mod run;
mod share;
mod strips;
mod time_series;

use strum::IntoStaticStr;

use super::svg::Svg;
use super::table::Table;
use super::{Markup, markup};

pub use axis::{AxisUnit, label};
pub use commands::{CommandRateScale, ServedAndFailedRates, command_rates};
pub use heat::{HeatMapData, heat_map};
pub use histogram::{HistogramAxes, HistogramSeries, histogram, range};
pub use intervals::{ForestPlotRow, intervals};
pub use phase_bars::phase_bars;
pub use run::{run_figure, run_image};
pub use share::{BarSegment, share_bar};
pub use strips::outage_strips;
pub use time_series::time_series;

/// The two widths at which a chart is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ChartWidth {
    /// For desktop screens and print.
    Wide,
    /// For phones.
    Narrow,
}

impl ChartWidth {
    /// Returns the width in SVG units.
    pub const fn units(self) -> f64 {
        match self {
            ChartWidth::Wide => 720.0,
            ChartWidth::Narrow => 344.0,
        }
    }
}

/// The text and data that surround a chart.
pub struct ChartFigure<'a> {
    /// The chart's title.
    name: &'a str,
    /// The explanation after the title.
    caption: Markup,
    table: &'a Table,
    /// Markup between the chart and its table.
    pub below: Markup,
    /// The element ID by which scripts find the figure.
    pub id: Option<&'static str>,
}

impl<'a> ChartFigure<'a> {
    pub fn new(name: &'a str, caption: Markup, table: &'a Table) -> Self {
        ChartFigure {
            name,
            caption,
            table,
            below: Markup::default(),
            id: None,
        }
    }

    /// Renders the figure around the chart that `draw` returns.
    pub fn render(&self, draw: impl Fn(ChartWidth) -> Svg) -> Markup {
        markup!(
            "<figure{}>\n<figcaption><strong>{}</strong> {}</figcaption>\n{}{}\
             <details><summary>The data as a table</summary>\n{}</details>\n</figure>\n",
            self.id.map(|id| markup!(" id=\"{}\"", id)),
            self.name,
            self.caption,
            at_both_widths(self.name, draw),
            self.below,
            self.table.render()
        )
    }
}

/// Renders a chart at both widths. CSS shows the one that fits.
fn at_both_widths(name: &str, draw: impl Fn(ChartWidth) -> Svg) -> Markup {
    let chart = |width: ChartWidth| {
        let class: &str = width.into();
        draw(width).render(name, &markup!(" class=\"chart {}\"", class))
    };
    markup!("{}{}", chart(ChartWidth::Wide), chart(ChartWidth::Narrow))
}
