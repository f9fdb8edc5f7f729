//! The text of a comparison, shared by the terminal, Markdown and HTML outputs.

pub mod conclusion;
pub mod harms;
pub mod provenance;
pub mod rows;
pub mod standings;
pub mod variants;
