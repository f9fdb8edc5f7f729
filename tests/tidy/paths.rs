//! Checks that the repository paths in code spans of the developer pages exist.

use pulldown_cmark::{Event, Options, Parser};

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, root, sources};

/// Other pages also name paths in Valkey or in the user's project.
const DEVELOPER_PAGES: &[&str] = &[
    "CONTRIBUTING.md",
    "ARCHITECTURE.md",
    "DEVELOPMENT.md",
    "reports/performance.md",
];

const FOLDERS: &[&str] = &[
    ".ci/",
    "docs/",
    "reports/",
    "scenarios/",
    "sim/",
    "src/",
    "tests/",
    "tools/",
];

#[test]
fn paths_in_developer_pages_exist() {
    let pages = sources("md").into_iter();
    let pages = pages.filter(|page| DEVELOPER_PAGES.contains(&page.path.as_str()));
    assert_none(pages.flat_map(|page| missing_paths(&page)).collect());
}

fn missing_paths(page: &Source) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for (event, range) in Parser::new_ext(&page.text, Options::ENABLE_TABLES).into_offset_iter() {
        let Event::Code(code) = event else { continue };
        let path = code.split_whitespace().next().unwrap_or_default();
        let is_ours = FOLDERS.iter().any(|folder| path.starts_with(folder));
        let is_pattern = path.contains(['*', '…']) || path.contains("NAME");
        let is_generated = path == "reports/out/";
        if is_ours && !is_pattern && !is_generated && !root().join(path).exists() {
            let line = 1 + page.text[..range.start].matches('\n').count();
            complaints.push(Complaint::new(
                &page.path,
                line,
                code.as_ref(),
                "an existing path",
            ));
        }
    }
    complaints
}

#[test]
fn a_missing_path_is_reported() {
    let page = Source::sample("a.md", "`src/main.rs` `sim/NAME.rs`\n\n`src/gone.rs`");
    let expected = Complaint::new("a.md", 3, "src/gone.rs", "an existing path");
    assert_eq!(missing_paths(&page), [expected]);
}
