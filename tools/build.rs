//! Build script that embeds the scenario library in the binary, and finds the commit for
//! `--version`.
//!
//! The table is generated from a directory listing, so a new file needs no registration.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    if let Some(commit) = find_commit() {
        println!("cargo::rustc-env=REBOUND_BUILT_FROM={commit}");
    }
    let scenarios = embed("scenarios", ".json", "regressions")?;
    fs::write(out.join("scenarios.rs"), scenarios)
}

/// Returns the commit that is being built: `REBOUND_COMMIT`, or else that of the checkout.
fn find_commit() -> Option<String> {
    println!("cargo::rerun-if-env-changed=REBOUND_COMMIT");
    if let Ok(commit) = env::var("REBOUND_COMMIT")
        && !commit.is_empty()
    {
        return commit.split_whitespace().next().map(str::to_owned);
    }
    // In a debug build, following the commit would recompile all tests after each one. Without
    // `.git`, Git would answer for a repository that merely contains these sources.
    if env::var("PROFILE").ok()? != "release" || !Path::new(".git").exists() {
        return None;
    }
    let git_files = git("rev-parse --git-path HEAD --git-path refs/heads")?;
    for path in git_files
        .lines()
        .chain(["src", "sim", "Cargo.toml", "Cargo.lock"])
    {
        println!("cargo::rerun-if-changed={path}");
    }
    git("describe --always --abbrev=7 --exclude=* --dirty=-modified")
}

fn git(arguments: &str) -> Option<String> {
    let output = Command::new("git")
        .args(arguments.split(' '))
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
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
