//! The subset of SARIF 2.1.0 that Rebound writes: results with their rules and locations.

use percent_encoding::utf8_percent_encode;
use rebound_batch::baseline::FindingBaselineStatus;
use rebound_sim::scenario::escape;
use serde::Serialize;
use serde_json::{Map, Value, json};
use xxhash_rust::xxh3::xxh3_128;

use super::explanation::FindingExplanation;
use super::location::SourceLocation;
use super::report::{CiCase, CiCaseStatus, CiReport};
use super::rule::CiRule;
use super::sarif_message::SarifMessage;
use crate::render::text::format::{URI_ESCAPED, instant};

const DESCRIPTION: &str = "Deterministic simulator of Valkey failovers that finds, reproduces and explains bounced clients";

const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json";

/// The root object of a SARIF file.
#[derive(Serialize)]
pub struct SarifLog {
    #[serde(rename = "$schema")]
    schema: &'static str,
    version: &'static str,
    runs: [SarifRun; 1],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SarifRun {
    tool: SarifTool,
    /// The category that separates these results from others in the same repository.
    automation_details: Value,
    invocations: Value,
    column_kind: &'static str,
    results: Vec<SarifResult>,
    #[serde(skip_serializing_if = "Map::is_empty")]
    properties: Map<String, Value>,
}

#[derive(Serialize)]
struct SarifTool {
    driver: SarifToolDriver,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SarifToolDriver {
    name: &'static str,
    version: &'static str,
    information_uri: String,
    rules: Vec<SarifRule>,
}

/// SARIF's `reportingDescriptor`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SarifRule {
    id: &'static str,
    short_description: SarifMessage,
    full_description: SarifMessage,
    /// The help shown beside a result. GitHub prefers its Markdown.
    help: SarifMessage,
    help_uri: String,
    default_configuration: Value,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SarifResult {
    rule_id: &'static str,
    rule_index: usize,
    level: &'static str,
    message: SarifMessage,
    locations: [Value; 1],
    #[serde(skip_serializing_if = "Option::is_none")]
    code_flows: Option<[Value; 1]>,
    partial_fingerprints: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    baseline_state: Option<&'static str>,
    properties: Map<String, Value>,
}

/// Converts the report's problems to SARIF.
pub fn log(ci_report: &CiReport) -> SarifLog {
    let results = ci_report
        .problems()
        .map(|(rule, case)| sarif_result(rule, case));

    // Skipped cases and warnings are no results, but notifications of the invocation.
    let broken = |case: &CiCase| case.status == CiCaseStatus::Broken;
    let mut invocation = json!({ "executionSuccessful": !ci_report.cases.iter().any(broken) });
    let skipped = ci_report.skipped().map(|case| {
        let text = format!("skipped {}: {}", case.context(), case.message());
        json!({ "level": "note", "message": SarifMessage::plain(&text) })
    });
    let warnings = ci_report
        .warnings
        .iter()
        .map(|text| json!({ "level": "warning", "message": SarifMessage::plain(text) }));
    let notifications: Vec<Value> = skipped.chain(warnings).collect();
    if !notifications.is_empty() {
        invocation["toolExecutionNotifications"] = notifications.into();
    }

    // Resolved findings go into a property. As results with `baselineState: absent`, they would be
    // alerts in consumers that ignore that field.
    let resolved: Vec<String> = ci_report
        .resolved()
        .flat_map(CiCase::detail_lines)
        .collect();
    let mut properties = Map::new();
    if !resolved.is_empty() {
        properties.insert("resolved".to_owned(), json!(resolved));
    }

    SarifLog {
        schema: SCHEMA,
        version: "2.1.0",
        runs: [SarifRun {
            tool: SarifTool {
                driver: SarifToolDriver {
                    name: "Rebound",
                    version: env!("CARGO_PKG_VERSION"),
                    information_uri: data_uri(DESCRIPTION),
                    rules: CiRule::all().map(sarif_rule).collect(),
                },
            },
            // GitHub takes the part of the ID before the last slash as the results' category.
            automation_details: json!({ "id": format!("{}/", escape(&ci_report.series)) }),
            invocations: json!([invocation]),
            column_kind: "unicodeCodePoints",
            results: results.collect(),
            properties,
        }],
    }
}

/// Encodes `text` as a `data:` URI (RFC 2397). Rebound has no website, and consumers of the log
/// rely on `helpUri` and `informationUri` being present.
fn data_uri(text: &str) -> String {
    let encoded = utf8_percent_encode(text, URI_ESCAPED);
    format!("data:text/plain;charset=utf-8,{encoded}")
}

fn sarif_rule(rule: CiRule) -> SarifRule {
    let summary = || SarifMessage::plain(rule.summary());
    SarifRule {
        id: rule.id(),
        short_description: summary(),
        full_description: summary(),
        help: SarifMessage::formatted(&rule.help()),
        help_uri: data_uri(rule.summary()),
        default_configuration: json!({ "level": <&str>::from(rule.level()) }),
    }
}

fn sarif_result(rule: CiRule, case: &CiCase) -> SarifResult {
    // GitHub shows only the first sentence where space is short.
    let mut message = match &case.explanation {
        Some(_) => format!("{}\n{}", case.message(), case.context()),
        None => format!("{}: {}", case.context(), case.message()),
    };
    for line in case.detail_lines() {
        message.push_str(&format!("\n{line}"));
    }

    let mut properties = Map::new();
    let mut property = |name: &str, value: &str| {
        if !value.is_empty() {
            properties.insert(name.to_owned(), json!(value));
        }
    };
    property("scenario", &case.scenario);
    property("behaviour", case.version.as_deref().unwrap_or_default());
    property("seeds", case.seeds.as_deref().unwrap_or_default());
    if let Some(reproducer) = &case.reproducer {
        property("seed", &reproducer.seed.to_string());
        property("replay", &reproducer.replay());
    }
    property("expected", &case.expected);
    property("found", &case.found);

    SarifResult {
        rule_id: rule.id(),
        rule_index: CiRule::all()
            .position(|known| known == rule)
            .unwrap_or_default(),
        level: case.level(rule).into(),
        message: SarifMessage::plain(&message),
        locations: [sarif_location(&case.place)],
        code_flows: case.explanation.as_ref().and_then(code_flow),
        // GitHub's `upload-sarif` computes `primaryLocationLineHash` from the line's text, and warns
        // of each result that has another value there (`locationUpdateCallback`, fingerprints.ts).
        partial_fingerprints: json!({ "rebound/v1": fingerprint(rule, case) }),
        baseline_state: case.course.map(|course| match course {
            // A regressed finding is missing from the previous report, so to SARIF it is new.
            FindingBaselineStatus::New | FindingBaselineStatus::Regressed => "new",
            FindingBaselineStatus::Ongoing | FindingBaselineStatus::Resolved => "unchanged",
        }),
        properties,
    }
}

/// Identifies a result across runs, regardless of its line number and seed.
fn fingerprint(rule: CiRule, case: &CiCase) -> String {
    let parts = [&*case.scenario, &*case.name(), rule.id()];
    format!("{:032x}", xxh3_128(parts.join("\0").as_bytes()))
}

/// Converts an explanation's steps to a code flow, which GitHub shows as a path.
fn code_flow(explanation: &FindingExplanation) -> Option<[Value; 1]> {
    let steps = explanation.steps.iter().map(|step| {
        let mut location = sarif_location(&step.place);
        let words = format!("{} {} {}", instant(step.at_ns), step.host, step.words);
        location["message"] = json!(SarifMessage::plain(&words));
        json!({ "location": location })
    });
    let steps: Vec<Value> = steps.collect();
    (!steps.is_empty()).then(|| [json!({ "threadFlows": [{ "locations": steps }] })])
}

/// Converts a location. GitHub requires a line, so a whole file is reported at line 1.
fn sarif_location(place: &SourceLocation) -> Value {
    let region = match place.position {
        Some((line, column)) => json!({ "startLine": line, "startColumn": column }),
        None => json!({ "startLine": 1 }),
    };
    json!({ "physicalLocation": {
        "artifactLocation": artifact_location(&place.file),
        "region": region,
    }})
}

/// Returns a URI relative to `%SRCROOT%`, or a `file:` URI outside the repository.
fn artifact_location(file: &str) -> Value {
    let path = utf8_percent_encode(file, URI_ESCAPED).to_string();
    if std::path::Path::new(file).is_absolute() {
        json!({ "uri": format!("file:///{}", path.trim_start_matches('/')) })
    } else {
        json!({ "uri": path, "uriBaseId": "%SRCROOT%" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::ci::report::CiAssertionKind;

    /// A changed fingerprint would reopen every alert in a consumer that tracks it.
    #[test]
    fn fingerprints_are_stable() {
        let place = SourceLocation {
            file: "scenarios/a.json".to_owned(),
            position: Some((3, 5)),
        };
        let mut case = CiCase {
            status: CiCaseStatus::Failed,
            version: Some("8.0.1".to_owned()),
            ..CiCase::broken(CiAssertionKind::Expectation, place, "found".to_owned())
        };
        let first = fingerprint(CiRule::Expectation, &case);
        assert_eq!(first, "89d85fdd334c2046d2456922a91f1608");
        case.place.position = Some((9, 1));
        case.found = "something else".to_owned();
        assert_eq!(fingerprint(CiRule::Expectation, &case), first);
        case.version = Some("8.1".to_owned());
        assert_ne!(fingerprint(CiRule::Expectation, &case), first);
    }

    #[cfg(unix)]
    #[test]
    fn paths_become_uris() {
        let inside = artifact_location("s/a b%:\n.json");
        assert_eq!(inside["uri"], "s/a%20b%25%3A%0A.json");
        let outside = artifact_location("/tmp/ä.json");
        assert_eq!(outside["uri"], "file:///tmp/%C3%A4.json");
        assert!(outside.get("uriBaseId").is_none());
    }
}
