//! The options that every command has.

use clap::{Args, ValueEnum};

/// The options that every command has.
#[derive(Args, Clone)]
pub struct GlobalOptions {
    /// Output format; json is exactly one object (replay, serve: one per line), mermaid and
    /// svg are diagrams of a run (replay only)
    #[arg(long, global = true, value_name = "FORMAT", default_value = "text")]
    pub format: OutputFormat,
    /// Short for --format json
    #[arg(long, global = true, conflicts_with = "format")]
    pub json: bool,
    /// Print only verdicts and problems; no progress
    #[arg(long, short, global = true)]
    pub quiet: bool,
    /// Print all figures, every kind of finding, and a run's bounced clients
    #[arg(long, short, global = true, conflicts_with = "quiet")]
    pub verbose: bool,
    /// Use the exit codes of `git bisect run`: 0 clean, 1 flagged, 125 otherwise
    #[arg(long, global = true)]
    pub git_bisect: bool,
    /// When to use colours; auto respects NO_COLOR
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: ColorMode,
}

/// The value of `--format`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Plain text
    Text,
    /// JSON, as described by `rebound schema`
    Json,
    /// A sequence diagram to paste into an issue (replay only)
    Mermaid,
    /// A sequence diagram or a chart as an image (replay only)
    Svg,
}

/// The value of `--color`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
pub enum ColorMode {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

impl ColorMode {
    /// Returns whether to colour a stream.
    pub fn applies(self, is_terminal: bool) -> bool {
        let variable = |name| std::env::var_os(name).unwrap_or_default();
        match self {
            ColorMode::Always => true,
            ColorMode::Never => false,
            ColorMode::Auto => {
                is_terminal && variable("NO_COLOR").is_empty() && variable("TERM") != "dumb"
            }
        }
    }
}
