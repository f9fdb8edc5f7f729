//! Unmodified Valkey and Redis binaries as the nodes of a deterministic simulation.
//!
//! [`ServerBinarySelection::behaviour`] turns binaries into a behaviour, which runs any scenario through the
//! usual [`ScenarioRunner`](rebound_sim::ScenarioRunner):
//!
//! ```no_run
//! use rebound_host::ServerBinarySelection;
//! use rebound_sim::{ScenarioRunner, scenario, trace::NoTrace};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let plan = scenario::load("scenarios/handover-slow.json".as_ref())?;
//! let behaviour = ServerBinarySelection::new("src/valkey-server").behaviour()?;
//! let report = ScenarioRunner::try_new(plan.into(), behaviour)?.try_run(417, &mut NoTrace)?;
//! println!("{}: {}", report.version, report.verdict.name());
//! # Ok(())
//! # }
//! ```
//!
//! `rebound-kernel` serves each server's system calls in virtual time. This crate configures the
//! servers, connects them to the simulated network, and derives trace events from their replies and
//! logs. That needs Linux on x86-64 or Arm64; elsewhere `version` returns an error.

mod addresses;
pub mod build_release;
#[cfg(virtual_time)]
mod call_logs;
pub mod config_files;
pub mod coverage;
mod debug_info;
#[cfg(virtual_time)]
mod hosted;
mod program;
pub mod programs;
pub mod reply;
pub mod resp;
mod selection;
pub mod server_log;
pub mod trampoline;

#[cfg(virtual_time)]
use rebound_preload::mapping_base::MappingBase;
use rebound_sim::real::ServerError;
use rebound_sim::valkey::Behaviour;

pub use addresses::lookup as address_of_host;
pub use program::find_server;
pub use selection::{DebuggerAttachPoint, NodeScript, NodeScriptKind, ServerBinarySelection};

/// Removes the private directories of all runs in progress. The process must exit next, because no
/// run can begin or end afterwards.
pub fn remove_run_directories_before_exit() {
    #[cfg(virtual_time)]
    rebound_kernel::directory::remove_all_before_exit();
}

/// Ends every run of a program with an error, now and for the rest of this process.
pub fn cancel_programs() {
    #[cfg(virtual_time)]
    rebound_kernel::traced::cancel_all();
}

/// Returns whether this system's limits change the addresses of servers and programs.
pub fn limits_change_addresses() -> bool {
    #[cfg(virtual_time)]
    return MappingBase::of_children() == MappingBase::High;
    #[cfg(not(virtual_time))]
    false
}

impl ServerBinarySelection {
    /// Checks that each program is a server that can be hosted, and returns their behaviour.
    ///
    /// # Errors
    /// If a program is missing, is no server or is statically linked, or if this platform is not
    /// Linux on x86-64 or Arm64.
    pub fn behaviour(self) -> Result<&'static Behaviour, ServerError> {
        #[cfg(virtual_time)]
        return hosted::VerifiedBinarySet::probe(self).map(rebound_sim::real::register);
        #[cfg(not(virtual_time))]
        Err(ServerError::new(format!(
            "--server {}, or leave out --server to use the model",
            unsupported_platform()
        )))
    }
}

/// Explains that a server or a program, which is the subject, cannot run on this platform.
#[cfg(not(virtual_time))]
fn unsupported_platform() -> String {
    use std::env::consts::{ARCH, OS};
    format!(
        "needs Linux on x86-64 or Arm64 for virtual time, and this is {OS} on {ARCH}. Use a Linux \
         container or virtual machine of such a processor's own architecture"
    )
}
