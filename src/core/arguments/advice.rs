//! `--no-advice`, which skips the search for a fix.

use clap::Args;

use crate::output::Output;

/// The choice of whether a flagged result gets a fix.
#[derive(Args, Clone)]
pub struct AdviceArgument {
    /// Do not search for a change that reduces the worst harm
    #[arg(long)]
    pub no_advice: bool,
}

impl AdviceArgument {
    /// Returns whether to search. `--quiet` prints no fix, but JSON and files still have one.
    pub fn is_wanted(&self, out: &Output, has_file: bool) -> bool {
        let is_shown = !out.quiet() || out.json_wanted() || has_file;
        is_shown && !self.no_advice
    }
}
