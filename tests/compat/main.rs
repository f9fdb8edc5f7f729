//! Tests of the promises in `docs/stability.md`.
//!
//! Each directory in `releases/` holds files that one release wrote, and `offered.json`, which
//! lists that release's commands, flags and names, and the shapes of its outputs.

mod checkpoints;
mod encodings;
mod interface;
mod machine_paths;
mod model_version;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod next_release;
mod release;
#[path = "../sampling/mod.rs"]
mod sampling;
mod schema;
mod stored;
