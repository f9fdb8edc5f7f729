//! Findings across runs: which are new, which go on, which are gone and which are back.
//!
//! Nightly jobs run other seeds each time. So a finding is known by its check, its cause and how its
//! command was sent about ([`Same`]), and not by a seed.
//!
//! A report from an earlier model version may have no causes, or causes that no longer exist. Such
//! findings are compared by their check alone.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::results::{Cause, CheckId, MODEL, RunReport, Same, SweepReport, SweptCause};
use rebound_sim::scenario::quoted;

use crate::error::Error;

/// Stands for the cause in reports that have none.
const UNRECORDED: &str = "an unrecorded cause";

/// What a report has of each finding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sightings {
    /// The scenario's name.
    scenario: String,
    runs: u64,
    found: BTreeMap<Same, Sighting>,
    /// Findings whose cause cannot be compared with a current one.
    unclassified: BTreeSet<Same>,
}

/// How often a finding was there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// Runs that have it.
    pub runs: u64,
    /// Runs that were made.
    pub of: u64,
    /// The lowest of their seeds.
    pub seed: String,
}

impl Sightings {
    fn new(scenario: &str, model: &str, runs: u64, found: BTreeMap<Same, Sighting>) -> Sightings {
        let is_current = |same: &Same| {
            // The cause of a surfaced error is its code, which no model version renames.
            model == MODEL
                || same.check == CheckId::ErrorSurfaced
                || Cause::all()
                    .any(|cause| cause.check() == same.check && cause.name() == same.cause)
        };
        let unclassified = found.keys();
        let unclassified =
            unclassified.filter(|same| same.cause == UNRECORDED || !is_current(same));
        Sightings {
            scenario: scenario.to_owned(),
            runs,
            unclassified: unclassified.cloned().collect(),
            found,
        }
    }

    /// Returns whether this report has the finding `same` of the report `source`.
    fn has(&self, same: &Same, source: &Sightings) -> bool {
        let is_of_check = |other: &Same| other.check == same.check;
        self.found.contains_key(same)
            || self.unclassified.iter().any(is_of_check)
            || (source.unclassified.contains(same) && self.found.keys().any(is_of_check))
    }

    /// The scenario's name.
    pub fn scenario(&self) -> &str {
        &self.scenario
    }
}

impl From<&RunReport> for Sightings {
    fn from(report: &RunReport) -> Sightings {
        let sighting = || Sighting {
            runs: 1,
            of: 1,
            seed: report.seed.clone(),
        };
        let found = report.findings.iter().map(|finding| {
            let same = if finding.cause.is_empty() {
                unrecorded(finding.check)
            } else {
                Same::of(finding)
            };
            (same, sighting())
        });
        Sightings::new(&report.scenario, &report.model, 1, found.collect())
    }
}

impl From<&SweepReport> for Sightings {
    fn from(report: &SweepReport) -> Sightings {
        let of = report.seeds.done;
        let mut found = BTreeMap::new();
        for (name, causes) in &report.causes {
            let Some(check) = CheckId::named(name) else {
                continue;
            };
            for (cause, swept) in causes {
                for (hops, runs, seed) in ways(swept) {
                    let cause = cause.clone();
                    let seed = seed.clone();
                    found.insert(Same { check, cause, hops }, Sighting { runs, of, seed });
                }
            }
        }
        for (name, &runs) in &report.finding_seeds {
            if let Some(check) = CheckId::named(name)
                && !report.causes.contains_key(name)
            {
                let seed = report.finding_first.get(name).cloned().unwrap_or_default();
                found.insert(unrecorded(check), Sighting { runs, of, seed });
            }
        }
        Sightings::new(&report.scenario, &report.model, of, found)
    }
}

fn unrecorded(check: CheckId) -> Same {
    Same {
        check,
        cause: UNRECORDED.to_owned(),
        hops: None,
    }
}

/// The ways in which commands of one cause were sent about, if they were: runs and the lowest seed.
fn ways(swept: &SweptCause) -> Vec<(Option<String>, u64, &String)> {
    if swept.hops.is_empty() {
        return vec![(None, swept.runs, &swept.first_seed)];
    }
    let ways = swept.hops.iter();
    ways.map(|(hops, way)| (Some(hops.clone()), way.runs, &way.first_seed))
        .collect()
}

/// What has become of a finding.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Course {
    /// No earlier report has it.
    New,
    /// The last report has it not, and one before has.
    Regressed,
    /// The last report has it, too.
    Ongoing,
    /// The last report has it, and this one has not.
    Resolved,
}

impl Course {
    /// The word for it.
    pub const fn name(self) -> &'static str {
        match self {
            Course::New => "new",
            Course::Regressed => "regressed",
            Course::Ongoing => "ongoing",
            Course::Resolved => "resolved",
        }
    }
}

/// A finding, and what has become of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Followed {
    /// What has become of it.
    pub course: Course,
    /// What it is.
    pub same: Same,
    /// How often it is there now, or was there last if it is resolved.
    pub seen: Sighting,
    /// Runs that were made now.
    pub runs_now: u64,
}

