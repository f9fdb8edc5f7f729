//! HTML pages that stand alone: one file, nothing fetched, readable from a disk.
//!
//! What a page shows is decided in Rust; the scripts only draw, filter and step.

mod anchors;
pub mod chart;
mod elements;
mod markup;
mod page;
mod svg;
mod table;

pub use anchors::anchor;
pub use elements::{answer, caveats, command, facts, heading};
pub(crate) use markup::markup;
pub use markup::{InMarkup, Markup};
pub use page::{Page, with_notice};
pub use table::{Cell, Table};
