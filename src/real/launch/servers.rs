//! The binaries that the command line names, as behaviours.

use std::io::stdin;
use std::path::PathBuf;
use std::sync::Arc;

use itertools::{Either, Itertools};
use rebound_cli::arguments::architecture::is_other_build;
use rebound_cli::arguments::{RealServerArguments, split_override};
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::{print_multiline, print_warning};
use rebound_engine::{Duration, Time};
use rebound_host::coverage::WatchedLines;
use rebound_host::{DebuggerAttachPoint, ServerBinarySelection};
use rebound_sim::valkey::Behaviour;

use super::programs::warn_of_address_limits;
use super::scripts;

/// Returns one behaviour for every `group` values of `--server PATH`. The first of `watched_lines`
/// measures the coverage of the last behaviour, and the second that of the one before it.
pub fn probe(
    arguments: &RealServerArguments,
    group: usize,
    watched_lines: &[Arc<WatchedLines>],
) -> Result<Vec<&'static Behaviour>, Failure> {
    let servers = arguments.servers.iter();
    let (overrides, defaults): (Vec<_>, Vec<_>) =
        servers.partition_map(|argument| match split_override(argument) {
            Some(node_override) => Either::Left(node_override),
            None => Either::Right(argument),
        });
    if let ([], [(node, _), ..]) = (&defaults[..], &overrides[..]) {
        return Err(Failure::usage(format!(
            "--server {node}=… names the binary of one node: add --server PATH for the others. To \
             name the builds of `compare`, use --label OLD,NEW."
        )));
    }

    if arguments.is_given() {
        interrupts::install_handler()?;
        warn_of_address_limits();
    }

    let mut versions = Vec::new();
    for (number, programs) in (1..).zip(defaults.chunks(group)) {
        let mut selection = ServerBinarySelection::new(programs[0]);
        selection.alternatives = programs[1..].iter().map(PathBuf::from).collect();
        selection.overrides.clone_from(&overrides);
        selection.modules.clone_from(&arguments.modules);
        let from_last = defaults.len().div_ceil(group) - number;
        selection.watched_lines = watched_lines.get(from_last).cloned();
        scripts::add_to(&arguments.scripts, &mut selection)?;
        selection.warn = print_warning;
        // With several behaviours, each logs to a folder of its own.
        selection.logs = arguments
            .logs
            .as_ref()
            .map(|logs| match defaults.len().div_ceil(group) {
                1 => logs.clone(),
                _ => logs.join(format!("server-{number}")),
            });
        selection.breakpoint = arguments.stop_at.map(|at| {
            DebuggerAttachPoint::new(Time::ZERO + at, move |servers| {
                wait_for_debugger(at, servers)
            })
        });
        versions.push(selection.behaviour().map_err(Failure::usage)?);
    }

    warn_of_other_builds(arguments, &versions);
    Ok(versions)
}

/// Warns of each binary, module and script whose hash is not the one that `--build` recorded.
fn warn_of_other_builds(arguments: &RealServerArguments, versions: &[&Behaviour]) {
    // The hashes are consumed in order: for each behaviour its builds, then its scripts.
    let mut recorded = arguments.build.iter().map(|hash| hash.to_ascii_lowercase());
    for launcher in versions.iter().filter_map(|version| version.binaries()) {
        for (build, expected) in launcher.builds().iter().zip(&mut recorded) {
            if is_other_build(&expected, &build.hash) {
                print_warning(&format!(
                    "the server is {}, but this run was recorded with build {expected}; \
                     a seed gives the same run only with the same binary",
                    build.label()
                ));
            }
        }

        for (label, expected) in launcher.script_labels().iter().zip(&mut recorded) {
            if let Some(kind) = kind_if_hash_differs(label, &expected) {
                print_warning(&format!(
                    "the {kind} is {label}, but this run was recorded with {expected}; \
                     a seed gives the same run only with the same {kind}"
                ));
            }
        }
    }
}

/// Returns `module` or `script` if the hash in `label` does not start with `expected`.
///
/// A launcher describes both only by labels such as `module@5f3a09c1`. Their form is fixed, because
/// they are part of the behaviour's name in reports and checkpoints.
fn kind_if_hash_differs(label: &str, expected: &str) -> Option<&'static str> {
    if label.contains(&format!("@{expected}")) {
        None
    } else if label.starts_with("module@") {
        Some("module")
    } else {
        Some("script")
    }
}

/// Tells the user how to attach a debugger, and waits for Enter.
fn wait_for_debugger(at: Duration, servers: &[(String, i32)]) {
    let mut text = format!("stopped at {at} of virtual time; no timeout fires while you debug");
    for (name, pid) in servers {
        text += &format!("\n  {name}: gdb -p {pid} -ex 'handle SIGSYS nostop noprint pass'");
    }
    print_multiline(&(text + "\nSet breakpoints and continue in gdb, then press Enter here."));
    // Without a terminal there is nobody to wait for.
    let _ = stdin().read_line(&mut String::new());
}
