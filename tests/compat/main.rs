//! Tests of the promises in `docs/formats.md#stability`.
//!
//! Each directory in `releases/` holds the files that one release stored. The newest also has the
//! snapshot of its command line: `action.yml`, and `offered.json`, which lists its commands, flags
//! and names, and the shapes of its outputs.

#[path = "../releases/mod.rs"]
mod archives;
mod checkpoints;
mod encodings;
mod interface;
mod machine_paths;
mod model_version;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod next_release;
mod release;
mod rust_api;
#[path = "../sampling/mod.rs"]
mod sampling;
mod schema;
mod stored;
mod upgrade_steps;
