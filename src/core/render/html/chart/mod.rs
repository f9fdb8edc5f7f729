//! SVG charts.
//!
//! Text must not shrink with the page, so a figure is drawn in a wide and a narrow version. It also
//! comes with its data as a table.

pub mod axis;
mod heat;
mod histogram;
mod intervals;
mod run;
mod share;
mod strips;
mod time_series;

use maud::html;
use rebound_sim::scenario::escape;

use super::svg::Svg;
use crate::render::document::{Document, Table, figure};

pub use axis::{AxisUnit, label};
pub use heat::{HeatMapData, heat_map};
pub use histogram::{HistogramAxes, HistogramSeries, histogram, range};
pub use intervals::{ForestPlotRow, intervals};
pub use run::{run_figure, run_image};
pub use share::{BarSegment, share_bar};
pub use strips::outage_strips;
pub use time_series::time_series;

/// The two widths at which a chart is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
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
#[derive(Default)]
pub struct ChartFigure<'a> {
    pub name: &'a str,
    /// The explanation after the name.
    pub caption: &'a str,
    pub table: Table,
    /// The part between the chart and its table.
    pub below: Document,
    /// The element ID by which scripts find the figure.
    pub id: Option<&'static str>,
}

impl<'a> ChartFigure<'a> {
    pub fn new(name: &'a str, caption: &'a str, table: Table) -> Self {
        ChartFigure {
            name,
            caption,
            table,
            ..ChartFigure::default()
        }
    }

    /// Renders the figure around the chart that `draw` returns.
    pub fn render(self, draw: impl Fn(ChartWidth) -> Svg) -> Document {
        let below = self.below + Document::from(self.table).folded("The data as a table");
        figure(html! {
            figure id=[self.id] {
                figcaption { strong { (escape(self.name)) } " " (escape(self.caption)) }
                (draw(ChartWidth::Wide).render(self.name, "chart wide"))
                (draw(ChartWidth::Narrow).render(self.name, "chart narrow"))
                (below.html())
            }
        })
    }
}

/// Renders the names of a chart's colours. Each entry is a CSS class and its label.
pub fn legend<'a>(entries: impl IntoIterator<Item = (&'a str, Document)>) -> Document {
    figure(html! {
        ul.legend { @for (class, label) in entries {
            li { span class={ "swatch " (class) } aria-hidden="true" {} (label.html()) }
        } }
    })
}

/// Renders a small chart below its `name` and a remark. `text` replaces it for a screen reader.
pub fn panel(name: &str, remark: &str, text: &str, chart: &Svg) -> Document {
    figure(html! {
        div.panel {
            p.name { (escape(name)) " " span.faint { (remark) } }
            (chart.render(text, "chart"))
        }
    })
}
