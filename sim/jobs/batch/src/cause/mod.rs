//! Root-cause analysis: the timeline steps, lost packets and random choices that a finding depends
//! on.
//!
//! Each step is removed, and some choices are reset to their defaults, in order to see whether
//! the finding survives. Lost packets are removed in groups, to see which of them decide the extent
//! of the harm. A program that starts its own servers has neither, so `delay_search` examines its
//! machine's schedule instead. Each of these results has the command that repeats it.
//!
//! A [`RootCauseReport`] also counts how often the finding recurs when the run is continued from an
//! instant with fresh random choices. That sample is too small to support a conclusion.

mod choices;
mod curve;
mod losses;
mod report;
mod variations;

use std::time::Duration;

use rebound_engine::{ChoiceValue, RandomChoiceName, RecordedChoice, Schedule, Time};
use rebound_sim::results::{CheckId, Finding, FindingIdentity, Recurrence, RunReport};
use rebound_sim::scenario::shell_path;
use rebound_trial::paired::evidence_gaps;
use rebound_view::{StoryLine, describe_choice};

pub use report::{
    DecisiveLoss, FindingExtent, NeededEvent, PacketLossAblation, RandomChoiceAblation,
    ReproductionRatePoint, RootCauseInterval, RootCauseReport, TimelineStepAblation,
};

use crate::delay_search::find_delays;
pub use crate::delay_search::{
    AwaitedServerEvent, ConfirmedHold, DelayAblation, DelayConclusion, DelaySearchProgress,
    NeededDelay, RequestRace,
};
use crate::error::Error;
use crate::explain::steps::{StepTimes, remove_each_step};
use crate::observer::{Interruption, ProgressListener, unless_stopped};
use crate::pool::available_threads;
use crate::run_spec::RunSpec;
use crate::selected_finding::select_finding;
use crate::shrink::describe_step;
use crate::summary;
use curve::{ReproductionCurve, ReproductionRateChange};
use variations::RootCauseRerunner;

/// The maximum number of choices to ablate in one interval.
const MAX_ABLATIONS: usize = 12;
/// The number of story lines before the end of an interval that its report has.
const STORY_LINES: usize = 3;

/// The options of [`cause`].
#[derive(Clone, Debug)]
pub struct RootCauseOptions {
    /// The run.
    pub case: RunSpec,
    /// The path of the run's schedule, for the commands in the report.
    pub schedule_file: Option<String>,
    /// The check whose finding to explain. The default is the run's most harmful finding.
    pub check: Option<CheckId>,
    /// Fills [`RootCauseReport::curve`] and [`RootCauseReport::turns`], which takes hundreds of runs.
    pub samples_continuations: bool,
    /// The number of worker threads.
    pub threads: usize,
    /// The wall-clock time after which a search for delays stops.
    pub max_time: Option<Duration>,
    /// Ends the analysis with the parts that it has finished.
    pub interruption: Interruption,
}

impl RootCauseOptions {
    /// Returns the default options: no continuations, and all available threads.
    pub fn new(case: RunSpec) -> RootCauseOptions {
        RootCauseOptions {
            case,
            schedule_file: None,
            check: None,
            samples_continuations: false,
            threads: available_threads(),
            max_time: None,
            interruption: Interruption::NEVER,
        }
    }
}

/// Finds the root cause of a finding. The result does not depend on the number of threads. Only a
/// search for delays reports its progress to `listener`.
///
/// # Errors
/// If the run has no such finding or does not reproduce, or the model panics.
pub fn cause(
    options: &RootCauseOptions,
    listener: &mut dyn ProgressListener<DelaySearchProgress>,
) -> Result<RootCauseReport, Error> {
    if options.case.plan.is_self_contained() {
        return analyse_delays(options, listener);
    }

    let case = &options.case.unrecorded();
    let mut step_times = StepTimes::default();
    let (run, decided) = run_recorded(case, case.given_choices(), &mut step_times)?;
    let finding = select_finding(&run, options.check)?;

    let variations = RootCauseRerunner {
        case,
        schedule_file: options.schedule_file.as_deref(),
        wanted: FindingIdentity::of(finding),
        gaps: evidence_gaps(&run),
        threads: options.threads,
        interruption: options.interruption,
    };

    let mut report = RootCauseReport::new(&run, finding);
    let mut analyse = || {
        let steps = ablate_steps(&variations, &run, finding, &decided, &step_times)?;
        report.add_steps(steps);
        report.needed_rule = variations.needed_rule()?;
        report.losses = losses::ablate_losses(&variations, &run, finding, &decided)?;
        (report.choices, report.needed_choices) = test_choices(
            &variations,
            (&run, finding),
            &decided,
            report.losses.as_ref(),
        )?;

        // A run that follows a given schedule has no random continuations.
        if options.samples_continuations && !variations.follows_schedule() {
            let found_at = Time(finding.at_ns);
            let events = run.effective_events();
            let curve = ReproductionCurve::sample(&variations, &decided, found_at, events)?;
            let story = summary::story(case, finding)?;
            for jump in curve.decisive_jumps(&decided) {
                report.turns.push(analyse_jump(&variations, &jump, &story)?);
            }
            report.futures = curve.futures;
            report.curve = curve.points();
        }
        Ok(())
    };
    let finished = unless_stopped(analyse())?;
    report.stopped = finished.is_none();
    Ok(report)
}

