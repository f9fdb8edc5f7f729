//! Build script that embeds the scenario library in the binary.
//!
//! The table is generated from a directory listing, so a new file needs no registration.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    let scenarios = embed("scenarios", ".json", "regressions")?;
    fs::write(out.join("scenarios.rs"), scenarios)
}

/// Returns a Rust expression of type `&[(&str, &str)]` with the stem and contents of each file in
/// `directory` whose name ends in `suffix`, sorted by stem.
fn embed(directory: &str, suffix: &str, skipped_stem: &str) -> io::Result<String> {
    println!("cargo::rerun-if-changed={directory}");
    let mut stems = Vec::new();
    for entry in Path::new(directory).read_dir()? {
        let name = entry?.file_name();
        let stem = name.to_str().and_then(|name| name.strip_suffix(suffix));
        // Editors keep lock and backup files under hidden names.
        if let Some(stem) = stem.filter(|stem| *stem != skipped_stem && !stem.starts_with('.')) {
            stems.push(stem.to_owned());
        }
    }
    stems.sort_unstable();
    let mut table = String::from("&[\n");
    for stem in stems {
        let path = format!("/{directory}/{stem}{suffix}");
        let contents = format!(r#"include_str!(concat!(env!("CARGO_MANIFEST_DIR"), {path:?}))"#);
        writeln!(table, "({stem:?}, {contents}),").expect("writing to a String cannot fail");
    }
    Ok(table + "]\n")
}
