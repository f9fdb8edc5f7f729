//! Runs real server processes as the nodes and Sentinels of a simulated scenario.
//!
//! Each module owns its state, and uses only the modules that are listed before it:
//!
//! | Module | Job |
//! |---|---|
//! | [`command_names`], [`admin`] | Renamed commands, and loopback connections to a server |
//! | [`cluster_ids`] | Maps the IDs of cluster nodes to the scenario's nodes |
//! | [`launch`] | Probes binaries, writes their configuration, and starts and kills processes |
//! | [`observe`] | Derives each process's state and trace events from its log and from `INFO` |
//! | [`relay`] | Carries bytes between the servers' kernels and the simulated network |
//! | [`checks`] | Judges the rules that need a real server's links, files or data |
//! | [`exercise`] | Sends the workload of all commands |
//! | [`scripts`] | Runs the user's start and pre-stop scripts |
//! | [`turn`] | Runs one event-loop iteration, and routes its output to the modules above |
//! | [`deployment`] | Owns the modules above, and routes the world's inputs to them |
//! | [`redials`] | Slows down a server that reconnects in a loop during the warm-up |
//! | [`warm_up`], [`inspection`] | Drive a deployment before and after the scenario |
//! | [`test_suite`] | Records the servers that a test suite starts by itself |
//! | [`own_start`] | Starts a user's deployment from its own settings, outside any scenario |
//! | [`processes`] | Implements the world's interface |

mod admin;
mod checks;
mod cluster_ids;
mod command_names;
mod deployment;
mod exercise;
mod inspection;
mod launch;
mod observe;
mod own_start;
mod processes;
mod redials;
mod relay;
mod reply_count;
mod scripts;
mod test_suite;
mod turn;
mod warm_up;

pub(crate) use launch::VerifiedBinarySet;
