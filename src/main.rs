//! The `rebound` binary: the core, with the optional parts that Cargo's features select.

#[cfg(test)]
mod tests;

use std::process::ExitCode;

use rebound_cli::parts::Build;

const BUILD: Build = Build {
    commit: option_env!("REBOUND_BUILT_FROM"),
    parts: &[
        #[cfg(feature = "real")]
        &rebound_cli_real::Real,
        #[cfg(feature = "deployments")]
        &rebound_cli_deployments::Deployments,
        #[cfg(feature = "specialists")]
        &rebound_cli_specialists::Specialists,
    ],
};

fn main() -> ExitCode {
    #[cfg(feature = "real")]
    if let Some(code) = rebound_cli_real::exec_if_requested() {
        return code;
    }

    rebound_cli::main(BUILD)
}
