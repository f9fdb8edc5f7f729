//! The examination of a difference between two builds: its confirmation on further seeds, the
//! shrinking of its scenario, and the log lines that go with it.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_batch::symptom::Symptom;
use rebound_batch::{saved_seed, shrink};
use rebound_engine::Time;
use rebound_generate::setup;
use rebound_pool::error::Error;
use rebound_pool::pool::StopFlag;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{Plan, portable_file_name, spell_out, truncate};
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::diagram::BuildDiagram;
use super::hazards::KnownHazard;
use super::history::RunHistory;
use super::logs::{ServerLogs, TimedLogLine};
use super::setups::load;
use super::state::AuditDirection;
use super::{AuditOptions, outline, recent_lines, variants};
use crate::audit::outcome::RunOutcome;

/// The most further seeds on which a difference is tried.
const MAX_SEEDS: u64 = 48;

/// The most candidates that are run to shrink a scenario.
const SHRINK_TRIES: u32 = 50;

/// A candidate may have twice the events of the smallest scenario so far, and this many more.
const SPARE_EVENTS: u64 = 2_000;

/// A count of seeds by the build that was worse.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SeedComparison {
    /// The seeds on which the builds were compared.
    pub tried: u64,
    /// The seeds that show the difference.
    pub agree: u64,
    /// The seeds that show the opposite.
    pub disagree: u64,
}

impl SeedComparison {
    /// One seed that disagrees outweighs this many that agree.
    const PENALTY: u64 = 3;

    /// Counts a seed in which the suspected build has this `difference` from the other.
    pub(super) fn add(&mut self, difference: Option<AuditDirection>) {
        self.tried += 1;
        self.agree += u64::from(difference == Some(AuditDirection::Worse));
        self.disagree += u64::from(difference == Some(AuditDirection::Better));
    }

    /// Returns whether the difference is statistically significant.
    ///
    /// This is a sequential sign test. If either build is equally likely to be the worse one, the
    /// score ever reaches 6 with a probability of 2.6%, and 10 with one of 0.23%. A broken guarantee
    /// gets the lower threshold, because few of them are tested in an audit.
    pub(super) fn is_significant(self, is_guarantee: bool) -> bool {
        let threshold = if is_guarantee { 6 } else { 10 };
        self.agree >= threshold + Self::PENALTY * self.disagree
    }

    /// Returns whether further seeds are unlikely to make the difference significant. Trying more
    /// seeds for a symptom that `matters_if_rare` keeps the error rate within its bound.
    fn is_futile(self, matters_if_rare: bool) -> bool {
        let seeds_per_hit = if matters_if_rare { 6 } else { 3 };
        self.tried >= MAX_SEEDS.min(seeds_per_hit * (self.agree + 1))
            || self.agree < Self::PENALTY * self.disagree
    }
}

/// A run that shows a symptom.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditEvidence {
    /// The explanation of the symptom in this run.
    pub why: String,
    /// `true` if further seeds confirmed the difference. Without a baseline, repeating the run does.
    pub confirmed: bool,
    /// The comparison of the builds on further seeds of the scenario, before it was shrunk.
    pub seeds: SeedComparison,
    /// The seed of the audit that found it, as a decimal string.
    pub first_seed: String,
    /// The seed with which `scenario` shows the symptom, as a decimal string.
    pub run_seed: String,
    /// The scenario. That of a confirmed regression is shrunk.
    pub scenario: Value,
    /// `true` if the audit did not shrink the scenario, or was stopped while it did. Missing otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unshrunk: bool,
    /// The options of `rebound replay` that select the build with the symptom.
    pub options: String,
    /// Log lines of that build, each with its virtual time and its process.
    pub log: Vec<String>,
    /// The states of the processes in both builds. Missing unless both have a result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagram: Option<BuildDiagram>,
    /// The two builds' log lines from where they diverge. Missing if they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stories: Option<BuildStories>,
    /// The changed lines that ran last before the builds diverged or the symptom appeared, the latest
    /// first, each with its virtual time and its process. Missing without a patch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recent_lines: Vec<String>,
    /// For a symptom in a test suite, whose `scenario` is null: the command that repeats the audit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite_command: Option<String>,
}

