//! Charts. Each is drawn for wide and for narrow pages, since text must keep its size, and comes
//! with its data as a table.

mod axis;
mod heat;
mod histogram;
mod intervals;
mod share;
mod strip;

use super::svg::Svg;
use super::table::Table;
use super::{Markup, markup};

pub use axis::{Unit, label};
pub use heat::{Heat, heat_map};
pub use histogram::{Axes, Column, Columns, histogram, range};
pub use intervals::{Interval, intervals};
pub use share::{Part, share_bar};
pub use strip::{Strip, strip};

/// How wide a chart is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Width {
    /// For a page on a desk or on paper.
    Wide,
    /// For a page in a hand.
    Narrow,
}

impl Width {
    /// In a picture's units.
    pub const fn units(self) -> f64 {
        match self {
            Width::Wide => 720.0,
            Width::Narrow => 344.0,
        }
    }

    /// The class by which styles know it.
    const fn class(self) -> &'static str {
        match self {
            Width::Wide => "wide",
            Width::Narrow => "narrow",
        }
    }
}

/// A chart with its name, what it shows in words, and its data.
pub struct Figure<'a> {
    /// Its name.
    pub name: &'a str,
    /// What there is to be seen.
    pub caption: Markup,
    /// The data.
    pub table: &'a Table,
    /// What stands between the picture and its data.
    pub below: Markup,
    /// What scripts know the picture's frame by.
    pub id: Option<&'static str>,
}

/// The figure, drawn twice; styles show the one that fits.
pub fn figure(of: &Figure<'_>, draw: impl Fn(Width) -> (Svg, Markup)) -> Markup {
    let picture = |width: Width| {
        let (svg, attributes) = draw(width);
        let attributes = markup!(" class=\"chart {}\"{}", width.class(), attributes);
        svg.render(of.name, &attributes)
    };
    let id = of
        .id
        .map_or(Markup::default(), |id| markup!(" id=\"{}\"", id));
    markup!(
        "<figure{}>\n<figcaption><strong>{}</strong> {}</figcaption>\n{}{}{}\
         <details><summary>The data as a table</summary>\n{}</details>\n</figure>\n",
        id,
        of.name,
        of.caption,
        picture(Width::Wide),
        picture(Width::Narrow),
        of.below,
        of.table.render()
    )
}
