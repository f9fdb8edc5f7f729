//! Tests of `drill`, `init` and the importers.

pub mod exact_values;
pub mod explanations;
pub mod inferences;
pub mod init;
pub mod logs;
pub mod names;
pub mod presets;
pub mod removed_libraries;
pub mod resharding;
pub mod work;
