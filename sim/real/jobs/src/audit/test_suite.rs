//! Runs the user's test suite on both builds, and compares them test by test.
//!
//! Two builds differ in their addresses and their speed, so many replies differ by chance. Further runs
//! of each build show which: a command that one build itself answers differently in a test is not listed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use itertools::Itertools;
use rebound_batch::symptom::Symptom;
use rebound_generate::setup::LearnedSequence;
use rebound_pool::error::Error;
use rebound_pool::pool::{Pool, ResultOrder};
use rebound_sim::real::launcher_for;
use rebound_sim::real::test_suite::{RecordedTest, SuiteRecording, SuiteRun};
use rebound_sim::results::Cause;
use rebound_sim::text::shell_word;
use rebound_sim::valkey::Behaviour;
use rebound_view::count;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::info_fields::{self, FieldDifference, INFO, InfoFields};
use super::replies::contrast;
use super::state::{AuditDirection, AuditTally};
use super::streams::{StreamDifference, quote};
use super::{AuditEvidence, AuditOptions, SeedComparison};

/// The further seeds on which a difference is examined.
const FURTHER_SEEDS: u64 = 2;

/// The extent of an audit of a test suite.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuiteCoverage {
    /// The results of tests that were recognized in its output.
    pub tests: u64,
    /// The servers that it started.
    pub servers: u64,
    /// The replies of the audited build. Repeated polls count once.
    pub replies: u64,
    /// Those that the baseline gave after the same inputs. Null without a baseline.
    pub compared_replies: Option<u64>,
    /// The commands whose replies differed, and that further runs of one build did not repeat or did not reach.
    pub varying_commands: BTreeSet<String>,
    /// The reason why it failed on the audited build, if it did.
    pub failure: Option<String>,
    /// The reason why it does not show that the audited build is sound, as a clause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SuiteResult {
    pub(super) coverage: SuiteCoverage,
    pub(super) tally: AuditTally,
}

/// The name of a test, and the heading of a command.
type TestCommand = (String, String);
/// The name of a test, and a broken invariant or, for `None`, its failure.
type TestProblem = (String, Option<Cause>);

/// The comparison of two runs.
#[derive(Default)]
struct SuiteComparison {
    replies: u64,
    replicated: u64,
    /// The tests and keys of the replies and streams that are equal.
    equal: BTreeSet<(String, u64)>,
    /// An example of each difference, after its key.
    changed: BTreeMap<TestCommand, (u64, String)>,
    /// The first difference in each field of `INFO`, after its test and key. Those replies also count as `equal`.
    info_fields: BTreeMap<String, ((String, u64), FieldDifference)>,
}

impl SuiteComparison {
    fn of(ours: &SuiteRecording, theirs: &SuiteRecording) -> SuiteComparison {
        let theirs = BTreeMap::from_iter(theirs.tests.iter().map(|test| (&test.name, test)));
        let mut comparison = SuiteComparison::default();
        for own in &ours.tests {
            if let Some(other) = theirs.get(&own.name) {
                comparison.add_test(own, other);
            }
        }
        comparison
    }

    /// Compares the replies and replication streams that both runs of a test have.
    fn add_test(&mut self, ours: &RecordedTest, theirs: &RecordedTest) {
        let mut add = |key: u64, change: Option<(String, String)>| match change {
            Some((label, text)) => _ = self.changed.insert((ours.name.clone(), label), (key, text)),
            None => _ = self.equal.insert((ours.name.clone(), key)),
        };

        for (key, reply) in &ours.replies {
            let Some(other) = theirs.replies.get(key) else {
                continue;
            };
            self.replies += 1;
            let lines = [reply.lines.as_deref(), other.lines.as_deref()];
            if reply.digest != other.digest
                && let Some(fields) = InfoFields::compare(&reply.name, lines[0], lines[1])
            {
                for field in fields {
                    self.info_fields
                        .entry(field.name.clone())
                        .or_insert(((ours.name.clone(), *key), field));
                }
                // The differing fields of `INFO` are recorded above, so the reply is no change.
                add(*key, None);
                continue;
            }

            let mut change = None;
            if reply.digest != other.digest {
                let [request, found, expected] =
                    [&reply.request, &reply.text, &other.text].map(|text| quote(text));
                let how = contrast([&found, &expected], lines);
                change = Some((
                    reply.name.clone(),
                    format!("answered {request} with {how}."),
                ));
            }
            add(*key, change);
        }

        for (key, stream) in &ours.streams {
            let Some(other) = theirs.streams.get(key) else {
                continue;
            };
            let (equal, difference) = StreamDifference::find(stream, other);
            self.replicated += equal as u64;
            add(
                *key,
                difference.map(|difference| (difference.label(), difference.describe())),
            );
        }
    }
}

