//! Classification of findings as new, regressed, ongoing or resolved, against earlier reports.
//!
//! Nightly jobs run different seeds each time, so a finding is identified by its check, its cause,
//! its redirect pattern and the site of a crash, not by a seed.
//!
//! A report from an earlier model version may have no causes, or causes that no longer exist. Such
//! findings are compared by their check alone.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::CompactSort;
use rebound_sim::results::{
    Cause, CauseSummary, CheckId, FindingIdentity, FindingSignature, Harm, MODEL, Margin,
    OwnedCause, RealServersReport, RunReport, SweepReport,
};
use rebound_sim::scenario::quoted;
use rebound_trial::chance::SeedShare;
use rebound_trial::comparison::HarmFigures;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::seeds::Seeds;

/// The placeholder cause for reports that record none.
const UNRECORDED: &str = "an unrecorded cause";

/// The findings of one report, with the frequency of each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FindingsOfReport {
    pub scenario: String,
    runs: u64,
    findings: BTreeMap<FindingIdentity, FindingFrequency>,
    /// Findings whose cause cannot be compared with a current one.
    unclassified: BTreeSet<FindingSignature>,
    /// The owners of the causes. It is empty if the report has none that can be compared.
    owners: Vec<OwnedCause>,
    /// The checks that have flagged only aimed runs.
    rare_checks: Vec<CheckId>,
    /// The harm of a typical affected run.
    pub harm: HarmFigures,
    /// True if the sweep was stopped before its last seed.
    pub is_incomplete: bool,
    pub is_of_other_model: bool,
}

/// The frequency of a finding in one report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingFrequency {
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The total number of runs.
    pub of: u64,
    /// The lowest seed that has the finding.
    pub seed: String,
}

impl FindingFrequency {
    fn share(&self) -> SeedShare {
        SeedShare {
            count: self.runs,
            of: self.of,
        }
    }

    /// Returns whether it is clearly above an `earlier` one. Both reports have `findings` to search.
    fn exceeds(&self, earlier: &FindingFrequency, findings: usize) -> bool {
        // With millions of seeds, even a trifling rise is no chance.
        let expected = earlier.runs.saturating_mul(self.of) / earlier.of.max(1);
        Margin::TOTAL_OF_SEEDS.is_worse(self.runs, expected)
            && self.share().exceeds(earlier.share(), findings)
    }
}

impl FindingsOfReport {
    fn new(
        scenario: &str,
        model: &str,
        runs: u64,
        found: BTreeMap<FindingSignature, FindingFrequency>,
    ) -> FindingsOfReport {
        let is_current = |same: &FindingSignature| {
            // The cause of a surfaced error is its code, which no model version renames.
            model == MODEL
                || same.check == CheckId::ErrorSurfaced
                || Cause::all()
                    .any(|cause| cause.check() == same.check && cause.name() == same.cause)
        };
        let unclassified = found.keys();
        let unclassified =
            unclassified.filter(|same| same.cause == UNRECORDED || !is_current(same));
        FindingsOfReport {
            scenario: scenario.to_owned(),
            runs,
            unclassified: unclassified.cloned().collect(),
            is_of_other_model: model != MODEL,
            findings: found
                .into_iter()
                .map(|(same, seen)| (same.into(), seen))
                .collect(),
            ..FindingsOfReport::default()
        }
    }

    /// Tells the crashes apart by their sites, if the report has them.
    fn with_crashes(mut self, servers: Option<&RealServersReport>) -> FindingsOfReport {
        let Some(servers) = servers.filter(|servers| !servers.crashes.is_empty()) else {
            return self;
        };
        self.findings
            .retain(|identity, _| identity.signature.check != CheckId::ServerCrash);
        for (site, crash) in &servers.crashes {
            self.findings.insert(
                FindingIdentity::of_crash(site),
                FindingFrequency {
                    runs: crash.runs,
                    of: self.runs,
                    seed: crash.first_seed.clone(),
                },
            );
        }
        self
    }

    /// Returns the findings of a sweep, each with its owners. Another model version may have given
    /// the same finding to another owner, so those of an older sweep stay unknown.
    pub fn of_sweep(report: &SweepReport) -> FindingsOfReport {
        let mut findings = FindingsOfReport::from(report);
        if report.model == MODEL {
            findings.owners = report.owners.iter().cloned().collect();
        }
        findings.rare_checks = report
            .rare_findings()
            .iter()
            .map(|rare| rare.check)
            .collect();
        findings.harm = typical_harm(report);

        let seeds = report.seeds.to_string().parse::<Seeds>();
        findings.is_incomplete = seeds.is_ok_and(|seeds| report.seeds.done < seeds.count());
        findings
    }

