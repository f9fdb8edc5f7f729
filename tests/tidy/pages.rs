//! Checks that the documentation lists exactly the existing scenarios, checks and causes.

use std::collections::BTreeSet;

use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::parse;

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, read, sources};

const LIBRARY: &str = "reports/scenarios.md";
const CHECKS: &str = "docs/results.md";

#[test]
fn the_library_page_has_every_scenario() {
    let files = sources("json");
    let files = names(&files, "scenarios/", ".json");
    // The report shows runs of the model.
    let is_modelled = |name: &str| {
        let path = format!("scenarios/{name}.json");
        let plan = parse(&read(&path), &path).expect("a valid scenario");
        plan.needs_real_servers().is_none()
    };
    let files = files
        .into_iter()
        .filter(|name| *name != "regressions" && is_modelled(name));
    assert_none(library(&read(LIBRARY), &files.collect()));
}

#[test]
fn the_manual_has_a_section_for_each_check_and_no_other() {
    let checks: BTreeSet<&str> = CheckId::ALL.into_iter().map(CheckId::name).collect();
    let page = read(CHECKS);
    let headings = page.lines().filter_map(|line| line.strip_prefix("### "));
    let names = headings.filter(|heading| heading.starts_with(char::is_lowercase));
    assert_eq!(names.collect::<BTreeSet<_>>(), checks);
}

#[test]
fn every_cause_is_in_the_section_of_its_check() {
    let page = read(CHECKS);
    let missing = Cause::all().filter_map(|cause| {
        let heading = format!("# {}\n", cause.check().name());
        let section = page.split("\n##").find(|part| part.starts_with(&heading));
        let named = format!("`{}`", cause.name());
        let missing = !section.is_some_and(|section| section.contains(&named));
        missing.then(|| Complaint::new(CHECKS, 1, "no such cause", named))
    });
    assert_none(missing.collect());
}

/// Returns the stems of the files directly in `folder`.
fn names<'a>(sources: &'a [Source], folder: &str, extension: &str) -> BTreeSet<&'a str> {
    let name = |source: &'a Source| {
        let name = source.path.strip_prefix(folder)?.strip_suffix(extension)?;
        (!name.contains('/')).then_some(name)
    };
    let names: BTreeSet<&str> = sources.iter().filter_map(name).collect();
    assert!(names.len() > 5, "only {} files in {folder}", names.len());
    names
}

/// Compares the library page with the scenario files. Each scenario begins a row or a line.
fn library(page: &str, files: &BTreeSet<&str>) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    let mut rows = BTreeSet::new();
    for (number, line) in page.lines().enumerate() {
        let Some(name) = line
            .trim_start_matches("| ")
            .strip_prefix("[`")
            .and_then(|row| row.split('`').next())
        else {
            continue;
        };
        rows.insert(name);
        if !files.contains(name) {
            let expected = format!("a scenario that exists, scenarios/{name}.json");
            let found = format!("a row about `{name}`");
            complaints.push(Complaint::new(LIBRARY, number + 1, found, expected));
        }
    }
    for missing in files.difference(&rows) {
        let file = format!("scenarios/{missing}.json");
        let expected = format!("a row of {LIBRARY}");
        complaints.push(Complaint::new(
            file,
            1,
            "a scenario without a row",
            expected,
        ));
    }
    complaints
}

#[test]
fn a_scenario_without_a_row_and_a_row_without_a_scenario_are_seen() {
    let page = "| scenario | what |\n|---|---|\n| [`a`](a) | x |\n[`b`](b).\n";
    assert!(library(page, &BTreeSet::from(["a", "b"])).is_empty());
    let found = library(page, &BTreeSet::from(["a", "c"]));
    let found: Vec<String> = found.iter().map(Complaint::to_string).collect();
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[0].starts_with("reports/scenarios.md:4: found a row about `b`"));
    assert!(found[1].starts_with("scenarios/c.json:1: "), "{found:?}");
}

#[test]
fn each_hazard_that_an_audit_names_is_on_the_findings_page() {
    let source = crate::repository::read("sim/real/jobs/src/audit/hazards/mod.rs");
    let page = crate::repository::read("reports/hazards.md");
    let titles = source.split(" title: \"").skip(1);
    let titles: Vec<&str> = titles.filter_map(|rest| rest.split('"').next()).collect();
    assert!(!titles.is_empty());
    for title in titles {
        assert!(page.contains(&format!("\n### {title}\n")), "{title}");
    }
}
