//! The results of `check` in releases up to `b33b1f9`, which had two facts only in their sentences.

use serde_json::Value;

/// Adds the lists `still_flagged` and `untested_rules` to a report that has neither.
pub fn migrate(report: &mut Value) {
    if report.get("still_flagged").is_some() || report.get("untested_rules").is_some() {
        return;
    }

    let mut still_flagged = Vec::new();
    let mut untested_rules = Vec::new();
    for (index, item) in report["items"].as_array().into_iter().flatten().enumerate() {
        let found = item["found"].as_str().unwrap_or_default();
        let is_passed_seed = item["kind"] == "regression" && item["outcome"] == "passed";
        if is_passed_seed && found.starts_with("flagged") {
            still_flagged.push(index);
        }
        if found.contains("the stated rule applied to no request") {
            untested_rules.push(index);
        }
    }

    for (field, indices) in [
        ("still_flagged", still_flagged),
        ("untested_rules", untested_rules),
    ] {
        if !indices.is_empty() {
            report[field] = indices.into();
        }
    }
}
