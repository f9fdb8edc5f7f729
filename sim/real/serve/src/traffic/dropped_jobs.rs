//! Finds the popped jobs for which a worker never sent its usual next request.
//!
//! The traffic does not show what a worker does with a job. But if it sends one kind of request for
//! every other job, a job without that request was not finished.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::scenario::programs::requests::DroppedJob;

use crate::classify::RepeatEffect;
use crate::observer::{RequestAttempt, TrafficObserver};

/// The fewest other jobs that show a worker's habit, for each exception.
const MIN_OTHER_JOBS: usize = 5;

/// One job, with the requests that its thread had served before it popped again.
struct HandledJob<'a> {
    popped_at: Time,
    queue: &'a str,
    commands: Vec<&'a str>,
    /// False if the run ended, or the thread did, before the next pop.
    is_over: bool,
}

pub(super) fn find(facts: &TrafficObserver) -> Vec<DroppedJob> {
    let mut workers: BTreeMap<_, Vec<HandledJob<'_>>> = BTreeMap::new();

    for attempt in &facts.attempts {
        let connection = facts.connection(attempt.connection);
        let worker = (connection.program, connection.process, attempt.thread);
        let jobs = workers.entry(worker).or_default();
        let is_pop = attempt.repeat_effect == RepeatEffect::Removes;

        if let Some(job) = jobs.last_mut() {
            job.is_over |= is_pop;
            // A write that was executed counts even if its reply was lost.
            if !is_pop && (attempt.is_served() || !attempt.writes.is_empty()) {
                job.commands.push(command_name(facts, attempt));
            }
        }

        if is_pop && attempt.is_served() && attempt.is_read && !attempt.writes.is_empty() {
            jobs.push(HandledJob {
                popped_at: attempt.ended,
                queue: facts.texts.key(attempt.request).unwrap_or_default(),
                commands: Vec::new(),
                is_over: false,
            });
        }
    }

    let jobs = workers.values().flat_map(|jobs| dropped(jobs));
    jobs.filter(|job| !is_handed_on(facts, job)).collect()
}

/// Returns whether a thread first sent the missing command after the pop, as one that retries does.
fn is_handed_on(facts: &TrafficObserver, job: &DroppedJob) -> bool {
    let mut first_times = BTreeMap::new();
    for attempt in &facts.attempts {
        if command_name(facts, attempt).eq_ignore_ascii_case(&job.missing_command) {
            let sender = (facts.connection(attempt.connection).process, attempt.thread);
            first_times.entry(sender).or_insert(attempt.begun);
        }
    }
    first_times.values().any(|first| *first > job.popped_at)
}

fn command_name<'a>(facts: &'a TrafficObserver, attempt: &RequestAttempt) -> &'a str {
    let text = facts.texts.request(attempt.request).unwrap_or_default();
    text.split(' ').next().unwrap_or_default()
}

/// Returns the jobs after which a worker sent nothing, if all of its other jobs had equal requests.
///
/// Any other difference proves nothing: a worker may have put the job back or finished it later,
/// and one thread may also do other work.
fn dropped(jobs: &[HandledJob<'_>]) -> Vec<DroppedJob> {
    let (silent, others): (Vec<_>, Vec<_>) = jobs
        .iter()
        .filter(|job| job.is_over)
        .partition(|job| job.commands.is_empty());
    if others.len() < MIN_OTHER_JOBS * silent.len().max(1) {
        return Vec::new();
    }

    let usual = &others[0].commands;
    let has_caught_up = jobs.iter().any(|job| job.commands.len() > usual.len());
    if has_caught_up || others.iter().any(|job| job.commands != *usual) {
        return Vec::new();
    }

    let describe = |job: &HandledJob<'_>| DroppedJob {
        popped_at: job.popped_at,
        queue: job.queue.to_owned(),
        missing_command: usual[0].to_ascii_uppercase(),
        other_jobs: others.len() as u64,
    };
    silent.into_iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the positions of the dropped jobs. Each text has the commands after one pop.
    fn positions(texts: &[&'static str]) -> Vec<u64> {
        let job = |(position, text): (u64, &&'static str)| HandledJob {
            popped_at: Time(position),
            queue: "jobs",
            commands: text.split_whitespace().collect(),
            is_over: position + 1 < texts.len() as u64,
        };
        let jobs: Vec<_> = (0..).zip(texts).map(job).collect();
        dropped(&jobs).iter().map(|job| job.popped_at.0).collect()
    }

    #[test]
    fn only_the_one_exception_to_a_habit_is_a_dropped_job() {
        const SET: &str = "SET";
        assert_eq!(positions(&[SET, SET, "", SET, SET, SET, ""]), [2]);

        for innocent in [
            [SET, SET, "", "SET SET", SET, SET, SET],
            [SET, SET, "", SET, SET, SET, "SET SET"],
            [SET, SET, "RPUSH", SET, SET, SET, SET],
            [SET, "", SET, "", SET, SET, SET],
            [SET, SET, SET, SET, SET, SET, ""],
        ] {
            assert!(positions(&innocent).is_empty(), "{innocent:?}");
        }
    }
}
