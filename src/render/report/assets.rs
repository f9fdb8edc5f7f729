//! The style sheets and scripts that all report pages share.

use crate::render::html::{HtmlPage, Markup};

/// The style sheets, in addition to the base one.
pub const STYLES: &[&str] = &[
    include_str!("assets/pages.css"),
    include_str!("assets/charts.css"),
    include_str!("../html/chart/marks.css"),
];

/// The scripts. Each does nothing on a page without the elements that it enhances.
pub const SCRIPTS: &[&str] = &[
    include_str!("assets/copy.js"),
    include_str!("assets/sort.js"),
    include_str!("assets/filter.js"),
    include_str!("assets/heat.js"),
];

/// Renders a page with the shared styles and scripts. `data` is JSON for the scripts.
pub fn page(title: &str, body: impl IntoIterator<Item = Markup>, data: Option<String>) -> String {
    let page = HtmlPage {
        title,
        body: body.into_iter().collect(),
        data,
        styles: STYLES,
        scripts: SCRIPTS,
    };
    page.render()
}
