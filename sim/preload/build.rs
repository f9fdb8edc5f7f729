//! Compiles this crate a second time, with `--cfg preload`, as the shared library to embed.
//!
//! Stable Cargo cannot depend on a `cdylib` artifact, so this script calls the compiler itself.

use std::env::var_os;
use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

fn variable(name: &str) -> OsString {
    var_os(name).unwrap_or_else(|| panic!("Cargo sets {name}"))
}

fn main() {
    println!("cargo::rerun-if-changed=src");
    if variable("CARGO_CFG_TARGET_OS") != "linux" || variable("CARGO_CFG_TARGET_ARCH") != "x86_64" {
        return;
    }
    // Under `cargo clippy` the wrapper is Clippy, which then also checks the guest's code.
    let wrapper = var_os("RUSTC_WORKSPACE_WRAPPER").filter(|wrapper| !wrapper.is_empty());
    let mut programs = wrapper.into_iter().chain([variable("RUSTC")]);
    let mut rustc = Command::new(programs.next().expect("the compiler is listed"));
    rustc
        .args(programs)
        .args(["src/lib.rs", "--edition=2024", "--cfg=preload"])
        .args(["--crate-name=rebound_preload", "--crate-type=cdylib"])
        .args([
            "-Copt-level=2",
            "-Clto",
            "-Cpanic=abort",
            "-Cstrip=debuginfo",
        ])
        .args(["-Ctarget-feature=-crt-static", "-Cforce-unwind-tables"])
        .arg("-Dclippy::undocumented_unsafe_blocks")
        // Without a C library at link time no symbol gets a glibc version, so the result loads
        // into servers built against any glibc.
        .arg("-Clink-arg=-nostdlib")
        // The initializer must run before those of jemalloc and OpenSSL, which read the clock.
        .arg("-Clink-arg=-Wl,-z,initfirst")
        .arg("--target")
        .arg(variable("TARGET"))
        .arg("-o")
        .arg(Path::new(&variable("OUT_DIR")).join("librebound_preload.so"));
    if let Some(linker) = var_os("RUSTC_LINKER") {
        let mut option = OsString::from("-Clinker=");
        option.push(linker);
        rustc.arg(option);
    }
    let status = rustc.status().expect("the compiler starts");
    assert!(status.success(), "the preloaded library did not compile");
}
