//! The measurement of a trial: one run, and a longer one for each fault that an outage outlasted.

use std::sync::Arc;

use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::Behaviour;

use crate::catalogue::FailoverIntent;
use crate::figures::{FailoverFigures, OutageLength};
use crate::observation::{TrialRun, last_contact};
use crate::output::NewOutput;
use crate::prolong::{FaultEnd, fault_ends, prolongation, prolonged, with_longer_load};
use crate::rhythm::{RequestLog, RequestSilence};
use crate::tally::MeasuredOutage;

/// A deployment, a failover and some clients.
#[derive(Clone)]
pub struct Trial {
    pub plan: Arc<Plan>,
    pub version: &'static Behaviour,
    pub intent: FailoverIntent,
}

/// The runs of a trial, and their figures.
pub struct MeasuredTrial {
    /// The run of the trial's own scenario, and then the longer runs in which the servers recovered
    /// during the fault.
    pub runs: Vec<TrialRun>,
    pub figures: FailoverFigures,
    /// The length of an outage that did not end in a run with a longer load either.
    pub followed_for: Option<Duration>,
    /// The kinds of request that a program neglected. The caller adds them.
    pub silences: Vec<(String, RequestSilence)>,
    /// The messages that the fault has added to a program's output. The caller adds them too.
    pub output: Option<NewOutput>,
    pub intent: FailoverIntent,
}

impl MeasuredTrial {
    /// Returns the regular requests that the program did not resume.
    pub fn stopped_work(&self) -> impl Iterator<Item = &str> {
        self.silences
            .iter()
            .filter(|(_, silence)| matches!(silence, RequestSilence::Stopped(_)))
            .map(|(request, _)| request.as_str())
    }

    /// Returns whether the program went on after the outages without an end, as when one of its
    /// processes has exited at its first error. Only the missing requests then show the harm.
    pub fn has_outlived_outages(&self) -> bool {
        let run = &self.runs[0];
        let left_at = last_contact(&run.plan);
        let mut open = run.outages.iter().filter(|outage| !outage.ended);

        !self.figures.outage().needs_repair()
            && !run.is_cut_short()
            && open.all(|outage| Time(outage.until_ns) + REACTION_TIME < left_at)
    }

    /// Returns whether the program was served again before its load ended. Otherwise it has had no
    /// chance to resume its other requests.
    pub fn has_time_after_outages(&self) -> bool {
        let run = &self.runs[0];
        let is_late = |outage: &ExplainedOutage| {
            outage.ended && Time(outage.until_ns) + REACTION_TIME >= run.plan.limits.load_until
        };
        !run.outages.iter().any(is_late)
    }

    /// Returns whether a regular request that stopped in a `shorter` trial was sent no later in this one.
    pub fn lacks_work_of(&self, shorter: &MeasuredTrial) -> bool {
        let log = RequestLog::of(&self.runs[0].plan);
        shorter.silences.iter().any(|(request, silence)| {
            matches!(silence, RequestSilence::Stopped(at) if log.rhythm(request).last <= *at)
        })
    }

    /// Returns whether the program resumed a regular request that had stopped in a `shorter` trial:
    /// after a long pause, or after an outage whose end that trial did not reach.
    pub fn has_resumed(&self, request: &str, shorter: &MeasuredTrial) -> bool {
        let silence = self.silences.iter().find(|(own, _)| own == request);
        match silence {
            Some((_, RequestSilence::Paused(_))) => true,
            Some((_, RequestSilence::Stopped(_))) => false,
            None => {
                let is_longer =
                    self.figures.harm.outage_ns > shorter.figures.harm.outage_ns + REACTION_TIME.0;
                self.figures.recovered && (is_longer || !shorter.has_time_after_outages())
            }
        }
    }
}

/// Returns the reason why the model cannot run `plan`, as a clause.
pub fn why_real_servers(plan: &Plan) -> Option<String> {
    plan.unsimulated_setting()
        .or_else(|| Some(plan.unsimulated_step()?.1))
}

/// Returns whether an outage was under way when a fault ended. The end of a fault can also start one.
pub(crate) fn spans(outage: &ExplainedOutage, end: Time) -> bool {
    Time(outage.since_ns) + Duration::secs(1) <= end && end <= Time(outage.until_ns)
}

impl Trial {
    /// Returns the reason why no run of it could be judged, with the remedy.
    pub fn obstacle(&self) -> Option<String> {
        if let Some(problems) = self.plan.describe_known_problems() {
            return Some(problems);
        }
        if let Some((skips_hook, text)) = self.plan.describe_unknowns(self.version)
            && skips_hook
        {
            return Some(text);
        }

        if self.version.binaries().is_none()
            && let Some(why) = why_real_servers(&self.plan)
        {
            let options = self.plan.server_options();
            return Some(format!("It needs {options}, because {why}."));
        }
        if self.plan.lacks_binary(self.version) {
            return Some("It needs --server once for each version.".to_owned());
        }
        None
    }

    /// Returns the same trial with a longer load after its faults, unless that would be too long.
    pub fn with_longer_load(&self) -> Option<Trial> {
        Some(Trial {
            plan: Arc::new(with_longer_load(&self.plan, Duration::ZERO)?),
            ..self.clone()
        })
    }

