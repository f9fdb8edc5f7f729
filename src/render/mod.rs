//! Renderers that turn results into text, diagrams, HTML pages, the terminal viewer and CI formats.

pub mod ci;
pub mod diagram;
pub mod figures;
pub mod html;
pub mod report;
pub mod service;
pub mod since;
pub mod summary;
pub mod tui;
pub mod visible;
pub mod width;
