//! Renderers that turn results into text, diagrams, HTML pages, the terminal viewer and CI formats.

pub mod chart;
pub mod ci;
pub mod diagram;
mod focus;
pub mod html;
pub mod plain_table;
pub mod report;
pub mod text;
pub mod tui;