/// The log lines of two builds in the same run, from the last one before they diverge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BuildStories {
    /// The lines of the audited build.
    pub server: Vec<String>,
    /// The lines of the baseline.
    pub baseline: Vec<String>,
}

impl AuditEvidence {
    /// Returns the scenario as the text of a file.
    pub fn text(&self) -> String {
        shrink::text(&self.scenario)
    }

    /// Returns a name for that file. It contains a hash of the text, so saving the file never
    /// replaces another scenario.
    pub(super) fn file_name(&self) -> String {
        let name = portable_file_name(self.scenario["name"].as_str().unwrap_or("audit"));
        format!("{name}-{:08x}.json", xxh3_64(self.text().as_bytes()) as u32)
    }

    /// Returns a clause for each step of the scenario, in the order of time.
    pub fn steps(&self) -> Vec<String> {
        outline::steps(&self.scenario)
    }

    /// Returns the server settings of the scenario.
    pub fn settings(&self) -> Vec<String> {
        outline::settings(&self.scenario)
    }
}

/// A run in which one build was worse than the other.
pub(super) struct Suspect {
    pub(super) scenario: Value,
    pub(super) seed: u64,
}

/// The options for the examination of one suspect.
#[derive(Copy, Clone)]
pub(super) struct ExaminationScope {
    /// The seed of the audit that found the suspect.
    pub(super) audit_seed: u64,
    /// `true` if the suspect is tried on further seeds.
    pub(super) confirms: bool,
    /// `true` if its evidence is wanted even if those do not confirm it.
    pub(super) keeps_unconfirmed: bool,
}

/// Executes a run. A server that cannot continue is an outcome, and not an error.
///
/// # Errors
/// If Rebound panics.
pub(super) fn execute(
    plan: &Arc<Plan>,
    build: &'static Behaviour,
    seed: u64,
) -> Result<RunOutcome, Error> {
    let mut history = RunHistory::new(plan, build);
    let report = match RunSpec::new(Arc::clone(plan), build, seed).run(&mut history) {
        Ok(report) => Ok(report),
        Err(Error::Process(why)) => Err(why),
        Err(error) => return Err(error),
    };
    Ok(RunOutcome::with_history(plan, report, history))
}

/// Like [`execute`], but returns `None` for a run that needs more than `max_events`, unless the
/// scenario's own budget stops it first.
fn execute_within(
    plan: &Arc<Plan>,
    build: &'static Behaviour,
    seed: u64,
    max_events: u64,
) -> Result<Option<RunOutcome>, Error> {
    if max_events >= plan.limits.max_events {
        return execute(plan, build, seed).map(Some);
    }

    let mut limited = Plan::clone(plan);
    limited.limits.max_events = max_events;
    let outcome = execute(&Arc::new(limited), build, seed)?;
    let is_whole = outcome.report().is_some_and(|run| run.stopped.is_none());
    Ok(is_whole.then_some(outcome))
}

/// Returns the title of the known hazard that an audit would name for a run on real servers. Only a
/// run that breaks a guarantee is repeated for that.
///
/// # Errors
/// If the repeated run fails.
pub fn recognize_hazard(case: &RunSpec, report: &RunReport) -> Result<Option<&'static str>, Error> {
    if report.real_servers.is_none() {
        return Ok(None);
    }
    let outcome = RunOutcome::new(&case.plan, Ok(report.clone()));
    if !outcome.finding_symptoms().any(Symptom::is_guarantee) {
        return Ok(None);
    }

    let mut history = RunHistory::new(&case.plan, case.version);
    case.run(&mut history)?;
    let outcome = outcome.traced(&case.plan, history);
    let hazard = outcome.finding_symptoms().find_map(KnownHazard::of_symptom);
    Ok(hazard.map(|hazard| hazard.title))
}

/// The build that is suspected of being worse, and the other one.
pub(super) struct BuildPair<'a> {
    options: &'a AuditOptions,
    suspected: &'static Behaviour,
    other: Option<&'static Behaviour>,
    direction: AuditDirection,
}