impl Followed {
    /// How likely as many runs as were made now miss the finding if nothing has changed, in percent;
    /// none if it is there.
    pub fn missed_by_chance(&self) -> Option<f64> {
        let share = self.seen.runs as f64 / self.seen.of.max(1) as f64;
        let missed = (1.0 - share).powf(self.runs_now as f64);
        (self.course == Course::Resolved).then_some(100.0 * missed)
    }
}

/// Makes sure that findings can be followed through reports.
///
/// # Errors
/// If one is of another scenario.
pub fn are_of(reports: &[Sightings], scenario: &str) -> Result<(), Error> {
    let is_other = |one: &&Sightings| one.scenario != scenario;
    match reports.iter().find(is_other) {
        None => Ok(()),
        Some(other) => Err(Error::Input(format!(
            "findings of scenario {} are followed, and an earlier report is of {}",
            quoted(scenario),
            quoted(&other.scenario)
        ))),
    }
}

/// What has become of each finding since `earlier` reports, the oldest first.
pub fn follow(earlier: &[Sightings], now: &Sightings) -> Vec<Followed> {
    let last = earlier.last();
    let was_last = |same: &Same| last.is_some_and(|last| last.has(same, now));
    let was_ever = |same: &Same| earlier.iter().any(|one| one.has(same, now));
    let followed = |course, (same, seen): (&Same, &Sighting)| Followed {
        course,
        same: same.clone(),
        seen: seen.clone(),
        runs_now: now.runs,
    };
    let there = now.found.iter().map(|found| {
        let course = match (was_last(found.0), was_ever(found.0)) {
            (true, _) => Course::Ongoing,
            (false, true) => Course::Regressed,
            (false, false) => Course::New,
        };
        followed(course, found)
    });
    let gone = last.into_iter().flat_map(|last| {
        let found = last.found.iter();
        found.filter(move |(same, _)| !now.has(same, last))
    });
    let gone = gone.map(|found| followed(Course::Resolved, found));
    let mut all: Vec<Followed> = there.chain(gone).collect();
    all.sort_by(|one, other| (one.course, &one.same).cmp(&(other.course, &other.same)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(causes: &[&str]) -> Sightings {
        report_of_model(MODEL, causes)
    }

    fn report_of_model(model: &str, causes: &[&str]) -> Sightings {
        let same = |cause: &&str| Same {
            check: CheckId::Bounce,
            cause: (*cause).to_owned(),
            hops: None,
        };
        let seen = Sighting {
            runs: 1,
            of: 100,
            seed: "7".to_owned(),
        };
        let found = causes.iter().map(|c| (same(c), seen.clone()));
        Sightings::new("s", model, 100, found.collect())
    }

    #[test]
    fn findings_without_a_current_cause_are_compared_by_check() {
        let mut causes = Cause::all().filter(|cause| cause.check() == CheckId::Bounce);
        let [one, other] = [(); 2].map(|()| causes.next().expect("two causes").name());
        let courses = |earlier: &str, now: &[&str]| -> Vec<Course> {
            let followed = follow(&[report_of_model("1", &[earlier])], &report(now));
            followed.iter().map(|one| one.course).collect()
        };
        for earlier in [UNRECORDED, "since-renamed"] {
            assert_eq!(courses(earlier, &[one]), [Course::Ongoing]);
            assert_eq!(courses(earlier, &[]), [Course::Resolved]);
        }
        assert_eq!(courses(other, &[one]), [Course::New, Course::Resolved]);
    }

    #[test]
    fn another_error_code_is_new_across_model_versions() {
        let errors = |model, code: &str| {
            let same = Same {
                cause: code.to_owned(),
                ..unrecorded(CheckId::ErrorSurfaced)
            };
            let seen = Sighting {
                runs: 1,
                of: 1,
                seed: "7".to_owned(),
            };
            Sightings::new("s", model, 1, BTreeMap::from([(same, seen)]))
        };
        let followed = follow(&[errors("1", "READONLY")], &errors(MODEL, "LOADING"));
        assert_eq!(followed[0].course, Course::New);
    }

    #[test]
    fn findings_come_go_and_come_back() {
        let earlier = [report(&["a", "b"]), report(&["b", "c"])];
        let followed = follow(&earlier, &report(&["a", "b", "d"]));
        let courses: Vec<_> = (followed.iter())
            .map(|one| (one.course.name(), &*one.same.cause))
            .collect();
        let expected = [
            ("new", "d"),
            ("regressed", "a"),
            ("ongoing", "b"),
            ("resolved", "c"),
        ];
        assert_eq!(courses, expected);
        assert_eq!(followed[0].missed_by_chance(), None);
        // One in a hundred is missed by a hundred runs more than once in three times.
        let missed = followed[3].missed_by_chance().expect("it is resolved");
        assert!((36.0..37.0).contains(&missed), "{missed}");
    }
}
