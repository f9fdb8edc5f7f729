//! `rebound report FOLDER` for a folder of HTML reports: finds the pages to index.

use std::io::Read;
use std::path::{Path, PathBuf};

use rebound_batch::check::regression_file;
use rebound_batch::files;
use rebound_sim::scenario::shell_path;

use super::Arguments;
use crate::exit::Failure;
use crate::render::report::about::{About, title};
use crate::render::report::index::{KIND, Listed, page};

/// What the list is called, so that a browser or a server finds it.
const FILE: &str = "index.html";

/// What a page says about itself is at its beginning.
const HEAD: u64 = 64 << 10;

/// The list of the pages in a folder, and where it is to be written; nothing if the folder has none,
/// and its scenarios are to be checked.
///
/// # Errors
/// If the folder has both, or the arguments do not go with a list.
pub fn of(arguments: &Arguments, folder: &Path) -> Result<Option<(PathBuf, String)>, Failure> {
    let shown = folder.display();
    let failed = |error| Failure::usage(format!("cannot read folder {shown}: {error}"));
    let mut pages = Vec::new();
    let (mut scenario, mut report) = (None, None);
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        match path.extension().and_then(|ending| ending.to_str()) {
            Some("html") => pages.extend(listed(&path)),
            Some("json") if path == regression_file(folder) => {}
            Some("json") if is_report(&path) => report = report.max(Some(path)),
            Some("json") => scenario = scenario.max(Some(path)),
            _ => {}
        }
    }
    if pages.is_empty() {
        return match (scenario, report) {
            (None, Some(report)) => Err(Failure::usage(format!(
                "{shown} has reports and no pages: `rebound report {}` makes a page of one, and pages \
                 can be listed",
                shell_path(&report.display().to_string())
            ))),
            (_, _) => Ok(None),
        };
    }
    if let Some(scenario) = scenario {
        return Err(Failure::usage(format!(
            "{shown} has pages and scenarios ({}): expected a folder of pages, which are listed, or of \
             scenarios, which are checked",
            scenario.display()
        )));
    }
    let option = arguments.about_runs().or(arguments.about_diagrams());
    if let Some(option) = option {
        return Err(Failure::usage(format!(
            "{option} applies to a scenario, but {shown} is a folder of pages, which are listed: leave it \
             out, or name the scenario"
        )));
    }
    let path = place(arguments.out.as_deref(), folder)?;
    pages.sort_by(|a, b| (&a.title, &a.file).cmp(&(&b.title, &b.file)));
    Ok(Some((path, page(&pages))))
}

/// The list is beside the pages, to which its links lead, and replaces nothing but a list.
fn place(out: Option<&Path>, folder: &Path) -> Result<PathBuf, Failure> {
    let Some(out) = out else {
        let path = folder.join(FILE);
        return if path.exists() && !is_list(&path) {
            Err(Failure::usage(format!(
                "{} is there already, and is not a report index: --out names another file in that \
                 folder",
                path.display()
            )))
        } else {
            Ok(path)
        };
    };
    let own = out.parent().filter(|own| !own.as_os_str().is_empty());
    if files::are_same(own.unwrap_or(Path::new(".")), folder) {
        Ok(out.to_owned())
    } else {
        Err(Failure::usage(format!(
            "the list of the pages in {} links to them: expected --out in that folder, found {}",
            folder.display(),
            out.display()
        )))
    }
}

/// A page, unless it is a list itself or somebody else's.
fn listed(path: &Path) -> Option<Listed> {
    let head = head(path);
    let about = About::read(&head);
    if about.as_ref().is_some_and(|about| about.kind == KIND) {
        return None;
    }
    Some(Listed {
        file: path.file_name()?.to_str()?.to_owned(),
        title: title(&head)?,
        about,
    })
}

fn is_list(path: &Path) -> bool {
    About::read(&head(path)).is_some_and(|about| about.kind == KIND)
}

/// Whether JSON begins as everything does that Rebound writes.
fn is_report(path: &Path) -> bool {
    let head = head(path);
    let words = head.trim_start_matches('\u{feff}').trim_start();
    let fields = words.strip_prefix('{').map(str::trim_start);
    fields.is_some_and(|fields| fields.starts_with("\"schema\""))
}

/// The beginning of a file; nothing of one that cannot be read.
fn head(path: &Path) -> String {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path);
    let read = file.and_then(|file| file.take(HEAD).read_to_end(&mut bytes));
    match read {
        Ok(_) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(_) => String::new(),
    }
}