/// Returns the broken guarantees and the failed tests of a run, each with its description.
fn problems(run: &SuiteRecording) -> BTreeMap<TestProblem, String> {
    let mut problems = BTreeMap::new();
    for test in &run.tests {
        for (cause, why) in &test.violations {
            let why = format!("{}, {why}", locate_violation(run, test, *cause));
            problems.insert((test.name.clone(), Some(*cause)), why);
        }
        if test.has_failed {
            let why = format!("{}, the suite reported a failure.", place(&test.name));
            problems.insert((test.name.clone(), None), why);
        }
    }

    // The failure of the whole suite is a problem of its own only if no test explains it.
    if let Some(why) = &run.failure
        && !run.tests.iter().any(|test| test.has_failed)
    {
        problems.insert((String::new(), None), format!("The suite {why}"));
    }
    problems
}

fn has_no_reply(run: &SuiteRecording) -> bool {
    run.tests.iter().all(|test| test.replies.is_empty())
}

/// A suite vouches for a build only with tests that passed. `runs` begins with the audited build's.
fn doubt(runs: &[SuiteRecording], has_suspect: bool) -> Option<String> {
    let ours = &runs[0];
    let names: BTreeSet<_> = ours.tests.iter().map(|test| &test.name).collect();
    let missing = runs[1..]
        .iter()
        .flat_map(|run| &run.tests)
        .find(|test| !names.contains(&test.name));

    let why = if runs.iter().any(has_no_reply) {
        "one build gave the suite no reply"
    } else if let Some(test) = missing {
        &format!("the test \"{}\" ran only on the baseline", test.name)
    } else if ours.failure.is_some() || ours.tests.iter().any(|test| test.has_failed) {
        // A failure that the baseline shares can hide another one.
        "the suite failed"
    } else if ours.tests.iter().all(|test| test.name.is_empty()) {
        // A suite that skips every test still starts its servers, and exits with 0.
        "the suite's output shows no test that passed"
    } else if has_suspect && runs.len() > 1 {
        "a server of the suite broke a guarantee"
    } else {
        return None;
    };
    Some(why.to_owned())
}

/// Names the test and the file in which an invariant was broken.
fn locate_violation(run: &SuiteRecording, test: &RecordedTest, cause: Cause) -> String {
    let known = test.places.get(&cause).cloned().unwrap_or_default();
    let name = known.test.as_ref().unwrap_or(&test.name);
    match (known.file, &run.tests[..]) {
        (Some(file), _) => format!("{} of {file}", place(name)),
        (None, [.., last, _]) if name.is_empty() => format!("After the test \"{}\"", last.name),
        (None, _) => place(name),
    }
}

fn place(test: &str) -> String {
    if test.is_empty() {
        "Outside any finished test".to_owned()
    } else {
        format!("In the test \"{test}\"")
    }
}

/// The audit of one suite.
pub(super) struct SuiteAudit<'a> {
    pub(super) options: &'a AuditOptions,
    /// Stops the audit by returning `Break`.
    pub(super) tick: &'a mut dyn FnMut() -> ControlFlow<()>,
}

