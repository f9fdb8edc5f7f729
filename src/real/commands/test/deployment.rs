//! The servers that the arguments of `rebound test` select.

use std::sync::Arc;

use rebound_cli::arguments::{RealServerArguments, load_plan, warn_of_former_defaults};
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_real_jobs::program_test::DiscoveryMode;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_trial::platform::PlatformProfile;

use super::Arguments;

/// Returns the user's drill or a built-in deployment, with the changes of `--set`.
pub fn plan(arguments: &Arguments) -> Result<Arc<Plan>, Failure> {
    let overrides = &arguments.version.overrides;
    let platform = arguments.managed.platform;

    if let Some(path) = &arguments.drill {
        let plan = load_plan(path, overrides)?;
        if let Some(asked) = platform
            && plan.platform != platform
        {
            return Err(Failure::usage(format!(
                "--platform {0}: {1} is not a drill of that service: remove the option, or write \
                 the drill with `rebound init --platform {0}`",
                asked.name(),
                path.display()
            )));
        }
        warn_of_former_defaults(&plan, plan.version);
        return Ok(plan);
    }

    let built_in = match platform {
        None => arguments.mode.plan(),
        Some(platform) => arguments.mode.plan_on(platform).ok_or_else(|| {
            Failure::usage(format!(
                "--mode {}: {} has one endpoint or a cluster: expected dns or cluster",
                arguments.mode.name(),
                PlatformProfile::of(platform).title
            ))
        })?,
    };
    Ok(Arc::new(overrides.apply(&built_in)?))
}

/// Returns the servers that the options select, or else those in `PATH`.
pub fn servers(arguments: &Arguments) -> Result<Option<&'static Behaviour>, Failure> {
    if let Some(selected) = arguments.version.find()? {
        return Ok(Some(selected));
    }
    if let Some(valkey) = RealServerArguments::installed("valkey-server")? {
        return Ok(Some(valkey));
    }

    // That mode tests `REDIRECT`, which the model has and Redis lacks.
    if arguments.mode == DiscoveryMode::Standalone {
        return Ok(None);
    }
    // An old Redis that happens to be installed must not keep a test from running.
    RealServerArguments::installed("redis-server").or_else(|failure| {
        print_warning(&format!("the test uses the model: {}", failure.message));
        Ok(None)
    })
}
