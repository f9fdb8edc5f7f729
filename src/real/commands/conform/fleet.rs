//! `rebound conform --random`: compares random scenarios, groups the differences by
//! kind, and minimises the first scenario of each kind.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use rebound_batch::Seeds;
use rebound_batch::panics::catch_with_context;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_cli::writer;
use rebound_conform::report::{
    ConformResults, ConformRun, MinimisedMismatchScenario, RandomScenarioResult,
    ScenariosByMismatchKind,
};
use rebound_conform::stories::LiveAndModelEvents;
use rebound_conform::virtual_time::{
    DistributionComparison, GroupSequentialTest, MetricComparisonRow,
};
use rebound_sim::scenario::{Plan, spell_out, validate_document};
use rebound_sim::valkey::Behaviour;
use serde_json::Value;

use super::comparisons::{PROGRESS, VirtualTimeCompareOptions};
use super::text;

/// A random scenario on one server, against one behaviour.
#[derive(Copy, Clone)]
struct VirtualTimeRandomJob {
    seed: u64,
    server: usize,
    version: &'static Behaviour,
}

impl VirtualTimeCompareOptions<'_> {
    /// Compares the scenario of each seed on its servers before the next seed.
    pub(super) fn compare_fleet(
        &self,
        seeds: &Seeds,
        results: &mut ConformResults,
        out: &Output,
    ) -> Result<(), Failure> {
        let bar = out.progress(seeds.count(), PROGRESS);
        for seed in seeds.0.clone() {
            bar.set_message(name(seed));
            self.random_scenario(seed, results).map_err(|mut failure| {
                failure.message += &format!("; continue with --random {seed}..{}", seeds.0.end);
                failure
            })?;
            bar.inc(1);
        }
        Ok(())
    }

    /// Returns the indices of the servers that run the scenario of `seed`.
    fn servers_of(&self, seed: u64) -> Range<usize> {
        let count = self.servers.binaries.len();
        if !self.arguments.rotate {
            return 0..count;
        }
        let server = (seed % count as u64) as usize;
        server..server + 1
    }

    /// Generates the scenario of `seed`, and compares each of its servers with each behaviour.
    fn random_scenario(&self, seed: u64, results: &mut ConformResults) -> Result<(), Failure> {
        let scenario = rebound_generate::hosted(seed);
        let plan = plan(&scenario, seed)?;
        if let Some(folder) = &self.arguments.out {
            writer::write_scenario(&folder.join(name(seed)), &plan.spelled_out(plan.version))?;
        }

        for server in self.servers_of(seed) {
            let mut compared = Vec::new();
            let outcome = self.real_server_trial(server, &plan).and_then(|mut trial| {
                for version in self.versions_to_compare(server) {
                    let mut model = trial.model(version);
                    // Screening ends after one real run, unless that is unusual in the model.
                    let stage =
                        GroupSequentialTest::screening().run(&mut trial.real, &mut model)?;
                    compared.push((version, trial.result(version, stage.clone()), stage));
                }
                Ok(())
            });
            self.skip_if_unsupported(outcome, &plan.name, server, results)?;

            for (version, run, stage) in compared {
                let case = VirtualTimeRandomJob {
                    seed,
                    server,
                    version,
                };
                let run = self.triage(case, &scenario, run, &stage, &mut results.kinds)?;
                results.runs.push(run);
            }
        }
        Ok(())
    }

    /// Completes `run`. A difference is added to `kinds`, saved, and minimised if its kind is new.
    fn triage(
        &self,
        case: VirtualTimeRandomJob,
        scenario: &Value,
        mut run: ConformRun,
        compared: &DistributionComparison,
        kinds: &mut Vec<ScenariosByMismatchKind>,
    ) -> Result<ConformRun, Failure> {
        let seed = case.seed;
        let label = run.agreement.label.clone();
        let Some(difference) = compared.differences().next() else {
            // An outlier is listed as intermittent, and does not count as a difference.
            let outliers = compared.rows.iter().filter(|row| row.has_outlier);
            run.random = Some(RandomScenarioResult {
                seed,
                once: outliers.map(MetricComparisonRow::what).collect(),
                smallest: None,
            });
            return Ok(run);
        };

        // Only the first scenario of a kind is minimised.
        let is_same = |known: &&mut ScenariosByMismatchKind| {
            known.kind == difference.kind
                && known.label == label
                && known.version == case.version.name
        };
        let mut scenario = scenario.clone();
        if let Some(known) = kinds.iter_mut().find(is_same) {
            known.seeds.push(seed);
        } else {
            let test = GroupSequentialTest::screening().at_most(compared.real_runs);
            scenario = self.minimise(case, scenario, &difference.kind, test, &mut run)?;
            kinds.push(ScenariosByMismatchKind {
                kind: difference.kind.clone(),
                label: label.clone(),
                version: case.version.name,
                seeds: vec![seed],
            });
        }

        // Collect the events of one run on the real servers and on the model, for the report.
        let real = self
            .real_server_trial(case.server, plan(&scenario, seed)?.as_ref())?
            .real;
        let stories = || {
            LiveAndModelEvents::in_virtual_time(
                &real.plan,
                real.version,
                case.version,
                real.seeds.start,
            )
        };
        let mut smallest = MinimisedMismatchScenario {
            stories: catch_with_context(|| format!("while running {}", name(seed)), stories)?,
            scenario,
            file: None,
        };

        if let Some(folder) = &self.arguments.out {
            let stem = match self.requested_versions {
                [] | [_] => format!("random-{seed}-{label}"),
                _ => format!("random-{seed}-{label}-{}", case.version.name),
            };
            save(&mut smallest, folder, &stem, &text::table(&run, true))?;
        }

        run.random = Some(RandomScenarioResult {
            seed,
            once: Vec::new(),
            smallest: Some(smallest),
        });
        Ok(run)
    }

    /// Returns the smallest scenario found in which a row of `kind` differs, and stores its
    /// comparison in `best`.
    fn minimise(
        &self,
        case: VirtualTimeRandomJob,
        scenario: Value,
        kind: &str,
        test: GroupSequentialTest,
        best: &mut ConformRun,
    ) -> Result<Value, Failure> {
        let mut differs = |smaller: &Value| {
            let mut trial =
                self.real_server_trial(case.server, plan(smaller, case.seed)?.as_ref())?;
            let mut model = trial.model(case.version);
            let compared = test.run(&mut trial.real, &mut model)?;
            let differs = compared.differences().any(|row| row.kind == kind);
            if differs {
                *best = trial.result(case.version, compared);
            }
            Ok::<_, Failure>(differs)
        };
        rebound_generate::smallest(scenario, self.arguments.tries, |smaller| {
            match differs(smaller) {
                // Real servers cannot run the smaller scenario.
                Err(failure) if failure.exit == Exit::Usage => Ok(false),
                outcome => outcome,
            }
        })
    }
}

/// Returns the file name for a seed's scenario.
fn name(seed: u64) -> String {
    format!("random-{seed}.json")
}

/// Validates a generated scenario.
fn plan(scenario: &Value, seed: u64) -> Result<Arc<Plan>, Failure> {
    let plan = validate_document(scenario, &name(seed));
    plan.map(Arc::new).map_err(Failure::usage)
}

/// Writes the scenario, and a text file with the comparison's `table` and the events.
fn save(
    smallest: &mut MinimisedMismatchScenario,
    folder: &Path,
    stem: &str,
    table: &str,
) -> Result<(), Failure> {
    let path = folder.join(format!("{stem}.json"));
    spell_out(&mut smallest.scenario);
    writer::write_scenario(&path, &smallest.scenario)?;
    let log = format!("{table}{}", smallest.stories);
    writer::write_report(&folder.join(format!("{stem}.txt")), &log)?;
    smallest.file = Some(path.display().to_string());
    Ok(())
}
