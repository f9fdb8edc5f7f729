//! Arguments that several commands share. These modules do not depend on any command.

mod accept;
mod advice;
pub mod architecture;
pub mod baseline;
pub mod baseline_recipe;
mod checks;
pub mod ci;
pub mod input;
mod jobs;
mod load;
mod overrides;
mod owners;
pub mod paths;
pub mod platform;
mod programs;
pub mod real;
mod run;
mod scripts;
mod seeds;
mod servers;
pub mod session;
pub mod setting_hints;
pub mod spellings;
pub mod stdin;
pub mod stored;
mod trace;
mod variables;
mod window;

pub use accept::AcceptArgument;
pub use advice::AdviceArgument;
pub use checks::{check_parser, one_of};
pub use jobs::JobsArgument;
pub use load::{
    SCENARIO_DIRECTORY, ScenarioSource, TEST_DIRECTORY, advise_init, check_has_no_rule,
    check_model_can_run, check_runnable, load, load_plan, reject_configuration, report_all,
    version_named, versions_named, warn_of_former_defaults,
};
pub use overrides::{OverrideArguments, check_modelled};
pub use owners::FailOnArgument;
pub use programs::{ProgramArguments, is_input_file};
pub use run::{RunArguments, SeededRunArguments, VersionAndSetArguments};
pub use scripts::ScriptArguments;
pub use seeds::{SeedArguments, SeedRange, parse_seed_range, parse_shard};
pub use servers::{ModelOrServerArguments, RealServerArguments, split_override};
pub use trace::TraceHashArgument;
pub use window::{TimeWindowArguments, parse_wall_time};
