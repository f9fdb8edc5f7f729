//! The check that repeating a run gives the same trace.

use std::sync::Arc;
use std::thread;

use rebound_sim::real::{ServerLauncher, launcher_for};
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::ProgramReport;
use rebound_sim::trace::{NoTrace, Record};
use rebound_sim::valkey::Behaviour;
use rebound_view::{RunState, Story, StoryFilter};

use crate::error::Error;

pub use crate::run_spec::{RunSpec, with_run_progress};

/// The memory limit, in bytes, for a repetition that runs concurrently. It keeps both runs together
/// below a gigabyte.
const MEMORY_AHEAD: u64 = 50_000_000;

impl RunSpec {
    /// Repeats the run and compares it with `first`.
    ///
    /// # Errors
    /// If the reports differ. The message names the seed, the trace hashes and, if two further runs
    /// also differ, their first differing event.
    pub fn reproduce(&self, first: &RunReport) -> Result<(), Error> {
        let Some(digest) = self.program_digest() else {
            return self.compare(first, &self.run(&mut NoTrace)?);
        };
        // The digest covers the servers' trace too.
        if self.unrecorded().recorded()?.program_digest() == Some(digest) {
            return Ok(());
        }
        Err(Error::Nondeterminism(format!(
            "seed {} is not deterministic: a program sent or printed something else when run \
             again. It may read a file that has changed. The run's findings are not reported.{}",
            self.seed,
            rdrand_note(&self.plan, self.version)
        )))
    }

    /// Starts [`reproduce`](Self::reproduce) speculatively on another core. The returned closure
    /// waits for the repetition and compares. If it is never called, the repetition runs detached
    /// until it or the program ends.
    pub fn reproduce_ahead(&self) -> impl FnOnce(&RunReport) -> Result<(), Error> {
        self.reproduce_within(MEMORY_AHEAD)
    }

    /// Repeats the run concurrently if it fits in `memory` bytes, and afterwards otherwise.
    fn reproduce_within(&self, memory: u64) -> impl FnOnce(&RunReport) -> Result<(), Error> {
        // The memory estimate does not include the recording of real clients.
        let is_small = self.plan.peak_memory() <= memory && !self.plan.has_external_clients();
        let ahead = (is_small && crate::pool::available_threads() > 1).then(|| {
            let mut case = self.clone();
            let plan = Arc::make_mut(&mut case.plan);
            plan.limits.max_memory = plan.limits.max_memory.min(memory);
            plan.execution.discards_server_logs = true;
            thread::Builder::new().spawn(move || case.run(&mut NoTrace))
        });
        move |first| {
            let again = ahead
                .and_then(|thread| thread.ok()?.join().ok())
                .transpose()?;
            let is_whole = |again: &RunReport| {
                !again
                    .findings_total
                    .contains_key(CheckId::BudgetExceeded.name())
            };
            match again {
                Some(again) if is_whole(&again) || again.agrees_with(first) => {
                    self.compare(first, &again)
                }
                Some(_) | None => self.reproduce(first),
            }
        }
    }

    pub fn compare(&self, first: &RunReport, again: &RunReport) -> Result<(), Error> {
        if again.agrees_with(first) {
            return Ok(());
        }
        let mut traces: [Vec<Record>; 2] = Default::default();
        for trace in &mut traces {
            self.run(trace)?;
        }
        let index = self.first_difference(&traces[0], &traces[1]);
        let note = rdrand_note(&self.plan, self.version);
        let cause = if note.is_empty() {
            " This is a bug in Rebound."
        } else {
            &note
        };
        Err(Error::Nondeterminism(format!(
            "{}{index} The run's findings are not reported.{cause}",
            mismatch(self.seed, &first.trace_hash, &again.trace_hash)
        )))
    }

    fn first_difference(&self, one: &[Record], other: &[Record]) -> String {
        let index = one.iter().zip(other).position(|(a, b)| a != b);
        let index = index.or((one.len() != other.len()).then(|| one.len().min(other.len())));
        let Some(index) = index else {
            return " Two more runs agreed with each other.".to_owned();
        };
        let at = [one.get(index), other.get(index)]
            .into_iter()
            .flatten()
            .map(|record| record.at.to_string())
            .collect::<Vec<_>>();
        let described = one.get(index).and_then(|record| {
            // Earlier records are skipped, because only this one is to be described.
            let mut run = RunState::new(&self.plan, self.version);
            run.observe(record);
            Story::default()
                .render(&run, record, &StoryFilter::all())
                .into_iter()
                .next()
        });
        let described = described.map_or(String::new(), |line| {
            format!(" ({} {})", line.who, line.words)
        });
        format!(
            " The first event that differs is number {} at {}{described}.",
            index + 1,
            at.join(" and ")
        )
    }

    /// Returns the hash of the recording of programs, if the run replays one.
    fn program_digest(&self) -> Option<&str> {
        self.plan.visit.as_ref()?.program_digest()
    }
}

/// Checks that a repetition of `seed` gave the same trace hash as its `first` run.
pub fn check_trace(
    plan: &Plan,
    version: &Behaviour,
    seed: u64,
    first: &str,
    again: &str,
) -> Result<(), Error> {
    let error =
        || Error::Nondeterminism(mismatch(seed, first, again) + &rdrand_note(plan, version));
    (first == again).then_some(()).ok_or_else(error)
}

/// The variable that hides the `cpuid` bits of `RDRAND` and `RDSEED` from OpenSSL and its forks.
const WITHOUT_RDRAND: &str = "OPENSSL_ia32cap=~0x4000000000000000:~0x40000";

/// Returns a sentence, after a space, if the processor may be why two runs of a program or of a
/// script differ.
pub fn rdrand_note(plan: &Plan, version: &Behaviour) -> String {
    let launcher = launcher_for(version).ok().flatten();
    let reports = plan.program_reports();

    if reports.iter().any(ProgramReport::exposes_rdrand) {
        format!(
            " Note that {}. If its TLS library is OpenSSL, BoringSSL or AWS-LC, pass \
             --plain-env '{WITHOUT_RDRAND}'.",
            ProgramReport::RDRAND_WARNING
        )
    } else if launcher.is_some_and(ServerLauncher::scripts_expose_rdrand) {
        format!(" Note that {}.", ProgramReport::RDRAND_WARNING)
    } else {
        String::new()
    }
}

/// Returns the message for a seed that gave two different results.
pub fn mismatch(seed: u64, first: &str, again: &str) -> String {
    if first == again {
        return format!("seed {seed} gave two different reports for one trace ({first}).");
    }
    format!("seed {seed} is not deterministic: trace {first} at first, {again} when run again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_verified_concurrently_or_afterwards() {
        let text = r#"{"name": "calm", "nodes": [{"name": "old"}],
                       "clients": [{"name": "app", "count": 10, "start": "old", "library": "warm"}]}"#;
        let plan = Arc::new(rebound_sim::scenario::parse(text, "calm.json").expect("a scenario"));
        let case = |seed| RunSpec {
            plan: Arc::clone(&plan),
            version: plan.version,
            seed,
            schedule: None,
        };
        let [own, other] = [1, 2].map(|seed| case(seed).run(&mut NoTrace).expect("a run"));
        // The concurrent repetition is not started, exceeds its limit, or fits.
        for memory in [0, plan.peak_memory(), MEMORY_AHEAD] {
            assert!(case(1).reproduce_within(memory)(&own).is_ok(), "{memory}");
            let differs = case(1).reproduce_within(memory)(&other);
            assert!(matches!(differs, Err(Error::Nondeterminism(_))), "{memory}");
        }
    }
}
