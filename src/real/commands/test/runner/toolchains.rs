//! The conventions with which `go test -exec` and Cargo's runner start a test binary.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::{env, fs};

use rebound_cli::exit::Failure;
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;

/// The flags through which `go test -cover` names files in its temporary directory, each with the
/// path that a replay uses instead. Every simulated machine has an empty `/_tmp`.
const GO_COVERAGE_FLAGS: [(&str, &str); 2] = [
    ("-test.coverprofile=", "/_tmp/_cover_.out"),
    ("-test.gocoverdir=", "/_tmp"),
];

/// The words with which a runner reports its own time limit, and the advice for each.
const TIMEOUT_ADVICE: [(&str, &str); 2] = [
    (
        "panic: test timed out after ",
        "Go's time limit counts virtual time, of which a failover with its RESET takes 10 to 60 s; \
         pass -timeout 0 to `go test`",
    ),
    (
        "Exceeded timeout of ",
        "Jest's time limit counts virtual time, of which a failover with its RESET takes 10 to 60 s; \
         pass --testTimeout 120000",
    ),
];

/// The starts of the names of the directories that Go and rustdoc delete after a test.
const TEMPORARY_DIRECTORIES: [&str; 2] = ["go-build", "rustdoctest"];

/// The starts of the names of the variables with which a build tool describes a package. Other
/// variables of Cargo can hold a registry's token.
const PACKAGE_VARIABLES: [&str; 4] = [
    "CARGO_BIN_EXE_",
    "CARGO_MANIFEST_",
    "CARGO_PKG_NAME",
    "MAVEN_PROJECTBASEDIR",
];

fn go_coverage_path(word: &str) -> Option<&str> {
    GO_COVERAGE_FLAGS
        .iter()
        .find_map(|(flag, _)| word.strip_prefix(flag))
}

/// Returns an argument for the replay. Without its coverage flags, a Go test has another trace.
fn without_temporary_path(word: &str) -> String {
    for (flag, replacement) in GO_COVERAGE_FLAGS {
        if word.strip_prefix(flag).is_some_and(|path| !path.is_empty()) {
            return format!("{flag}{replacement}");
        }
    }
    word.to_owned()
}

/// Returns whether `go test` has started a command without `-v` or `-json`, which show its output.
pub fn is_quiet_go_test(command: &[String]) -> bool {
    let is_verbose = |word: &String| ["-test.v=true", "-test.v=test2json"].contains(&word.as_str());
    is_temporary(&command[0]) && !command.iter().any(is_verbose)
}

pub fn timeout_advice(output: &[String]) -> Option<&'static str> {
    let is_printed = |words: &str| output.iter().any(|line| line.contains(words));
    let (_, advice) = TIMEOUT_ADVICE.iter().find(|(words, _)| is_printed(words))?;
    Some(advice)
}

pub fn go_coverage_paths(command: &[String]) -> Vec<PathBuf> {
    let paths = command.iter().filter_map(|word| go_coverage_path(word));
    paths
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
        .collect()
}

/// Returns the variables that a replay command must state, because the user's shell lacks them.
pub fn replayed_variables() -> Vec<(String, String)> {
    let mut variables: Vec<_> = env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .filter(|(name, _)| {
            PACKAGE_VARIABLES
                .iter()
                .any(|start| name.starts_with(start))
        })
        .collect();

    if let Ok(directory) = env::current_dir()
        && let Some(directory) = directory.to_str()
    {
        variables.push(("PWD".to_owned(), directory.to_owned()));
    }
    variables
}

/// Returns whether the runner will delete this executable. Go's is `go-build123/b001/NAME.test`.
pub fn is_temporary(executable: &str) -> bool {
    let parents = Path::new(executable).iter().rev().skip(1).take(2);
    parents.filter_map(OsStr::to_str).any(|name| {
        TEMPORARY_DIRECTORIES
            .iter()
            .any(|start| name.starts_with(start))
    })
}

/// Copies a command's executable to `folder`, and returns a command that needs no temporary file.
pub fn keep_binary(command: &[String], folder: &Path) -> Result<Vec<String>, Failure> {
    let executable = Path::new(&command[0]);
    let contents = fs::read(executable).map_err(|error| {
        Failure::usage(format!("cannot read {}: {error}", executable.display()))
    })?;

    let copy = folder.join(executable.file_name().unwrap_or_default());
    writer::write_copy(executable, &copy, OutputKind::TestBinary, &contents)?;

    let mut kept: Vec<String> = command
        .iter()
        .map(|word| without_temporary_path(word))
        .collect();
    kept[0] = copy.to_string_lossy().into_owned();
    Ok(kept)
}