    /// Returns whether `check` has flagged any run, whether ordinary or aimed.
    pub fn has_check(&self, check: CheckId) -> bool {
        let mut ordinary = self.findings.keys();
        self.rare_checks.contains(&check)
            || ordinary.any(|finding| finding.signature.check == check)
    }

    /// Returns the runs of each owner of the finding `same`, with the identity that it has there.
    fn by_owner(
        &self,
        same: &FindingIdentity,
    ) -> impl Iterator<Item = (FindingIdentity, &OwnedCause)> {
        let FindingSignature { check, cause, .. } = &same.signature;
        let owned = self.owners.iter();
        let owned = owned.filter(move |owned| owned.check == *check && owned.cause == *cause);
        owned.map(|owned| {
            let mut identity = same.clone();
            identity.owner = Some(owned.owner);
            (identity, owned)
        })
    }

    /// Returns the runs of `source` in which the finding `same` has an owner that it lacks here.
    fn new_owner<'s>(
        &self,
        same: &FindingIdentity,
        source: &'s FindingsOfReport,
    ) -> Option<&'s OwnedCause> {
        // If no owner is known, none is new.
        self.by_owner(same).next()?;
        let is_new =
            |theirs: &FindingIdentity| !self.by_owner(same).any(|(own, _)| own.matches(theirs));
        let (_, runs) = source.by_owner(same).find(|(theirs, _)| is_new(theirs))?;
        Some(runs)
    }

    /// Returns whether this report has the finding `same` of the report `source`.
    fn has_finding(&self, same: &FindingIdentity, source: &FindingsOfReport) -> bool {
        let is_of_check = |other: &FindingSignature| other.check == same.signature.check;
        let is_unclassified = source.unclassified.contains(&same.signature);
        self.unclassified.iter().any(is_of_check)
            || (self.findings.keys())
                .any(|own| own.matches(same) || (is_unclassified && is_of_check(&own.signature)))
    }

    /// Returns the number of runs from which its figure of `harm` comes.
    pub(crate) fn runs_behind(&self, harm: Harm) -> u64 {
        let findings = self.findings.iter();
        let of_harm =
            findings.filter(|(finding, _)| finding.signature.check.description().harm == harm);

        // The longest outage is that of all runs, and so is the absence of a harm.
        match of_harm.map(|(_, frequency)| frequency.runs).max() {
            Some(affected) if harm != Harm::LongOutage => affected,
            Some(_) | None => self.runs,
        }
    }
}

impl From<&RunReport> for FindingsOfReport {
    fn from(report: &RunReport) -> FindingsOfReport {
        let frequency = || FindingFrequency {
            runs: 1,
            of: 1,
            seed: report.seed.clone(),
        };
        let found = report.findings.iter().map(|finding| {
            let same = if finding.cause.is_empty() {
                signature_without_cause(finding.check)
            } else {
                FindingSignature::of(finding)
            };
            (same, frequency())
        });
        let mut findings =
            FindingsOfReport::new(&report.scenario, &report.model, 1, found.collect());
        findings.harm = report
            .harm
            .as_ref()
            .map(HarmFigures::of)
            .unwrap_or_default();
        findings.with_crashes(report.real_servers.as_ref())
    }
}

impl From<&SweepReport> for FindingsOfReport {
    fn from(report: &SweepReport) -> FindingsOfReport {
        let of = report.seeds.done;
        let mut found = BTreeMap::new();
        for (name, causes) in &report.causes {
            let Some(check) = CheckId::named(name) else {
                continue;
            };
            for (cause, swept) in causes {
                for (hops, runs, seed) in hop_patterns(swept) {
                    let cause = cause.clone();
                    let seed = seed.clone();
                    found.insert(
                        FindingSignature { check, cause, hops },
                        FindingFrequency { runs, of, seed },
                    );
                }
            }
        }

        // A check for which the report has no causes is identified by its name alone.
        for (name, &runs) in &report.finding_seeds {
            if let Some(check) = CheckId::named(name)
                && !report.causes.contains_key(name)
            {
                let seed = report.finding_first.get(name).cloned().unwrap_or_default();
                found.insert(
                    signature_without_cause(check),
                    FindingFrequency { runs, of, seed },
                );
            }
        }

        FindingsOfReport::new(&report.scenario, &report.model, of, found)
            .with_crashes(report.real_servers.as_ref())
    }
}

