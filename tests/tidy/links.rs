//! Checks that the links which Rebound prints lead somewhere, and that the index has every page.

use pulldown_cmark::{Event, Parser, Tag};

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, manual, read, sources};

const INDEX: &str = "docs/README.md";
const FOLDERS: [&str; 2] = ["docs/", "reports/"];

#[test]
fn the_links_in_messages_and_comments_work() {
    let pages = sources("md");
    let mut complaints = Vec::new();
    for source in sources("rs") {
        // Tests make up paths.
        if source.path.starts_with("tests/") {
            continue;
        }
        for (number, line) in (1..).zip(source.text.lines()) {
            for link in manual_links(line) {
                if !resolves(link, &pages) {
                    let expected = "a page or a heading of the manual";
                    complaints.push(Complaint::new(&source.path, number, link, expected));
                }
            }
        }
    }
    assert_none(complaints);
}

/// The website has only the pages that the index links to.
#[test]
fn the_index_links_to_every_page() {
    let mut linked = vec![INDEX.to_owned(), "README.md".to_owned()];
    for event in Parser::new(&read(INDEX)) {
        if let Event::Start(Tag::Link { dest_url, .. }) = event {
            let path = format!("docs/{dest_url}");
            linked.push(path.replace("docs/../", ""));
        }
    }

    for page in manual() {
        let is_linked = linked.contains(&page.path);
        assert!(is_linked, "{INDEX} lacks {}", page.path);
    }
}

/// Returns the paths of pages in a line of source code, each with its anchor.
fn manual_links(line: &str) -> Vec<&str> {
    line.split(|letter: char| !letter.is_alphanumeric() && !"/.#-_".contains(letter))
        .map(|word| word.trim_matches(['.', '/', '#']))
        .filter(|word| FOLDERS.iter().any(|folder| word.starts_with(folder)))
        .filter(|word| word.contains(".md"))
        .collect()
}

fn resolves(link: &str, pages: &[Source]) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let Some(page) = pages.iter().find(|page| page.path == path) else {
        return false;
    };
    if anchor.is_empty() || page.text.contains(&format!("<a id=\"{anchor}\">")) {
        return true;
    }

    let mut headings = page.text.lines().filter(|line| line.starts_with('#'));
    headings.any(|heading| anchor_of(heading) == anchor)
}

/// Returns the anchor that GitHub and mdBook give a heading.
fn anchor_of(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim();
    let mut anchor = title.to_lowercase().replace(' ', "-");
    anchor.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
    anchor
}

#[test]
fn a_missing_page_and_a_missing_heading_do_not_resolve() {
    let pages = [Source::sample("docs/a.md", "# A\n\n## Exit `codes`\n")];
    let line = "See `docs/a.md#exit-codes`, ../docs/a.md#exit and docs/b.md.";
    let links = manual_links(line);
    let results: Vec<bool> = links.iter().map(|link| resolves(link, &pages)).collect();
    assert_eq!(results, [true, false, false]);
}
