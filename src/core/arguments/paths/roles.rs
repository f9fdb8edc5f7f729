//! The role of each argument that names files. A test fails if one is missing here.

use clap::Arg;

use crate::arguments::ProgramArguments;
use crate::writer::OutputKind;

/// The use that a command makes of the files in an argument.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PathRole {
    Input,
    /// A command or a `NAME=PATH`, any word of which may be an input.
    Words,
    Output(OutputKind),
    OutputFolder,
    /// A file or folder that only the user's program writes, and in which it may replace anything.
    ProgramOutput,
}

/// Returns the role of an argument of the subcommand `command`.
pub fn role(command: &str, argument: &Arg) -> Option<PathRole> {
    let Some(option) = argument.get_long() else {
        return match (command, argument.get_id().as_str()) {
            ("scenarios" | "libraries" | "versions" | "schema" | "completions", _) => None,
            (_, ProgramArguments::TRAILING | "program") => Some(PathRole::Words),
            _ => Some(PathRole::Input),
        };
    };

    Some(match (command, option) {
        ("check", "keep") => return None,
        ("conform" | "explore" | "man", "out")
        | (_, "keep" | "keep-files" | "logs" | "corpus" | "export-scripts") => {
            PathRole::OutputFolder
        }
        ("compare", "failover") | (_, "tls-ca") => PathRole::Input,
        ("test", "write") => PathRole::ProgramOutput,
        ("init", "out") => PathRole::Output(OutputKind::Scenario),
        ("drill" | "init", "save") => PathRole::Output(OutputKind::SavedReplies),
        ("shrink", "out") => PathRole::Output(OutputKind::Reproducer),
        ("scenarios", "out") => PathRole::Output(OutputKind::BuiltInScenario),
        ("completions", "out") => PathRole::Output(OutputKind::CompletionScript),
        ("serve", "record") => PathRole::Output(OutputKind::Recording),
        ("merge", "out") | (_, "resume") => PathRole::Output(OutputKind::Checkpoint),
        (_, "out" | "junit" | "sarif" | "html" | "summary" | "record" | "history") => {
            PathRole::Output(OutputKind::Report)
        }
        (_, "since" | "schedule" | "scenario" | "scenarios" | "scripts" | "diff") => {
            PathRole::Input
        }
        (
            _,
            "server" | "baseline" | "module" | "program" | "cli" | "start-script"
            | "pre-stop-script" | "lines",
        ) => PathRole::Words,
        _ => return None,
    })
}
