//! The output of a program's runs without faults, with which that of each trial is compared.

use std::sync::OnceLock;

use rebound_engine::{Duration, Time};
use rebound_pool::Error;
use rebound_sim::scenario::draft::RunPhase;
use rebound_sim::scenario::programs::ProgramExecution;
use rebound_sim::trace::NoTrace;
use rebound_trial::observation::TrialRun;
use rebound_trial::output::{NewOutput, OrdinaryOutput};

use super::TestOptions;

/// The lengths of the longer runs, in seconds. They are fixed, so that the trials share a few runs,
/// and no result depends on the order of the trials.
const LONGER_RUNS: [u64; 7] = [32, 64, 128, 256, 512, 1024, 2048];

type LongerOutput = OnceLock<Result<OrdinaryOutput, Error>>;

/// The ordinary output of one program.
pub(super) struct ControlOutput {
    program: usize,
    first: OrdinaryOutput,
    /// The time until which the first control ran, if the program would have gone on.
    cut_off_at: Option<Time>,
    longer: [LongerOutput; LONGER_RUNS.len()],
}

impl ControlOutput {
    pub(super) fn new(
        program: usize,
        control: &ProgramExecution,
        cut_off_at: Option<Time>,
    ) -> Self {
        ControlOutput {
            program,
            first: OrdinaryOutput::of(control.dependencies.printed.iter()),
            cut_off_at,
            longer: Default::default(),
        }
    }

    /// Returns the messages that the fault has added to the output of `run`.
    pub(super) fn compare(
        &self,
        run: &TrialRun,
        options: &TestOptions,
    ) -> Result<NewOutput, Error> {
        let suspected = NewOutput::of_run(run, &self.first);

        // A trial outlasts the first control, so it can show a rare message that needs no fault.
        let Some((last_at, cut_off_at)) = suspected.last_at().zip(self.cut_off_at) else {
            return Ok(suspected);
        };
        if last_at <= cut_off_at {
            return Ok(suspected);
        }

        let is_too_short = |seconds: &u64| Time::ZERO + Duration::secs(*seconds) <= last_at;
        let index = LONGER_RUNS
            .partition_point(is_too_short)
            .min(LONGER_RUNS.len() - 1);
        let length = Duration::secs(LONGER_RUNS[index]);

        match self.longer[index].get_or_init(|| self.execute(length, options)) {
            Ok(ordinary) => Ok(NewOutput::of_run(run, ordinary)),
            // The longer run has exceeded a limit, such as that on its output, which the trial has not.
            Err(Error::Input(_) | Error::Process(_)) => Ok(suspected),
            Err(error) => Err(error.clone()),
        }
    }

    fn execute(&self, length: Duration, options: &TestOptions) -> Result<OrdinaryOutput, Error> {
        let mut scenario = options.deployment.control();
        scenario.set_phase(RunPhase::LoadUntil, length);

        let case = options.case(self.program, &scenario.into_document(), "the control")?;
        let report = case.recorded()?.run(&mut NoTrace)?;

        let executions = report
            .programs
            .iter()
            .flat_map(|program| &program.executions);
        let lines = executions.flat_map(|execution| execution.dependencies.printed.iter());
        Ok(OrdinaryOutput::of(lines))
    }
}