    /// Measures the trial. `execute` runs a scenario.
    pub fn measure<E>(
        &self,
        execute: impl Fn(Arc<Plan>) -> Result<TrialRun, E>,
    ) -> Result<MeasuredTrial, E> {
        let mut runs = vec![execute(Arc::clone(&self.plan))?];
        if self.intent.moves_primary || runs[0].events.has_fault {
            follow_election(&mut runs[0], &execute)?;
        }
        let followed_for = follow_program(&mut runs[0], &execute)?;
        let mut figures = runs[0].figures();

        // A fault of at least `least` ends only because the trial says so, and may be prolonged.
        let ends = match self.intent.arbitrary_length {
            Some(least) if runs[0].is_complete() => fault_ends(&runs[0], least),
            _ => Vec::new(),
        };

        // An outage that ends after a fault may have needed that end. A longer fault tells.
        for end in ends {
            let outlasting: Vec<&ExplainedOutage> = runs[0]
                .outages
                .iter()
                .filter(|outage| outage.ended && spans(outage, end.at))
                .collect();
            if outlasting.is_empty() {
                continue;
            }

            let later_end = end.at + prolongation(&runs[0]);
            let longer = match prolonged(&runs[0], end.at) {
                Some(plan) => Some(execute(Arc::new(plan))?),
                None => None,
            };
            for outage in outlasting {
                let length = whole_length(outage, end, later_end, longer.as_ref());
                figures.include(&MeasuredOutage::new(outage, length));
            }
            let Some(longer) = longer else { continue };

            // The counts of a fault that only the trial ends would measure its arbitrary length.
            if !figures.outage().ends_with_fault() {
                figures = figures.worst(&longer.figures());
            } else if figures.harm.lost_writes == Some(0) {
                // A loss that only the longer fault causes still refutes "none".
                figures.harm.lost_writes = longer.harm().lost_writes.or(Some(0));
                figures.update_worst();
            }

            // No client is to blame for giving up on servers that stayed down.
            let has_failed_over = longer.events.promoted_at.is_some_and(|at| at < later_end);
            if has_failed_over || figures.outage().ends() {
                runs.push(longer);
            }
        }

        figures.lost_span_ns = lost_span_ns(&runs, figures.outage());
        Ok(MeasuredTrial {
            runs,
            figures,
            followed_for,
            silences: Vec::new(),
            output: None,
            intent: self.intent,
        })
    }
}

/// Returns the time that the lost writes cover. Like their count, it leaves out a longer run that only
/// measures its own fault.
fn lost_span_ns(runs: &[TrialRun], outage: OutageLength) -> Option<u64> {
    let spans = runs.iter().map(|run| run.events.lost_span.0);
    let mut spans = spans.filter(|span| *span > 0);
    if outage.ends_with_fault() {
        spans.next()
    } else {
        spans.max()
    }
}

/// Replaces a `run` that ends while Sentinel still retries with one that has time for two more elections.
fn follow_election<E>(
    run: &mut TrialRun,
    execute: impl Fn(Arc<Plan>) -> Result<TrialRun, E>,
) -> Result<(), E> {
    let is_open = run.outages.iter().any(|outage| run.outlasts_load(outage));
    if is_open
        && let Some(pause) = run.election_pause()
        && let Some(plan) = with_longer_load(&run.plan, pause.times(2))
    {
        *run = execute(Arc::new(plan))?;
    }
    Ok(())
}

/// Tells a program that recovers late, as when a DNS cache expires, from one that never does. A longer
/// run replaces `run` if it shows the recovery. If the same outage is still open at the end of
/// that run, this returns its length.
fn follow_program<E>(
    run: &mut TrialRun,
    execute: impl Fn(Arc<Plan>) -> Result<TrialRun, E>,
) -> Result<Option<Duration>, E> {
    let is_open = run.plan.programs().is_some()
        && run.outages.iter().any(|outage| run.outlasts_load(outage))
        && !run.has_no_primary();
    if !is_open {
        return Ok(None);
    }

    let Some(plan) = with_longer_load(&run.plan, Duration::ZERO) else {
        return Ok(None);
    };
    let longer = execute(Arc::new(plan))?;

    if longer.has_endless_loop() {
        *run = longer;
        return Ok(None);
    }

    // An outage that begins later is a relapse, whose length says nothing about this one.
    let continued = longer
        .outages
        .iter()
        .filter(|outage| spans(outage, run.plan.limits.load_until));
    let still_open = continued.clone().filter(|outage| !outage.ended);
    let length = still_open.map(|outage| Duration(outage.length_ns())).max();

    // The longer run must show the whole wait, or the program's fault would vanish with it.
    let shows_wait = continued.count() > 0;
    let mut idle_periods = longer.idle_periods.iter();
    let was_idle = idle_periods.any(|period| period.contains(&run.plan.limits.load_until));
    if (shows_wait || was_idle) && longer.is_complete() && !longer.has_open_outage() {
        *run = longer;
    }
    Ok(length)
}

/// Returns the length of an outage that outlasted a fault, given the run in which that lasts until
/// `later_end`.
fn whole_length(
    outage: &ExplainedOutage,
    end: FaultEnd,
    later_end: Time,
    longer: Option<&TrialRun>,
) -> OutageLength {
    let Some(longer) = longer.filter(|run| !run.is_cut_short()) else {
        return OutageLength::AtLeastNs(outage.length_ns());
    };

    let mut worst = OutageLength::Ns(outage.length_ns());
    for later in &longer.outages {
        if later.group != outage.group || later.of_writes != outage.of_writes {
            continue;
        }

        // A very long timeout outlasts both faults, but does not grow with them.
        let has_grown = later.length_ns() > outage.length_ns() + REACTION_TIME.0;
        let follows_fault = has_grown && spans(later, later_end);
        let length = if later.ended && !follows_fault {
            OutageLength::Ns(later.length_ns())
        } else if end.is_restart {
            OutageLength::UntilRestarted
        } else {
            OutageLength::UntilHealed
        };
        worst = worst.worst(length);
    }
    worst
}
