//! The core without any optional part, as `--no-default-features` builds it.

use std::process::ExitCode;

use rebound_cli::parts::Build;

fn main() -> ExitCode {
    rebound_cli::main(Build {
        commit: None,
        parts: &[],
    })
}
