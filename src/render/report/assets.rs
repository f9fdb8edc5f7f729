//! The style sheets and scripts that all report pages share.

/// The style sheets, in addition to the base one.
pub const STYLES: &[&str] = &[
    include_str!("assets/pages.css"),
    include_str!("assets/charts.css"),
];

/// The scripts. Each does nothing on a page without the elements that it enhances.
pub const SCRIPTS: &[&str] = &[
    include_str!("assets/copy.js"),
    include_str!("assets/sort.js"),
    include_str!("assets/filter.js"),
    include_str!("assets/heat.js"),
];
