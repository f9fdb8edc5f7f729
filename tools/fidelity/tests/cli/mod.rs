//! Tests of the program `fidelity`.

mod fake_servers;
mod lab;
#[cfg(target_os = "linux")]
mod live_servers;
mod recordings;