/// Returns the mean of each count over the runs that have its finding, and the longest outage.
/// The result lacks the figures that the report does not have.
pub(crate) fn typical_harm(report: &SweepReport) -> HarmFigures {
    let runs_with = |check: CheckId| report.finding_seeds.get(check.name()).copied().unwrap_or(0);
    let mean = |total: u64, runs: u64| total.checked_div(runs).unwrap_or(0);
    let notable = &report.notable_runs;

    let lost = report.writes.lost + notable.harm.writes_at_risk;
    let losing_runs = runs_with(CheckId::LostWrite).max(notable.harm.runs_at_risk);
    // Unlike `bounces`, the hops have one meaning in the reports of every release.
    let redirected: u64 = report.hops.histogram.iter().skip(1).sum();
    let repeated_redirects = report.hops.total.saturating_sub(redirected);
    let failed = mean(report.commands.failed, runs_with(CheckId::ErrorSurfaced));

    let mut figures = HarmFigures::default();
    figures.0.extend([
        (Harm::LostData, mean(lost, losing_runs)),
        (Harm::WrongData, typical_wrong_data(report)),
        (Harm::FailedCommands, failed),
        (
            Harm::Bounces,
            mean(repeated_redirects, runs_with(CheckId::Bounce)),
        ),
    ]);

    // An outage without a recovery only measures the length of its run.
    if notable.harm.runs > 0 && notable.harm.unrecovered_runs == 0 {
        let longest = notable.outage.as_ref().map_or(0, |outage| outage.value);
        figures.0.insert(Harm::LongOutage, longest);
    }
    figures
}

fn typical_wrong_data(report: &SweepReport) -> u64 {
    let mut findings = 0;
    let mut runs = 1;
    for cause in Cause::all().filter(|cause| cause.is_wrong_data()) {
        let of_check = report.causes.get(cause.check().name());
        if let Some(summary) = of_check.and_then(|causes| causes.get(cause.name())) {
            findings += summary.findings;
            runs = summary.runs.max(runs);
        }
    }
    findings / runs
}

fn signature_without_cause(check: CheckId) -> FindingSignature {
    FindingSignature {
        check,
        cause: UNRECORDED.to_owned(),
        hops: None,
    }
}

/// Returns the redirect patterns of one cause, each with its number of runs and its lowest seed. A
/// cause without redirects has one entry, with no pattern.
fn hop_patterns(swept: &CauseSummary) -> Vec<(Option<String>, u64, &String)> {
    if swept.hops.is_empty() {
        return vec![(None, swept.runs, &swept.first_seed)];
    }
    let patterns = swept.hops.iter();
    patterns
        .map(|(hops, pattern)| (Some(hops.clone()), pattern.runs, &pattern.first_seed))
        .collect()
}

/// The status of a finding relative to earlier reports.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum FindingBaselineStatus {
    /// No earlier report has it.
    New,
    /// The previous report had clearly less of it, or lacks it although an older one has it.
    Regressed,
    /// The previous report also has it.
    Ongoing,
    /// The previous report has it, and the current one does not.
    Resolved,
}

impl FindingBaselineStatus {
    /// Returns the name that reports use.
    pub const fn name(self) -> &'static str {
        match self {
            FindingBaselineStatus::New => "new",
            FindingBaselineStatus::Regressed => "regressed",
            FindingBaselineStatus::Ongoing => "ongoing",
            FindingBaselineStatus::Resolved => "resolved",
        }
    }
}

/// A finding with its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingWithStatus {
    /// The status relative to earlier reports.
    pub course: FindingBaselineStatus,
    /// The finding's signature.
    pub same: FindingSignature,
    /// The frequency in the current report, or in the previous one if the finding is resolved.
    pub seen: FindingFrequency,
    /// The frequency in the previous report, if the finding has become clearly more frequent.
    pub grown_from: Option<FindingFrequency>,
    /// The number of runs in the current or previous report, if that one lacks the finding.
    runs_without: Option<u64>,
}

impl FindingWithStatus {
    /// Returns the probability that the report without the finding has missed it although its rate
    /// is unchanged, unless that is too unlikely.
    pub fn missed_by_chance(&self) -> Option<f64> {
        self.seen.share().chance_of_miss(self.runs_without?)
    }
}

/// Checks that all `reports` belong to `scenario`.
///
/// # Errors
/// If one belongs to another scenario.
pub fn check_scenario(reports: &[FindingsOfReport], scenario: &str) -> Result<(), Error> {
    let is_other = |one: &&FindingsOfReport| one.scenario != scenario;
    match reports.iter().find(is_other) {
        None => Ok(()),
        Some(other) => Err(Error::Input(format!(
            "cannot compare the findings of scenario {} with an earlier report of {}",
            quoted(scenario),
            quoted(&other.scenario)
        ))),
    }
}

