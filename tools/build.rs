//! Build script that finds the commit for `--version`.

use std::env;
use std::path::Path;
use std::process::Command;

fn main() {
    if let Some(commit) = find_commit() {
        println!("cargo::rustc-env=REBOUND_BUILT_FROM={commit}");
    }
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
