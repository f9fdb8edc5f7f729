//! The options of `rebound audit` that name the builds, and the source lines to watch.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::print_warning;
use rebound_host::coverage::{LineSelection, WatchedLines};
use rebound_host::{ServerBinarySelection, find_server};
use rebound_real_jobs::audit::AuditOptions;
use rebound_sim::scenario::shell_path;

use crate::patch::{read_diff, source_files};

/// The builds of an audit.
#[derive(Args)]
pub struct BuildArguments {
    /// The valkey-server or redis-server to audit; a bare name is looked up in PATH
    #[arg(long, value_name = "PATH")]
    pub server: PathBuf,
    /// The build to compare it with; without one, only broken guarantees are reported
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// The patch as a unified diff, or - for standard input: report which of its lines were
    /// reached, and prefer runs that reach them
    #[arg(long, value_name = "FILE")]
    diff: Option<PathBuf>,
    /// Report the share of lines that were reached in these source files, such as replication.c
    #[arg(long, value_name = "FILE,…", value_delimiter = ',')]
    lines: Vec<String>,
}

impl BuildArguments {
    /// Probes the builds, and returns the options of an audit of them.
    pub fn options(&self) -> Result<AuditOptions, Failure> {
        interrupts::install_handler()?;
        let watched = self.watched_lines()?;
        let mut server = binary_selection(&self.server);
        server.watched_lines.clone_from(&watched);
        let mut options = AuditOptions::new(server.behaviour().map_err(Failure::usage)?);
        let word = |path: &Path| shell_path(&path.to_string_lossy());
        options.build_arguments = format!("--server {}", word(&self.server));
        options.changes_only_code = watched
            .as_ref()
            .is_some_and(|lines| lines.changes_only_code);
        if let Some(watched) = &watched {
            options.watched = source_files(watched);
        }
        if let Some(program) = &self.baseline {
            let baseline = binary_selection(program).behaviour();
            let baseline = baseline.map_err(|why| Failure::usage(format!("--baseline: {why}")))?;
            if baseline.name == options.server.name && have_same_content(program, &self.server) {
                return Err(Failure::usage(format!(
                    "--server and --baseline are the same build, {}: compile the patch, or leave \
                     out --baseline",
                    baseline.name
                )));
            }
            options.baseline = Some(baseline);
            options.build_arguments += &format!(" --baseline {}", word(program));
        }
        Ok(options)
    }

    fn watched_lines(&self) -> Result<Option<Arc<WatchedLines>>, Failure> {
        if self.diff.is_none() && self.lines.is_empty() {
            return Ok(None);
        }
        let selection = LineSelection {
            changed: self.diff.as_deref().map(read_diff).transpose()?,
            files: self.lines.clone(),
        };
        let watched = WatchedLines::load(&self.server, &selection).map_err(Failure::usage)?;
        Ok(Some(Arc::new(watched)))
    }
}

/// Compares the programs themselves, because a wrapper script can give one binary other settings.
fn have_same_content(first: &Path, second: &Path) -> bool {
    let content = |program: &Path| std::fs::read(find_server(program).ok()?).ok();
    content(first) == content(second)
}

fn binary_selection(program: &Path) -> ServerBinarySelection {
    let mut selection = ServerBinarySelection::new(program);
    selection.warn = print_warning;
    selection
}