/// Classifies the findings of `now` against the `earlier` reports, which are ordered oldest first.
pub fn follow(earlier: &[FindingsOfReport], now: &FindingsOfReport) -> Vec<FindingWithStatus> {
    let last = earlier.last();
    let last_runs = last.map(|last| last.runs);
    let is_known = |one: &FindingsOfReport, same: &FindingIdentity| {
        one.has_finding(same, now) && one.new_owner(same, now).is_none()
    };
    let was_last = |same: &FindingIdentity| last.is_some_and(|last| is_known(last, same));
    let was_ever = |same: &FindingIdentity| earlier.iter().any(|one| is_known(one, same));
    let tracked = |course, (same, seen): (&FindingIdentity, &FindingFrequency)| FindingWithStatus {
        course,
        same: same.signature.clone(),
        seen: seen.clone(),
        grown_from: None,
        runs_without: match course {
            FindingBaselineStatus::Ongoing => None,
            FindingBaselineStatus::Resolved => Some(now.runs),
            FindingBaselineStatus::New | FindingBaselineStatus::Regressed => last_runs,
        },
    };
    let present = now.findings.iter().map(|found| {
        let course = match (was_last(found.0), was_ever(found.0)) {
            (true, _) => FindingBaselineStatus::Ongoing,
            (false, true) => FindingBaselineStatus::Regressed,
            (false, false) => FindingBaselineStatus::New,
        };
        let mut finding = tracked(course, found);

        if let Some(before) = last.and_then(|last| last.findings.get(found.0))
            && found.1.exceeds(before, now.findings.len())
        {
            finding.course = FindingBaselineStatus::Regressed;
            finding.grown_from = Some(before.clone());
        }

        // Only the runs of its new owner show what has changed.
        if let Some(owned) = last.and_then(|last| last.new_owner(found.0, now)) {
            finding.seen.runs = owned.runs.min(finding.seen.runs);
            finding.seen.seed.clone_from(&owned.first_seed);
        }
        finding
    });
    let resolved = last.into_iter().flat_map(|last| {
        let found = last.findings.iter();
        found.filter(move |(same, _)| !now.has_finding(same, last))
    });
    let resolved = resolved.map(|found| tracked(FindingBaselineStatus::Resolved, found));
    let mut all: Vec<FindingWithStatus> = present.chain(resolved).collect();
    all.compact_sort_by(|one, other| (one.course, &one.same).cmp(&(other.course, &other.same)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(causes: &[&str]) -> FindingsOfReport {
        report_of_model(MODEL, causes)
    }

    fn report_of_model(model: &str, causes: &[&str]) -> FindingsOfReport {
        let same = |cause: &&str| FindingSignature {
            check: CheckId::Bounce,
            cause: (*cause).to_owned(),
            hops: None,
        };
        let seen = FindingFrequency {
            runs: 1,
            of: 100,
            seed: "7".to_owned(),
        };
        let found = causes.iter().map(|c| (same(c), seen.clone()));
        FindingsOfReport::new("s", model, 100, found.collect())
    }

    #[test]
    fn findings_without_a_current_cause_are_compared_by_check() {
        let mut causes = Cause::all().filter(|cause| cause.check() == CheckId::Bounce);
        let [one, other] = [(); 2].map(|()| causes.next().expect("two causes").name());
        let courses = |earlier: &str, now: &[&str]| -> Vec<FindingBaselineStatus> {
            let tracked = follow(&[report_of_model("1", &[earlier])], &report(now));
            tracked.iter().map(|one| one.course).collect()
        };
        for earlier in [UNRECORDED, "since-renamed"] {
            assert_eq!(courses(earlier, &[one]), [FindingBaselineStatus::Ongoing]);
            assert_eq!(courses(earlier, &[]), [FindingBaselineStatus::Resolved]);
        }
        assert_eq!(
            courses(other, &[one]),
            [FindingBaselineStatus::New, FindingBaselineStatus::Resolved]
        );
    }

    #[test]
    fn another_error_code_is_new_across_model_versions() {
        let errors = |model, code: &str| {
            let same = FindingSignature {
                cause: code.to_owned(),
                ..signature_without_cause(CheckId::ErrorSurfaced)
            };
            let seen = FindingFrequency {
                runs: 1,
                of: 1,
                seed: "7".to_owned(),
            };
            FindingsOfReport::new("s", model, 1, BTreeMap::from([(same, seen)]))
        };
        let tracked = follow(&[errors("1", "READONLY")], &errors(MODEL, "LOADING"));
        assert_eq!(tracked[0].course, FindingBaselineStatus::New);
    }

    #[test]
    fn findings_are_new_regressed_ongoing_or_resolved() {
        let earlier = [report(&["a", "b"]), report(&["b", "c"])];
        let tracked = follow(&earlier, &report(&["a", "b", "d"]));
        let courses: Vec<_> = (tracked.iter())
            .map(|one| (one.course.name(), &*one.same.cause))
            .collect();
        let expected = [
            ("new", "d"),
            ("regressed", "a"),
            ("ongoing", "b"),
            ("resolved", "c"),
        ];
        assert_eq!(courses, expected);
        assert_eq!(tracked[2].missed_by_chance(), None);
        // 100 runs miss a finding with a rate of 1% with probability 0.99^100.
        let missed = tracked[3].missed_by_chance().expect("it is resolved");
        assert!((0.36..0.37).contains(&missed), "{missed}");
    }
}
