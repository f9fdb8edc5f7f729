//! Checks that the documentation claims no more evidence for the model than exists.

mod confirmed;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use rebound_conform::agreement::ModelAgreement;

use confirmed::ExistingEvidence;

const REPORT: &str = "reports/recordings.md";

/// Renders the report, with a row for each script and a column for each server.
fn render(agreements: &[ModelAgreement]) -> String {
    let labels: BTreeSet<&str> = agreements.iter().map(|a| &*a.label).collect();
    let mut scripts: BTreeMap<String, BTreeMap<&str, (u32, u32)>> = BTreeMap::new();
    let mut compared = 0;
    for agreement in agreements {
        let script = format!("{}-{}", agreement.scenario, agreement.variant);
        let cell = scripts.entry(script).or_default();
        let (agree, runs) = cell.entry(&agreement.label).or_default();
        *agree += u32::from(agreement.agrees());
        *runs += 1;
        compared += u64::from(agreement.compared());
    }
    let mut page = format!(
        "# Agreement with standalone recordings\n\n\
         Each cell counts the [recordings](../reports/fidelity.md#recordings) that agree \
         with the model, out of those made. The tests compare {compared} facts in all and write \
         this page. `8.0.1-deb` is Debian's build, and `unstable` is the development branch of \
         October 2024.\n\n"
    );
    let heads: Vec<_> = labels.iter().map(|label| format!(" {label} |")).collect();
    let _ = writeln!(page, "| Script |{}", heads.concat());
    let _ = writeln!(page, "|---|{}", "---|".repeat(labels.len()));
    for (script, by_label) in &scripts {
        let cell = |label| match by_label.get(label) {
            Some((agree, runs)) => format!(" {agree}/{runs} |"),
            None => " |".to_owned(),
        };
        let cells: Vec<_> = labels.iter().map(|label| cell(*label)).collect();
        let _ = writeln!(page, "| `{script}` |{}", cells.concat());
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
