//! Arguments that several commands share. No module here knows a command.

mod checks;
mod global;
mod jobs;
mod load;
mod one_run;
mod seeds;
mod servers;
pub mod session;
pub mod stored;
mod window;

pub use checks::checks;
pub use global::{Color, Format, Global};
pub use jobs::Jobs;
pub use load::{SCENARIO_DIRECTORY, Source, behaviour_named, check_runnable, load, load_plan};
pub use one_run::{BehaviourArgument, OneRun, SeededRun};
pub use seeds::{SeedArguments, SeedRange, seed_range};
pub use servers::{ServerArguments, TargetArguments, options_for, server_options};
pub use window::WindowArguments;
