//! Renderers that turn results into text, diagrams, HTML pages and CI formats.

pub mod chart;
pub mod ci;
pub mod diagram;
pub mod document;
pub mod focus;
pub mod hazard;
pub mod html;
pub mod report;
pub mod steps;
pub mod text;
