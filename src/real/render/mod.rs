//! Renderers of the results of real servers and programs.

mod chart;
pub mod report;
pub mod text;
