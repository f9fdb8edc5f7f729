//! The `--jobs` option, which sets the number of threads that run seeds.

use clap::Args;

/// The thread count of a command that runs many seeds.
#[derive(Args, Clone, Copy)]
pub struct JobsArgument {
    /// Number of threads [default: all cores]
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
}

impl JobsArgument {
    /// Returns whether `--jobs` was given.
    pub fn is_given(self) -> bool {
        self.jobs.is_some()
    }

    /// Returns the requested number of threads, or else the number of cores.
    pub fn threads(self) -> usize {
        self.jobs
            .map_or_else(rebound_batch::available_threads, usize::from)
    }
}
