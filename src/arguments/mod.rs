//! Arguments that several commands share. No module here knows a command.

pub mod baseline;
mod checks;
pub mod ci;
pub mod input;
mod jobs;
mod load;
mod one_run;
mod seeds;
mod servers;
pub mod session;
pub mod stored;
mod window;

pub use checks::checks;
pub use jobs::Jobs;
pub use load::{SCENARIO_DIRECTORY, Source, behaviour_named, check_runnable, load, load_plan};
pub use one_run::{BehaviourArgument, OneRun, SeededRun};
pub use seeds::{SeedArguments, SeedRange, seed_range};
pub use servers::{ServerArguments, TargetArguments};
pub use window::WindowArguments;
