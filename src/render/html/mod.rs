//! Building blocks for self-contained HTML pages, which load nothing and open from disk.
//!
//! Rust decides the content of a page. The scripts only draw, filter and step.

mod anchors;
pub mod chart;
mod elements;
mod markup;
mod page;
mod svg;
mod table;

pub use anchors::anchor;
pub use elements::{
    answer, caveats, code, command, details, facts, heading, paragraph, paragraphs, prose,
    quotation, section, verdict,
};
pub(crate) use markup::markup;
pub use markup::{HtmlEscaped, Markup};
pub use page::{HtmlPage, with_notice};
pub use table::{Cell, Table};
