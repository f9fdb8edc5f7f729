//! Metadata embedded in each page, so that an index can be built from the pages alone.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_batch::check::CheckReport;
use rebound_batch::compare::CompareReport;
use rebound_sim::results::{SweepReport, Verdict};
use serde::{Deserialize, Serialize};

use super::document::ReportDocument;
use crate::render::text::comparison::variants::best;
use crate::render::text::format::{count, found_by, grouped};
use crate::render::text::{check, sweep};

/// The name of the `<meta>` element.
const META_NAME: &str = "rebound-page";

/// The columns of a page's row in the index, apart from its title.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportIndexColumns {
    /// `run`, `sweep`, `compare`, `check`, `audit` or `index`.
    pub kind: String,
    /// The verdict, which selects the colour. A comparison has none.
    pub verdict: Option<Verdict>,
    /// The result in a few words.
    pub result: String,
    /// A seed, or a range of them.
    pub seeds: String,
    #[serde(rename = "behaviours")]
    pub versions: Vec<String>,
}

impl ReportIndexColumns {
    pub fn of(document: &ReportDocument) -> ReportIndexColumns {
        let kind = document.kind().name().to_owned();
        match document {
            ReportDocument::Run(run) => {
                let report = &run.report;
                ReportIndexColumns {
                    kind,
                    verdict: Some(report.verdict),
                    result: format!("{}{}", report.verdict.name(), found_by(report)),
                    seeds: report.seed.clone(),
                    versions: vec![report.version.clone()],
                }
            }
            ReportDocument::SideBySide(beside) => {
                let reports = || beside.runs.iter().map(|run| &run.report);
                let mut verdicts =
                    reports().map(|run| format!("{} {}", run.version, run.verdict.name()));
                let worst = reports().min_by_key(|run| rank_from_worst(run.verdict));
                ReportIndexColumns {
                    kind,
                    verdict: worst.map(|run| run.verdict),
                    result: verdicts.join(", "),
                    seeds: worst.map_or(String::new(), |run| run.seed.clone()),
                    versions: reports().map(|run| run.version.clone()).collect(),
                }
            }
            ReportDocument::Sweep(report, ..) => ReportIndexColumns {
                kind,
                verdict: Some(sweep::verdict(report)),
                result: sweep_result(report),
                seeds: report.seeds.to_string(),
                versions: vec![report.version.clone()],
            },
            ReportDocument::Compare(comparison) => of_comparison(kind, comparison),
            ReportDocument::Check(report, _) => of_check(kind, report),
            ReportDocument::OfPart(document) => document.index_columns(),
        }
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("names and numbers are JSON")
    }

    /// Extracts the metadata from the start of a page.
    pub fn read(page: &str) -> Option<ReportIndexColumns> {
        let start = format!("<meta name=\"{META_NAME}\" content=\"");
        serde_json::from_str(&unescape_between(page, &start, "\"")?).ok()
    }
}

/// Returns the title of a page, if any version of Rebound generated it.
pub fn title(page: &str) -> Option<String> {
    unescape_between(page, "<meta name=\"generator\" content=\"rebound ", "\"")?;
    unescape_between(page, "<title>", "</title>")
}

/// Returns the unescaped text between `begin` and the next `end`.
fn unescape_between(page: &str, begin: &str, end: &str) -> Option<String> {
    let (_, rest) = page.split_once(begin)?;
    let (text, _) = rest.split_once(end)?;
    let text = text
        .replace("&quot;", "\"")
        .replace("&lt;", "<")
        .replace("&gt;", ">");
    Some(text.replace("&amp;", "&"))
}

/// Summarises a comparison by its best change or its variants, or else by its clean behaviours.
fn of_comparison(kind: String, report: &CompareReport) -> ReportIndexColumns {
    let columns = || {
        report
            .scenarios
            .iter()
            .flat_map(|scenario| &scenario.versions)
    };
    if let Some(variants) = &report.variants {
        let versions: BTreeSet<&String> = columns().map(|column| &column.version).collect();
        return ReportIndexColumns {
            kind,
            verdict: None,
            result: match best(variants) {
                Some((label, _)) => format!("best change: {label}"),
                None => count(variants.rows.len() as u64, "variant"),
            },
            seeds: report.seeds.to_string(),
            versions: versions.into_iter().cloned().collect(),
        };
    }

    let first = report.scenarios.first();
    let versions = first.into_iter().flat_map(|scenario| &scenario.versions);
    let names: Vec<String> = versions.map(|column| column.version.clone()).collect();
    let is_clean = |name: &&String| {
        let mut matching = columns().filter(|column| column.version == **name);
        matching.all(|column| column.verdicts.clean == column.verdicts.total())
    };
    let clean: Vec<&str> = names.iter().filter(is_clean).map(String::as_str).collect();
    ReportIndexColumns {
        kind,
        verdict: None,
        result: if clean.is_empty() {
            "no version is clean".to_owned()
        } else {
            format!("clean: {}", clean.join(", "))
        },
        seeds: report.seeds.to_string(),
        versions: names,
    }
}

fn of_check(kind: String, report: &CheckReport) -> ReportIndexColumns {
    let versions: BTreeSet<&String> = report.items.iter().map(|item| &item.version).collect();
    ReportIndexColumns {
        kind,
        verdict: Some(check::verdict(report).0),
        result: check::totals(report),
        seeds: String::new(),
        versions: versions.into_iter().cloned().collect(),
    }
}

fn sweep_result(report: &SweepReport) -> String {
    let all = count(report.verdicts.total(), "run");
    match sweep::verdict(report) {
        Verdict::Flagged if report.verdicts.flagged == 0 => {
            format!("flagged: an aimed run, and none of {all}")
        }
        Verdict::Flagged => format!("flagged: {} of {all}", grouped(report.verdicts.flagged)),
        Verdict::Inconclusive => format!("inconclusive: {all}, none flagged"),
        Verdict::Clean => format!("clean: {all}"),
    }
}

/// A page is clean only if all of its runs are.
fn rank_from_worst(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Flagged => 0,
        Verdict::Inconclusive => 1,
        Verdict::Clean => 2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inconclusive_run_keeps_a_page_from_being_clean() {
        let mut verdicts = [Verdict::Clean, Verdict::Inconclusive, Verdict::Flagged];
        verdicts.sort_by_key(|verdict| rank_from_worst(*verdict));
        assert_eq!(
            verdicts,
            [Verdict::Flagged, Verdict::Inconclusive, Verdict::Clean]
        );
    }

    #[test]
    fn metadata_survives_a_round_trip() {
        let about = ReportIndexColumns {
            kind: "run".to_owned(),
            verdict: Some(Verdict::Flagged),
            result: "\"><script>&quot;\u{200b}".to_owned(),
            seeds: "1".to_owned(),
            versions: vec!["8.0.1 but <that>".to_owned()],
        };
        let mut page = crate::render::html::page("a & b &lt; \"c\"", Default::default());
        page.metadata = Some(about.to_json());
        let page = page.render();
        assert_eq!(ReportIndexColumns::read(&page), Some(about));
        assert_eq!(title(&page).as_deref(), Some("a & b &lt; \"c\""));
        assert!(!page.contains("<script>&"), "{page}");
        assert_eq!(title("<title>Somebody else's</title>"), None);
    }
}