impl SuiteAudit<'_> {
    /// Runs the suite on each of `builds`, with the seed that is `offset` after the first.
    /// `salt` changes the servers' random values, process IDs and addresses, but not the schedule.
    fn record(
        &mut self,
        builds: &[&'static Behaviour],
        offset: u64,
        salt: u64,
        last_test: Option<&str>,
    ) -> Result<Vec<SuiteRecording>, Error> {
        let options = self.options;
        let cancelled = AtomicBool::new(false);
        let work = |build: &&'static Behaviour| -> Result<SuiteRecording, Error> {
            let run = SuiteRun {
                command: &options.suite,
                seed: options.first_seed().wrapping_add(offset),
                salt,
                last_test,
                is_cancelled: &|| cancelled.load(Relaxed),
            };
            let launcher =
                launcher_for(build)?.expect("the setups have refused a modelled version");
            Ok(launcher.record_suite(run)?)
        };

        let tick = |_: &[SuiteRecording]| {
            let answer = (self.tick)();
            cancelled.fetch_or(answer.is_break(), Relaxed);
            answer
        };

        let runs =
            Pool::new(options.threads, ResultOrder::OfJobs).map_observed(builds, work, tick)?;
        if cancelled.into_inner() {
            Err(Error::Stopped)
        } else {
            Ok(runs)
        }
    }

    /// Returns the result, and the commands of the suite's tests.
    ///
    /// # Errors
    /// If the suite does not start or runs no server, or [`Error::Stopped`].
    pub(super) fn run(&mut self) -> Result<(SuiteResult, Vec<LearnedSequence>), Error> {
        let mut builds = vec![self.options.server];
        builds.extend(self.options.baseline);
        let mut first = self.record(&builds, 0, 0, None)?;
        if first.iter().all(has_no_reply) {
            let ending = first[0].failure.as_deref().unwrap_or("exited with code 0");
            return Err(Error::Input(format!(
                "the suite {} got no reply from a program named valkey-server or redis-server; expected a command that starts its own servers, such as `./runtest --single unit/type/list`. It {ending}",
                self.options.suite[0]
            )));
        }

        let mut result = SuiteResult::default();
        // A problem that the baseline shares is not a suspect.
        let mut suspects: Vec<_> = problems(&first[0])
            .into_iter()
            .map(|(problem, why)| (problem, why, SeedComparison::default()))
            .collect();
        if let [ours, theirs] = &first[..] {
            let shared = problems(theirs);
            suspects.retain(|(problem, ..)| !shared.contains_key(problem));
            self.compare(&builds, [ours, theirs], &mut suspects, &mut result)?;
        }
        result.coverage.doubt = doubt(&first, !suspects.is_empty());

        for (problem, why, seeds) in suspects {
            self.add_symptom(&mut result.tally, &problem, &why, seeds);
        }

        let SuiteRecording {
            tests,
            servers,
            failure,
        } = first.swap_remove(0);
        result.coverage = SuiteCoverage {
            // The last entry is no test: it holds the activity after the last result.
            tests: tests.len() as u64 - 1,
            servers: servers as u64,
            replies: tests.iter().map(|test| test.replies.len() as u64).sum(),
            failure,
            ..result.coverage
        };
        result
            .tally
            .reached_lines
            .extend(tests.iter().flat_map(|test| &test.lines));

        let learned = tests.into_iter().filter(|test| !test.commands.is_empty());
        let sequences = learned.map(|test| LearnedSequence {
            commands: test.commands,
            lines: test.lines,
        });
        Ok((result, sequences.collect()))
    }

    /// Lists the changed behaviour in `result`, and tries the `suspects` on further seeds.
    fn compare(
        &mut self,
        builds: &[&'static Behaviour],
        first: [&SuiteRecording; 2],
        suspects: &mut Vec<(TestProblem, String, SeedComparison)>,
        result: &mut SuiteResult,
    ) -> Result<(), Error> {
        let SuiteComparison {
            replies,
            replicated,
            mut changed,
            mut info_fields,
            ..
        } = SuiteComparison::of(first[0], first[1]);
        result.tally.compared_replies = Some(replies);
        result.tally.compared_replicated = Some(replicated);
        result.coverage.compared_replies = Some(replies);

        // A difference counts as chance until the reruns show otherwise.
        let varying = &mut result.coverage.varying_commands;
        varying.extend(changed.keys().map(|(_, label)| label.clone()));
        if !info_fields.is_empty() {
            varying.insert(INFO.to_owned());
        }

        let mut repeated = BTreeSet::new();
        // The first rerun keeps the seed, so that tests with random inputs repeat them.
        for offset in 0..=FURTHER_SEEDS {
            let has_differences = !changed.is_empty() || !info_fields.is_empty();
            let tries_suspects = offset > 0 && !suspects.is_empty();
            if !has_differences && !tries_suspects {
                continue;
            }

            // A rerun can end after the last test that is still in question.
            let open: BTreeSet<_> = changed
                .keys()
                .map(|(test, _)| test)
                .chain(info_fields.values().map(|((test, _), _)| test))
                .chain(suspects.iter().map(|((test, _), ..)| test))
                .collect();
            let last_test = first[0]
                .tests
                .iter()
                .rfind(|test| open.contains(&test.name))
                .map(|test| test.name.as_str());

            // With the first seed, only the baseline runs again.
            let skipped = usize::from(offset == 0);
            let reruns = self.record(&builds[skipped..], offset, offset + 1, last_test)?;

            // A reply that differs between two runs of one build is noise.
            for (rerun, original) in reruns.iter().zip(&first[skipped..]) {
                let noise = SuiteComparison::of(rerun, original);
                changed.retain(|command, _| !noise.changed.contains_key(command));
                // Among hundreds of fields, some would repeat in one test by chance, so noise in any test counts.
                info_fields.retain(|name, _| !noise.info_fields.contains_key(name));
                repeated.extend(noise.equal);
            }

            // A problem that the baseline has on any seed is dismissed.
            let rerun_problems: Vec<_> = reruns.iter().map(problems).collect();
            if let [ours, theirs] = &rerun_problems[..] {
                suspects.retain_mut(|(problem, _, seeds)| {
                    seeds.add(ours.contains_key(problem).then_some(AuditDirection::Worse));
                    !theirs.contains_key(problem)
                });
            }
        }

        // A difference is listed only if a rerun has repeated the reply.
        changed.retain(|(test, _), (key, _)| repeated.contains(&(test.clone(), *key)));
        info_fields.retain(|_, (reply, _)| repeated.contains(reply));
        let fields = info_fields
            .values()
            .map(|((test, _), field)| format!("{}, {field}.", place(test)));
        if let Some(text) = info_fields::summarize(fields) {
            result.coverage.varying_commands.remove(INFO);
            result.tally.changed_replies.insert(INFO.to_owned(), text);
        }

        // The earliest test is the least likely to differ only because an earlier one has.
        for test in &first[0].tests {
            for ((_, label), (_, text)) in
                changed.iter().filter(|((name, _), _)| *name == test.name)
            {
                result.coverage.varying_commands.remove(label);
                let later_tests =
                    changed.keys().filter(|(_, other)| other == label).count() as u64 - 1;
                let more = match later_tests {
                    0 => String::new(),
                    others => format!(" It also differs in {}.", count(others, "later test")),
                };
                result
                    .tally
                    .changed_replies
                    .entry(label.clone())
                    .or_insert(format!("{}, a server {text}{more}", place(&test.name)));
            }
        }
        Ok(())
    }

    /// Tests crash servers and corrupt files on purpose, so only a baseline can confirm a problem.
    fn add_symptom(
        &self,
        tally: &mut AuditTally,
        (_, cause): &TestProblem,
        why: &str,
        seeds: SeedComparison,
    ) {
        let symptom = cause.map_or(Symptom::FailedTest, |cause| Symptom::BrokenGuarantee {
            is_consequence: false,
            hazard: None,
            check: cause.check(),
            cause: cause.name().to_owned(),
        });

        let seed = self.options.first_seed();
        let options = self.options.server.options();
        let builds = &self.options.build_arguments;
        let words = self.options.suite.iter();
        let suite = words.map(|word| shell_word(word)).join(" ");
        let evidence = AuditEvidence {
            why: why.to_owned(),
            confirmed: seeds.agree == FURTHER_SEEDS,
            seeds,
            first_seed: seed.to_string(),
            run_seed: seed.to_string(),
            suite_command: Some(format!(
                "rebound audit {builds} --suite-only --seeds {seed}..{} -- {suite}",
                seed + 1
            )),
            options,
            ..AuditEvidence::default()
        };
        tally.add_evidence(AuditDirection::Worse, &symptom, evidence);
    }
}

#[cfg(test)]
mod tests {
    use rebound_sim::real::test_suite::SuiteReply;

    use super::*;

    #[test]
    fn replies_outside_any_test_do_not_vouch_for_a_build() {
        for (name, has_doubt) in [("", true), ("a test", false)] {
            let reply = SuiteReply {
                name: "PING".to_owned(),
                request: Vec::new(),
                text: Vec::new(),
                lines: None,
                digest: 0,
            };
            let test = RecordedTest {
                name: name.to_owned(),
                replies: [(0, reply)].into(),
                ..RecordedTest::default()
            };
            let run = SuiteRecording {
                tests: vec![test],
                ..SuiteRecording::default()
            };
            assert_eq!(doubt(&[run], false).is_some(), has_doubt);
        }
    }
}
