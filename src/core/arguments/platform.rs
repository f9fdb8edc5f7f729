//! The option `--platform` of `test` and `init`.

use clap::Args;
use rebound_sim::scenario::ManagedService;

use super::one_of;

/// The managed service to imitate.
#[derive(Args)]
pub struct PlatformArgument {
    /// Fail over as the documentation of this managed service says
    #[arg(long, value_name = "SERVICE", value_parser = one_of(ManagedService::all(), |platform| platform.name().into()))]
    pub platform: Option<ManagedService>,
}
