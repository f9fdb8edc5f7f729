//! Build script that sets `cfg(virtual_time)` on the platforms that `rebound-kernel` supports.

use std::env;

const ARCHITECTURES: &[&str] = &["x86_64", "aarch64"];

fn main() -> Result<(), env::VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(virtual_time)");

    let system = env::var("CARGO_CFG_TARGET_OS")?;
    let architecture = env::var("CARGO_CFG_TARGET_ARCH")?;
    if system == "linux" && ARCHITECTURES.contains(&architecture.as_str()) {
        println!("cargo::rustc-cfg=virtual_time");
    }
    Ok(())
}
