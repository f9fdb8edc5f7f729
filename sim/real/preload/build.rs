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

/// The size of the library in a server's memory.
const MAPPED_BYTES: usize = 128 << 10;

/// Extends the last segment of an ELF file with zeros, up to [`MAPPED_BYTES`].
///
/// The library's size decides the addresses of all that is mapped after it. Some servers' traces
/// depend on those addresses, so the size must not vary with the compiler or the linker.
fn pad_last_segment(elf: &mut [u8]) {
    const PT_LOAD: usize = 1;
    let field = |offset: usize, bytes: usize| {
        let digits = elf[offset..][..bytes].iter().rev();
        digits.fold(0, |value, byte| value << 8 | usize::from(*byte))
    };

    let (e_phoff, e_phentsize, e_phnum) = (field(32, 8), field(54, 2), field(56, 2));
    let header = (0..e_phnum)
        .map(|index| e_phoff + index * e_phentsize)
        .rfind(|header| field(*header, 4) == PT_LOAD)
        .expect("a library has segments");

    let (p_vaddr, p_memsz) = (field(header + 16, 8), field(header + 40, 8));
    assert!(
        p_vaddr + p_memsz <= MAPPED_BYTES,
        "the preloaded library has outgrown MAPPED_BYTES"
    );
    let padded = (MAPPED_BYTES - p_vaddr) as u64;
    elf[header + 40..][..8].copy_from_slice(&padded.to_le_bytes());
}

fn main() {
    println!("cargo::rerun-if-changed=src");
    let architecture = variable("CARGO_CFG_TARGET_ARCH");
    let is_supported = architecture == "x86_64" || architecture == "aarch64";
    if variable("CARGO_CFG_TARGET_OS") != "linux" || !is_supported {
        return;
    }

    let library = Path::new(&variable("OUT_DIR")).join("librebound_preload.so");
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
        // On Arm, the default of 64 KiB would spread the segments beyond `MAPPED_BYTES`.
        .arg("-Clink-arg=-Wl,-z,max-page-size=4096")
        .arg("--target")
        .arg(variable("TARGET"))
        .arg("-o")
        .arg(&library);
    if let Some(linker) = var_os("RUSTC_LINKER") {
        let mut option = OsString::from("-Clinker=");
        option.push(linker);
        rustc.arg(option);
    }

    let status = rustc.status().expect("the compiler starts");
    assert!(status.success(), "the preloaded library did not compile");

    let mut elf = std::fs::read(&library).expect("the compiler has written the library");
    pad_last_segment(&mut elf);
    std::fs::write(&library, elf).expect("the build directory is writable");
}
