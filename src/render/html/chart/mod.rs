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
pub use histogram::{HistogramAxes, HistogramBin, HistogramSeries, histogram, range};
pub use intervals::{ForestPlotRow, intervals};
pub use phase_bars::phase_bars;
pub use run::{run_figure, run_image};
pub use share::{BarSegment, share_bar};
pub use strips::outage_strips;
pub use time_series::{TimeSeriesChartData, time_series};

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

    /// Returns the CSS class.
    fn css_class(self) -> &'static str {
        self.into()
    }
}

/// The text and data that surround a chart.
pub struct ChartTitleAndCaption<'a> {
    /// The chart's title.
    pub name: &'a str,
    /// The explanation after the title.
    pub caption: Markup,
    pub table: &'a Table,
    /// Markup between the chart and its table.
    pub below: Markup,
    /// The element ID by which scripts find the figure.
    pub id: Option<&'static str>,
}

/// Renders a figure with its chart at both widths. CSS shows the one that fits.
pub fn figure(of: &ChartTitleAndCaption<'_>, draw: impl Fn(ChartWidth) -> (Svg, Markup)) -> Markup {
    let chart = |width: ChartWidth| {
        let (svg, attributes) = draw(width);
        let attributes = markup!(" class=\"chart {}\"{}", width.css_class(), attributes);
        svg.render(of.name, &attributes)
    };
    let id = of.id.map(|id| markup!(" id=\"{}\"", id));
    markup!(
        "<figure{}>\n<figcaption><strong>{}</strong> {}</figcaption>\n{}{}{}\
         <details><summary>The data as a table</summary>\n{}</details>\n</figure>\n",
        id,
        of.name,
        of.caption,
        chart(ChartWidth::Wide),
        chart(ChartWidth::Narrow),
        of.below,
        of.table.render()
    )
}