/// Finds the request and the delays that make a program fail, if it starts its own servers. It has
/// no steps or packets.
fn analyse_delays(
    options: &RootCauseOptions,
    listener: &mut dyn ProgressListener<DelaySearchProgress>,
) -> Result<RootCauseReport, Error> {
    let mut found = find_delays(&options.case, options.check, options.max_time, listener)?;
    if let Some(path) = &options.schedule_file {
        found
            .ablation
            .add_option(&format!("--schedule {}", shell_path(path)));
    }
    Ok(RootCauseReport {
        delays: Some(found.ablation),
        ..RootCauseReport::new(&found.original, &found.finding)
    })
}

/// Returns the effect of resetting each choice of a given schedule, and the choices that the
/// finding needs, apart from faults and decisive `losses`.
fn test_choices(
    variations: &RootCauseRerunner,
    found: (&RunReport, &Finding),
    decided: &[RecordedChoice],
    losses: Option<&PacketLossAblation>,
) -> Result<(Vec<RandomChoiceAblation>, Vec<NeededEvent>), Error> {
    let describe = |choice: &RecordedChoice, without| NeededEvent {
        at_ns: (!variations.follows_schedule()).then(|| choice.at.nanos()),
        words: describe_choice(&choice.name, choice.answer),
        without,
        command: variations.command(&variations.without_choices(&[choice])),
    };

    if !variations.follows_schedule() {
        let needed = choices::find_needed(variations, found, decided)?.into_iter();
        let needed = needed.map(|choice| describe(choice, Recurrence::Gone));
        return Ok((Vec::new(), needed.collect()));
    }

    let tried: Vec<&RecordedChoice> = decided.iter().take(2 * MAX_ABLATIONS).collect();
    let recurrences = variations.reset_each(&tried)?;
    let decisive = losses.map_or(&[][..], |losses| &losses.decisive);
    let mut needed = Vec::new();
    for (choice, recurrence) in tried.iter().zip(&recurrences) {
        let name = choice.name.to_string();
        let has_own_statement =
            choices::is_fault(choice) || decisive.iter().any(|loss| loss.choice == name);
        if let Some(without @ (Recurrence::Altered | Recurrence::Gone)) = recurrence
            && !has_own_statement
        {
            needed.push(describe(choice, *without));
        }
    }
    Ok((summarize_choices(&tried, &recurrences), needed))
}

/// Ablates the choices of a jump, and attaches the story lines that lead up to it.
fn analyse_jump(
    variations: &RootCauseRerunner,
    jump: &ReproductionRateChange<'_>,
    story: &[StoryLine],
) -> Result<RootCauseInterval, Error> {
    let choices = &jump.choices[..jump.choices.len().min(MAX_ABLATIONS)];
    let recurrences = variations.reset_each(choices)?;
    let end = story.partition_point(|line| line.at_ns < jump.until.nanos());
    Ok(RootCauseInterval {
        from_ns: jump.from.nanos(),
        until_ns: jump.until.nanos(),
        before: jump.before,
        after: jump.after,
        choices: summarize_choices(choices, &recurrences),
        story: story[end.saturating_sub(STORY_LINES)..end].to_vec(),
    })
}

/// Pairs each choice with the fate of the finding without it, if that run had a report.
fn summarize_choices(
    choices: &[&RecordedChoice],
    recurrences: &[Option<Recurrence>],
) -> Vec<RandomChoiceAblation> {
    let tried = choices.iter().zip(recurrences);
    let tried = tried.filter_map(|(choice, recurrence)| {
        Some(RandomChoiceAblation {
            choice: choice.name.to_string(),
            answer: choice.answer,
            words: describe_choice(&choice.name, choice.answer),
            survives: (*recurrence)? == Recurrence::Same,
        })
    });
    tried.collect()
}

/// Removes each timeline step and each random fault, unless the scenario cannot run without it.
fn ablate_steps(
    variations: &RootCauseRerunner,
    report: &RunReport,
    finding: &Finding,
    decided: &[RecordedChoice],
    times: &StepTimes,
) -> Result<Vec<NeededEvent>, Error> {
    let case = variations.case;
    let mut events = Vec::new();
    for (index, removal) in remove_each_step(case, report, finding, variations.threads)? {
        // An index beyond the list gives null.
        let timeline = &case.plan.written["timeline"];
        let previous = &timeline[index.wrapping_sub(1)];
        events.push(NeededEvent {
            at_ns: times.0.get(&index).map(|at| at.nanos()),
            words: describe_step(&timeline[index], previous),
            without: removal.fate.recurrence,
            command: variations.with_schedule(removal.command),
        });
    }

    for fault in decided.iter().filter(|choice| choices::is_fault(choice)) {
        let run = variations.without_choices(&[fault]);
        if let Some(fate) = run.fate(&variations.wanted, &variations.gaps)? {
            events.push(NeededEvent {
                at_ns: None,
                words: describe_choice(&fault.name, fault.answer),
                without: fate.recurrence,
                command: variations.command(&run),
            });
        }
    }
    Ok(events)
}

/// Executes the run and returns its non-default choices. Those of a `given` schedule have no time.
fn run_recorded(
    case: &RunSpec,
    given: Option<&Schedule>,
    step_times: &mut StepTimes,
) -> Result<(RunReport, Vec<RecordedChoice>), Error> {
    let Some(given) = given else {
        return case.run_recording_choices(step_times);
    };
    let decided = |(name, answer): (&RandomChoiceName, &ChoiceValue)| RecordedChoice {
        at: Time::ZERO,
        name: name.clone(),
        answer: *answer,
        calm: *answer,
    };
    let decided = given.choices.iter().map(decided).collect();
    Ok((case.run(step_times)?, decided))
}
