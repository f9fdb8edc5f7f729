//! Tests of the promises in `docs/stability.md`.
//!
//! Each directory in `releases/` holds files that one release wrote, and `offered.json`, which
//! lists that release's commands, flags and names, and the shapes of its outputs.

#[path = "../cases/mod.rs"]
mod cases;
mod checkpoints;
mod interface;
mod model_version;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod next_release;
mod release;
mod schema;
mod stored;