impl BuildPair<'_> {
    pub(super) fn new(options: &AuditOptions, direction: AuditDirection) -> BuildPair<'_> {
        let (suspected, other) = match (direction, options.baseline) {
            (AuditDirection::Better, Some(baseline)) => (baseline, Some(options.server)),
            (AuditDirection::Better | AuditDirection::Worse, other) => (options.server, other),
        };
        BuildPair {
            options,
            suspected,
            other,
            direction,
        }
    }

    /// Returns the evidence for a suspect. Returns `None` if it is not wanted, or if the run does
    /// not repeat, as when a server reads uninitialized memory. `announce` is called as soon as
    /// further seeds have confirmed the suspect, because shrinking can take minutes.
    ///
    /// # Errors
    /// If Rebound panics.
    pub(super) fn examine(
        &self,
        suspect: &Suspect,
        symptom: &Symptom,
        scope: ExaminationScope,
        stop: &StopFlag,
        announce: impl FnOnce(),
    ) -> Result<Option<AuditEvidence>, Error> {
        let mut scenario = suspect.scenario.clone();
        let mut showing_seeds = vec![suspect.seed];
        let seeds = match self.other {
            Some(other) if scope.confirms => {
                self.confirm(other, suspect, symptom, &mut showing_seeds, stop)?
            }
            Some(_) | None => SeedComparison::default(),
        };
        // Without a second build there is no difference to confirm.
        let confirmed = self.other.is_none() || seeds.is_significant(symptom.is_severe());
        if confirmed {
            announce();
        } else if !scope.keeps_unconfirmed {
            return Ok(None);
        }

        // The findings page already has a small example of each known hazard.
        let is_known = self.other.is_none() && symptom.hazard().is_some();
        let mut unshrunk = true;
        if confirmed && !is_known && self.direction == AuditDirection::Worse {
            // With one seed, the shrinker could drift to a scenario that differs only by chance.
            showing_seeds.truncate(if symptom.is_severe() { 1 } else { 2 });
            scenario = self.shrink(scenario, symptom, &showing_seeds, stop)?;
            unshrunk = stop.is_set();
        }

        let Some(explanation) = self.explain(&scenario, symptom, suspect.seed)? else {
            return Ok(None);
        };

        let seed = suspect.seed;
        let build = self.suspected.name;
        saved_seed::write(&mut scenario, seed, &symptom.name(), symptom.name());
        scenario["source"] = json!(format!("Found by rebound audit, under {build}."));
        spell_out(&mut scenario);
        Ok(Some(AuditEvidence {
            confirmed,
            seeds,
            first_seed: scope.audit_seed.to_string(),
            run_seed: seed.to_string(),
            scenario,
            unshrunk,
            options: self.suspected.options(),
            ..explanation
        }))
    }

    /// Compares the builds on the seeds after the suspect's, until the answer is clear. Adds those
    /// that show the symptom to `showing`. The suspect's own seed was selected for its difference,
    /// so counting it would bias the test.
    fn confirm(
        &self,
        other: &'static Behaviour,
        suspect: &Suspect,
        symptom: &Symptom,
        showing: &mut Vec<u64>,
        stop: &StopFlag,
    ) -> Result<SeedComparison, Error> {
        let plan = load(&suspect.scenario, "suspect.json")?;
        let compare = |plan: &Arc<Plan>, seed| -> Result<_, Error> {
            let ours = execute(plan, self.suspected, seed)?;
            let theirs = execute(plan, other, seed)?;
            let is_worse = ours.is_worse(symptom, &theirs);
            let is_better = theirs.is_worse(symptom, &ours);
            Ok(if is_worse {
                Some(AuditDirection::Worse)
            } else if is_better {
                Some(AuditDirection::Better)
            } else {
                None
            })
        };

        let is_severe = symptom.is_severe();
        let mut seeds = SeedComparison::default();
        while !(seeds.is_significant(is_severe)
            || seeds.is_futile(symptom.matters_if_rare())
            || stop.is_set())
        {
            let seed = suspect.seed.wrapping_add(seeds.tried + 1);
            let difference = compare(&plan, seed)?;
            seeds.add(difference);
            if difference == Some(AuditDirection::Worse) {
                showing.push(seed);
            }
        }

        // A severe regression is also tried on variants of its scenario.
        if is_severe && self.direction == AuditDirection::Worse {
            variants::search_around(suspect, &mut seeds, |variant, seed| {
                if stop.is_set() {
                    return Ok(ControlFlow::Break(()));
                }
                // A moved step may lie outside its phase, which makes the variant invalid.
                let variant = load(variant, "variant.json");
                compare(variant.as_ref().unwrap_or(&plan), seed).map(ControlFlow::Continue)
            })?;
        }
        Ok(seeds)
    }

    /// Removes the parts of `scenario` without which each of `seeds` still shows the symptom.
    fn shrink(
        &self,
        scenario: Value,
        symptom: &Symptom,
        seeds: &[u64],
        stop: &StopFlag,
    ) -> Result<Value, Error> {
        // Without these, the defaults would make the runs longer and heavier.
        let limits = |scenario: &Value| [scenario["phases"].clone(), scenario["budget"].clone()];
        let original = limits(&scenario);

        // A candidate that has lost a password, say, would spend the whole budget on retries.
        let smallest_events = Cell::new(u64::MAX);

        let reproduces = |smaller: &Value| -> Result<bool, Error> {
            if stop.is_set() || limits(smaller) != original {
                return Ok(false);
            }
            let plan = load(smaller, "smaller.json")?;
            let doubled = smallest_events.get().saturating_mul(2);
            let max_events = doubled.saturating_add(SPARE_EVENTS);

            let mut events = 0;
            for &seed in seeds {
                let ours = execute_within(&plan, self.suspected, seed, max_events)?;
                let Some(ours) = ours.filter(|run| run.may_be_worse(symptom)) else {
                    return Ok(false);
                };
                if let Some(other) = self.other
                    && !ours.is_worse(symptom, &execute(&plan, other, seed)?)
                {
                    return Ok(false);
                }
                events = events.max(ours.report().map_or(u64::MAX, |run| run.events));
            }
            smallest_events.set(events);
            Ok(true)
        };

        // The workload of all commands is most of a run's cost, so it goes first.
        let scenario = match setup::without_workload(&scenario) {
            Some(lighter) if reproduces(&lighter)? => lighter,
            Some(_) | None => scenario,
        };
        let scenario = setup::without_unneeded_groups(scenario, reproduces)?;
        rebound_generate::smallest(scenario, SHRINK_TRIES, reproduces)
    }

    /// Repeats a run. Returns the parts of the evidence that describe the symptom in it.
    fn explain(
        &self,
        scenario: &Value,
        symptom: &Symptom,
        seed: u64,
    ) -> Result<Option<AuditEvidence>, Error> {
        let plan = load(scenario, "evidence.json")?;
        let ours = execute(&plan, self.suspected, seed)?;
        let theirs = self.other.map(|build| execute(&plan, build, seed));
        let theirs = theirs.transpose()?;
        let repeats = match &theirs {
            // A hang is never an improvement.
            Some(theirs)
                if self.direction == AuditDirection::Better && theirs.hangs_unlike(&ours) =>
            {
                false
            }
            Some(theirs) => ours.is_worse(symptom, theirs),
            None => ours.may_be_worse(symptom),
        };

        let until = ours
            .finding_with_symptom(symptom)
            .map(|finding| Time(finding.at_ns));
        let quote = |(at, host, text): &TimedLogLine| {
            let seconds = at.nanos() as f64 / 1e9;
            let process = plan.names().host(*host);
            let text = truncate(text, 200);
            format!("{seconds:.3}s {process}: {text}")
        };
        let why = ours.describe(&plan, symptom, theirs.as_ref());
        let suspected_logs = &ours.history.logs;
        let other_logs = theirs.as_ref().map(|theirs| &theirs.history.logs);
        let divergence = other_logs.and_then(|logs| suspected_logs.divergence(logs));
        let diverged_at = divergence.as_ref().map(|(at, _)| *at);

        // The diagram and the stories show the audited build first. For an improvement, `ours` is
        // the baseline's run.
        let diagram = theirs.as_ref().and_then(|theirs| {
            let mut runs = [
                (&ours.history.states, ours.end()?),
                (&theirs.history.states, theirs.end()?),
            ];
            if self.direction == AuditDirection::Better {
                runs.reverse();
            }
            Some(BuildDiagram::new(&plan, runs, diverged_at, until))
        });

        let stories = divergence.map(|(_, mut sides)| {
            if self.direction == AuditDirection::Better {
                sides.reverse();
            }
            let [server, baseline] = sides.map(|lines| lines.into_iter().map(quote).collect());
            BuildStories { server, baseline }
        });

        // The lines of the patch that ran just before the logs diverged, or before the finding.
        let recent_lines = match diverged_at.into_iter().chain(until).min() {
            Some(at) => recent_lines::describe(self.options, &plan, seed, at)?,
            None => Vec::new(),
        };

        let no_logs = ServerLogs::default();
        let log = suspected_logs.excerpt(other_logs.unwrap_or(&no_logs), until);
        let log = log.map(quote).collect();
        Ok(repeats.then_some(AuditEvidence {
            why,
            diagram,
            log,
            stories,
            recent_lines,
            ..AuditEvidence::default()
        }))
    }
}

