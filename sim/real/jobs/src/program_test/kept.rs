//! Repeats a failover that `test` has saved, with the program as it is now.

use std::path::PathBuf;
use std::sync::Arc;

use rebound_engine::Duration;
use rebound_sim::scenario::{Plan, scenario_arguments, steps};
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::FailoverStart;
use rebound_trial::growth::FURTHER_SEEDS;
use rebound_trial::judge::TrialResult;
use rebound_trial::limits::HarmLimits;
use rebound_trial::prolong::TIME_TO_END;

use super::combination::{Combination, RequestKind};
use super::kept_requests::row_of_requests;
use super::saved_test::SavedTest;
use super::trial::arguments_without_hash;
use super::{FailoverResult, TestDeployment, TestError, TestOptions, test_on_request};

/// The test of one saved failover.
pub(crate) struct KeptTest {
    options: TestOptions,
    /// The same with a control that lasts as long as the saved run.
    longer: TestOptions,
    /// True if the program asks for its own failovers.
    is_on_request: bool,
}

impl KeptTest {
    /// Returns `None` unless `test` saved the scenario, and `plan` has one program.
    pub fn of(plan: &Arc<Plan>, version: &'static Behaviour, seed: u64) -> Option<KeptTest> {
        let saved = SavedTest::read(plan)?;
        if plan.program_reports().len() != 1 {
            return None;
        }

        let is_on_request = saved == SavedTest::OnRequest;
        let failover = saved.failover();
        let scenario = Arc::clone(plan.without_programs());
        let with_duration = |duration: Duration| TestOptions {
            deployment: TestDeployment {
                plan: Arc::clone(&scenario),
                version,
                duration: duration.max(Duration::secs(5)),
                time_to_recover: None,
            },
            programs: vec![("the program".to_owned(), Arc::clone(plan))],
            failovers: vec![failover],
            optional: Vec::new(),
            limits: HarmLimits::default().or_saved_in(plan),
            seed,
            folder: PathBuf::new(),
            threads: 1,
            max_time: None,
            extra_runs: None,
            shard: None,
            resume: None,
        };

        // `test` saves the duration of its control as the time to end, unless the run needed more.
        let longer = with_duration(Duration(scenario.limits.load_until.0));
        let options = match scenario.time_to_end() {
            TIME_TO_END => longer.clone(),
            duration => with_duration(duration),
        };

        // The failover must fit the deployment.
        if !is_on_request {
            options.deployment.script(failover).ok()?;
        }
        Some(KeptTest {
            options,
            longer,
            is_on_request,
        })
    }

    /// Places the failover at its saved request. If that is gone, it is placed at each present kind of
    /// request instead, and the saved one is returned too.
    pub fn run(&self) -> Result<(FailoverResult, Option<&str>), TestError> {
        if self.is_on_request {
            let report = test_on_request(&self.options, &[])?;
            return Ok((row_of_requests(&self.options, &report), None));
        }

        let saved = &*self.options.deployment.plan;
        let trigger = saved.awaited_requests.first();

        // A request that the program now sends only while it starts is no longer the saved one.
        // `not_before` is set for a request that the program also sends after its start-up.
        let was_regular = steps::read(saved)
            .iter()
            .any(|step| step.not_before.is_some());
        // A drill and a failover that precedes the program have times of their own.
        let mut failovers = self.options.failovers.iter();
        let is_timed = trigger.is_none()
            || failovers.all(|failover| failover.properties().start == FailoverStart::OwnTimeline);
        let is_saved = |kind: &RequestKind| {
            let has_pattern = trigger.is_some_and(|trigger| trigger.pattern == kind.pattern);
            let has_become_setup = was_regular && kind.not_before.is_none();
            is_timed || (has_pattern && !has_become_setup)
        };

        let (options, (mut program, control)) = match self.options.control(0) {
            Ok(short) if short.1.kinds.iter().any(is_saved) => (&self.options, short),
            // A program that now starts more slowly reaches its work only in a longer control.
            Ok(_) | Err(_) => (&self.longer, self.longer.control(0)?),
        };
        let mut row = program.failovers.remove(0);

        let mut all = Combination::all(0, row.failover, &control);
        if row.failover.properties().precedes_program {
            all.retain(|combination| combination.precedes_program == is_timed);
        }

        // The saved stage is kept, unless no present request has it.
        if let Some(trigger) = trigger
            && all
                .iter()
                .any(|combination| combination.stage == trigger.stage)
        {
            all.retain(|combination| combination.stage == trigger.stage);
        }
        let (same, others): (Vec<_>, Vec<_>) = all
            .into_iter()
            .partition(|combination| is_saved(combination.kind));

        let run = |combination| {
            Combination {
                saved: Some(saved),
                ..combination
            }
            .run(options)
        };
        for combination in same {
            row.add(&run(combination)?);
        }
        if row.result() != TrialResult::NotTested {
            return Ok((row, None));
        }

        // A program may fail after a fault during its start, so those combinations prove nothing.
        for combination in others {
            if !combination.is_at_start() {
                row.add(&run(combination)?);
            }
        }
        Ok((row, trigger.map(|trigger| &*trigger.pattern)))
    }

    /// Returns the row of each further seed. That of a seed in which the program cannot be tested is
    /// empty.
    pub(crate) fn rows_of_further_seeds(&self) -> Vec<FailoverResult> {
        let row_of = |distance| {
            let further = KeptTest {
                options: self.options.further_seed(distance),
                longer: self.longer.further_seed(distance),
                is_on_request: self.is_on_request,
            };
            match further.run() {
                Ok((row, _)) => row,
                Err(_) => self.options.empty_result(self.options.failovers[0], 0),
            }
        };
        (1..=FURTHER_SEEDS).map(row_of).collect()
    }

    /// Returns the command that tests and explains this failover.
    pub fn command(&self) -> String {
        let TestOptions {
            deployment,
            seed,
            programs,
            failovers,
            ..
        } = &self.options;
        let plan = &programs[0].1;
        if self.is_on_request {
            // `--on-request` takes its command only after `--`.
            let mut options: Vec<String> = plan.overrides.iter().map(ToString::to_string).collect();
            options.extend(plan.program_options_without_hashes().into_iter().skip(1));
            return format!(
                "rebound test {} --on-request --seed {seed} {} -- {}",
                scenario_arguments(&plan.path, &options),
                deployment.version.options(),
                plan.program_reports()[0].command,
            );
        }

        format!(
            "rebound test {} --failover {} --duration {} --seed {seed} {}",
            arguments_without_hash(plan),
            failovers[0].name(),
            deployment.duration,
            deployment.version.options(),
        )
    }
}
