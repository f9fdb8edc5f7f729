//! `rebound report FOLDER` for a folder of HTML reports: finds the pages to index.

use std::path::{Path, PathBuf};

use rebound_batch::check::{is_unrelated_file, regression_file};
use rebound_batch::files;
use rebound_engine::CompactSort;
use rebound_sim::scenario::{SCENARIO_EXTENSIONS, shell_path};

use super::Arguments;
use crate::exit::Failure;
use crate::render::report::index::{KIND, ReportIndexEntry, page};
use crate::render::report::metadata::{ReportIndexColumns, title};
use crate::writer::read_head;

/// The name that browsers and web servers look for.
const INDEX_FILE: &str = "index.html";

/// The length of the prefix that holds a page's title and metadata.
const HEAD_BYTES: u64 = 64 << 10;

/// Returns the path and the HTML of the folder's index, or `None` if the folder has no pages.
///
/// # Errors
/// If the folder mixes pages with scenarios or has only JSON results, or an option does not apply
/// to an index.
pub fn build(arguments: &Arguments, folder: &Path) -> Result<Option<(PathBuf, String)>, Failure> {
    let shown = folder.display();
    let failed = |error| Failure::usage(format!("cannot read folder {shown}: {error}"));

    // Of the scenarios and JSON results, only the last by name is kept, for the error messages.
    let mut pages = Vec::new();
    let mut scenario = None;
    let mut report = None;
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        match path.extension().and_then(|extension| extension.to_str()) {
            _ if files::is_special(&path) || is_unrelated_file(&path) => {}
            Some("html") => pages.extend(read_entry(&path)),
            Some("json") if path == regression_file(folder) => {}
            Some("json") if is_report(&path) => report = report.max(Some(path)),
            Some(other) if SCENARIO_EXTENSIONS.contains(&other) => {
                scenario = scenario.max(Some(path))
            }
            _ => {}
        }
    }

    if pages.is_empty() {
        return match (scenario, report) {
            (None, Some(report)) => Err(Failure::usage(format!(
                "{shown} has JSON results but no HTML pages to index: `rebound report {}` writes \
                 a page",
                shell_path(&report.display().to_string())
            ))),
            (_, _) => Ok(None),
        };
    }
    if let Some(scenario) = scenario {
        return Err(Failure::usage(format!(
            "{shown} has both pages and scenarios ({}): expected either pages to index or \
             scenarios to check",
            scenario.display()
        )));
    }
    let option = arguments.run_option().or(arguments.diagram_option());
    if let Some(option) = option {
        return Err(Failure::usage(format!(
            "{option} applies to a scenario, but {shown} is a folder of pages to index: leave it \
             out, or name the scenario"
        )));
    }

    let path = index_path(arguments.out.as_deref(), folder)?;
    pages.compact_sort_by(|a, b| (&a.title, &a.file).cmp(&(&b.title, &b.file)));
    Ok(Some((path, page(&pages))))
}

/// Chooses the index's path. It must be in `folder`, because its links are relative, and by default
/// it overwrites only another index.
fn index_path(out: Option<&Path>, folder: &Path) -> Result<PathBuf, Failure> {
    let Some(out) = out else {
        let path = folder.join(INDEX_FILE);
        let is_replaceable = !files::is_special(&path) && is_index(&read_head(&path, HEAD_BYTES));
        return if path.exists() && !is_replaceable {
            Err(Failure::usage(format!(
                "{} already exists and is not a report index: use --out to name another file in \
                 that folder",
                path.display()
            )))
        } else {
            Ok(path)
        };
    };
    let parent = out.parent().filter(|parent| !parent.as_os_str().is_empty());
    if files::are_same(parent.unwrap_or(Path::new(".")), folder) {
        Ok(out.to_owned())
    } else {
        Err(Failure::usage(format!(
            "the index of {} has relative links: expected --out in that folder, found {}",
            folder.display(),
            out.display()
        )))
    }
}

/// Returns `None` for an index, and for a page that Rebound did not write.
fn read_entry(path: &Path) -> Option<ReportIndexEntry> {
    let head = read_head(path, HEAD_BYTES);
    if is_index(&head) {
        return None;
    }
    Some(ReportIndexEntry {
        file: path.file_name()?.to_str()?.to_owned(),
        title: title(&head)?,
        metadata: ReportIndexColumns::read(&head),
    })
}

fn is_index(head: &str) -> bool {
    ReportIndexColumns::read(head).is_some_and(|metadata| metadata.kind == KIND)
}

/// Returns whether a JSON file starts with `"schema"`, as all of Rebound's results do.
fn is_report(path: &Path) -> bool {
    let head = read_head(path, HEAD_BYTES);
    let fields = head.trim_start().strip_prefix('{').map(str::trim_start);
    fields.is_some_and(|fields| fields.starts_with("\"schema\""))
}