#[cfg(test)]
mod tests {
    use rebound_generate::Draw;
    use rebound_sim::results::CheckId;

    use super::*;

    /// Returns how many of 2,000 tests confirm a difference, if the seeds agree and disagree with
    /// these percentages.
    fn confirmations(agree: u64, disagree: u64, symptom: &Symptom) -> usize {
        let confirms = |test: &u64| {
            let (mut draw, mut seeds) = (Draw::of(*test, "test"), SeedComparison::default());
            while !seeds.is_significant(symptom.is_severe())
                && !seeds.is_futile(symptom.matters_if_rare())
            {
                let drawn = draw.between(0, 99);
                seeds.tried += 1;
                seeds.agree += u64::from(drawn < agree);
                seeds.disagree += u64::from(drawn >= 100 - disagree);
            }
            seeds.is_significant(symptom.is_severe())
        };
        (0..2_000).filter(confirms).count()
    }

    #[test]
    fn a_candidate_with_too_many_events_has_no_outcome() {
        let events_within = |budget: u64, max_events| {
            let scenario = json!({
                "name": "s", "nodes": [{"name": "a"}], "clients": [{"name": "app", "count": 1}],
                "budget": {"max_events": budget},
            });
            let plan = load(&scenario, "s.json").unwrap();
            let outcome = execute_within(&plan, plan.version, 1, max_events).unwrap()?;
            Some(outcome.report().unwrap().events)
        };

        let events = events_within(60_000, u64::MAX).unwrap();
        assert_eq!(events_within(60_000, 2 * events), Some(events));
        assert_eq!(events_within(60_000, events / 2), None);
        // A symptom may need a run that the scenario's own budget stops.
        assert_eq!(events_within(events / 2, events), Some(events / 2));
    }

    #[test]
    fn chance_is_rarely_confirmed_and_a_frequent_difference_usually_is() {
        for share in [10, 25, 50] {
            assert!(
                confirmations(share, share, &Symptom::WriteOutage) <= 8,
                "{share}"
            );
            assert!(
                confirmations(share, share, &Symptom::RunError) <= 52,
                "{share}"
            );
        }
        assert!(confirmations(70, 0, &Symptom::WriteOutage) > 1_900);
        assert!(confirmations(40, 0, &Symptom::RunError) > 1_800);
    }

    #[test]
    fn a_build_that_never_recovers_in_three_of_eight_seeds_is_confirmed() {
        let symptom = Symptom::NoRecovery(CheckId::NoPrimary);
        assert!(confirmations(37, 0, &symptom) > 1_750);
        assert!(confirmations(25, 25, &symptom) <= 12);
    }
}
