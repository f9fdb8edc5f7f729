//! Checks that the documentation claims no more evidence for the model than exists.

mod confirmed;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use rebound_conform::agreement::ModelAgreement;

use confirmed::ExistingEvidence;

const REPORT: &str = "reports/recordings.md";

/// Renders the report, with a row for each server.
fn render(agreements: &[ModelAgreement]) -> String {
    let mut servers: BTreeMap<&str, Vec<&ModelAgreement>> = BTreeMap::new();
    for agreement in agreements {
        servers.entry(&agreement.label).or_default().push(agreement);
    }

    let compared: u32 = agreements.iter().map(|a| a.compared()).sum();
    let mut page = format!(
        "# Agreement with standalone recordings\n\n\
         The tests compare {compared} facts of the [recordings](fidelity.md#recordings) with the \
         model, and write this page. `8.0.1-deb` is Debian's build, and `8.0.1-unstable` is the \
         development branch of October 2024.\n\n\
         | Server | Scripts | Recordings that agree |\n|---|--:|--:|\n"
    );
    for (server, recorded) in &servers {
        let scripts: BTreeSet<_> = recorded.iter().map(|a| (&a.scenario, &a.variant)).collect();
        let agreeing = recorded.iter().filter(|a| a.agrees()).count();
        let share = format!("{agreeing} of {}", recorded.len());
        let _ = writeln!(page, "| {server} | {} | {share} |", scripts.len());
    }
    page
}

/// Asserts that the report matches `agreements`. `REBOUND_BLESS=1` rewrites it.
pub fn assert_report_is_current(agreements: &[ModelAgreement]) {
    let page = render(agreements);
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let path = package.join("../..").join(REPORT);
    if std::env::var_os("REBOUND_BLESS").is_some() {
        std::fs::write(&path, &page).expect("a writable report");
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(
        written == page,
        "{REPORT} is stale; run this test with REBOUND_BLESS=1"
    );
}

#[test]
fn each_rule_has_the_evidence_it_claims() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let confirmed = confirmed::read(include_str!("confirmed.json"));
    let mistakes = confirmed::mistakes(&confirmed, &ExistingEvidence::found(package));
    assert!(
        mistakes.is_empty(),
        "confirmed.json has mistakes:\n{}",
        mistakes.join("\n")
    );
}
