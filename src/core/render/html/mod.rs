//! The frame and the charts of self-contained HTML pages, which load nothing and open from disk.
//!
//! Rust decides the content of a page. The scripts only draw, filter and step.

pub mod chart;
mod page;
pub mod svg;

pub use page::{HtmlPage, page};
