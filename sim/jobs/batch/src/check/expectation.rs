//! Evaluation of a scenario's `expect` entry over a series of runs.

use super::RegressionCheckOptions;
use itertools::Itertools;
use rebound_sim::results::{
    AimedRuns, Cause, CheckId, CheckOutcome, RunCoverage, RunReport, SweepReport, Verdict,
};
use rebound_sim::scenario::{Expectation, ExpectedVerdict, Plan};

/// Relaxes an expectation to what `seeds` seeds can decide. A sample smaller than the least default of
/// `check` may miss a share of flagged runs, or the run with a long chain, by chance.
pub fn relax_for_sample_size(mut expectation: Expectation, seeds: u64) -> Expectation {
    if seeds < RegressionCheckOptions::SEEDS_PER_SCENARIO {
        expectation.min_max_chain = None;
        if let ExpectedVerdict::Share { least, most } = &mut expectation.verdict {
            (*least, *most) = (0, 1_000);
        }
    }
    expectation
}

/// Returns whether a single run that `check` flags breaks `expectation`.
pub(super) fn rules_out(expectation: &Expectation, check: CheckId) -> bool {
    matches!(expectation.verdict, ExpectedVerdict::Clean) || expectation.never.contains(&check)
}

/// Returns a sentence for each part that an expectation needs, and that its `sample` has not tested.
pub(super) fn untested_parts(
    plan: &Plan,
    expectation: &Expectation,
    sample: &SweepReport,
) -> Vec<String> {
    let Some(coverage) = &sample.coverage else {
        return Vec::new();
    };

    let mut parts = Vec::new();
    if coverage.has_untested_rule() {
        parts.extend(coverage.describe_untested_rule());
    }

    let is_off = |check: &&CheckId| !plan.has_check(**check);
    for check in expectation.never.iter().filter(is_off) {
        parts.push(format!(
            "`never` has {}, but that check is off.",
            check.name()
        ));
    }

    // A limit of zero is about any redirect, which needs no failover.
    let limits_chains = expectation.max_chain.is_some_and(|limit| limit > 0);
    let rules_out_bounces = expectation.never.contains(&CheckId::Bounce) || limits_chains;
    let could_bounce = coverage.could_bounce() || sample.bounces.total > 0;
    // A single run may miss a short window.
    let lacks_bounce_test = rules_out_bounces && !could_bounce && coverage.runs > 1;
    if lacks_bounce_test {
        let window = if coverage.hand_overs > 0 {
            "the hand-over"
        } else {
            "a failover"
        };
        parts.push(format!(
            "Bounces were not tested: no request that can be redirected met {window}."
        ));
    }

    if sample.aimed.is_some() && (coverage.has_untested_rule() || lacks_bounce_test) {
        parts.push(AimedRuns::NOT_COVERED.to_owned());
    }
    parts
}

/// The runs so far, summarised for one expectation.
pub struct ExpectationTally<'a> {
    expectation: &'a Expectation,
    runs: u64,
    flagged_runs: u64,
    inconclusive: u64,
    max_chain: u64,
    problems: Vec<String>,
    /// The first seed that violates the expectation on its own.
    violating_seed: Option<u64>,
    first: Option<u64>,
    first_flagged: Option<u64>,
    first_unflagged: Option<u64>,
    first_inconclusive: Option<u64>,
    /// The first step that made a run inconclusive.
    failed_step: Option<String>,
    /// True if the runs had one binary for all the versions of the scenario.
    lacks_upgrade: bool,
    /// True if no run has been flagged or has tested the stated rule.
    is_untested: bool,
}

impl<'a> ExpectationTally<'a> {
    /// The maximum number of violations to describe individually.
    const NAMED: usize = 3;

    pub fn new(expectation: &'a Expectation) -> ExpectationTally<'a> {
        ExpectationTally {
            expectation,
            runs: 0,
            flagged_runs: 0,
            inconclusive: 0,
            max_chain: 0,
            problems: Vec::new(),
            violating_seed: None,
            first: None,
            first_flagged: None,
            first_unflagged: None,
            first_inconclusive: None,
            failed_step: None,
            lacks_upgrade: false,
            is_untested: false,
        }
    }

    /// Adds the report of the run with `seed`.
    pub fn add(&mut self, seed: u64, run: &RunReport) {
        let is_untested = run.has_untested_rule() && run.verdict != Verdict::Flagged;
        self.is_untested = is_untested && (self.is_untested || self.runs == 0);
        self.runs += 1;
        self.first.get_or_insert(seed);
        self.max_chain = self.max_chain.max(run.hops.max_chain);

        if run.verdict == Verdict::Flagged {
            self.flagged_runs += 1;
            self.first_flagged.get_or_insert(seed);
        } else {
            self.first_unflagged.get_or_insert(seed);
        }
        // An expectation for the model describes the model, whatever defects real servers have.
        if run.count_findings(Cause::SameBinary) > 0 {
            self.lacks_upgrade = true;
        } else if run.verdict_among_seeds() == Verdict::Inconclusive
            && run.count_findings(Cause::MissingDefect) == 0
        {
            self.inconclusive += 1;
            self.first_inconclusive.get_or_insert(seed);
            if let Some(step) = run.steps.iter().find(|step| step.failed()) {
                let index = step.index;
                let reason = step.reason.as_deref().unwrap_or_default();
                let description = format!("seed {seed}, timeline[{index}]: {reason}");
                self.failed_step.get_or_insert(description);
            }
        }

        let has = |check: CheckId| run.found().any(|name| name == check.name());
        // Only a flagged run must have the expected findings. No run may have a forbidden one.
        for check in &self.expectation.findings {
            if run.verdict == Verdict::Flagged && !has(*check) {
                self.add_violation(seed, format!("no finding of {}", check.name()));
            }
        }
        for check in &self.expectation.never {
            if has(*check) {
                self.add_violation(seed, format!("a finding of {}", check.name()));
            }
        }
        if let Some(limit) = self.expectation.max_chain
            && run.hops.max_chain > u64::from(limit)
        {
            self.add_violation(seed, format!("a chain of {} redirects", run.hops.max_chain));
        }
    }

    /// Takes the sum of the coverage of aimed runs, which may have tested the stated rule.
    pub(crate) fn add_aimed_coverage(&mut self, coverage: &RunCoverage) {
        self.is_untested &= coverage.rule.iter().all(|line| line.requests == 0);
    }

    fn add_violation(&mut self, seed: u64, what: String) {
        self.violating_seed.get_or_insert(seed);
        if self.problems.len() < Self::NAMED {
            self.problems.push(format!("seed {seed} has {what}"));
        }
    }

    /// Returns whether the runs so far meet the expectation.
    pub fn passed(&self) -> bool {
        self.problems.is_empty() && self.verdict_holds() && self.has_expected_chain_length()
    }

    /// Judges the runs so far.
    ///
    /// A share of flagged runs and `min_max_chain` are statements about a default sample.
    /// With fewer, they fail if no result of the remaining seeds could satisfy them.
    pub(crate) fn outcome(&self) -> CheckOutcome {
        let full = RegressionCheckOptions::SEEDS_PER_SCENARIO;
        let remaining = full.saturating_sub(self.runs);
        let (is_refuted, is_open) = match self.expectation.verdict {
            _ if remaining == 0 => (!self.passed(), false),
            ExpectedVerdict::Share { least, most } => (
                self.flagged_runs * 1_000 > u64::from(most) * full
                    || (self.flagged_runs + remaining) * 1_000 < u64::from(least) * full,
                (least, most) != (0, 1_000) || !self.verdict_holds(),
            ),
            ExpectedVerdict::Clean | ExpectedVerdict::Flagged => (!self.verdict_holds(), false),
        };
        let lacks_subject = self.is_untested || self.lacks_upgrade;
        if (is_refuted && !self.is_untested) || !self.problems.is_empty() {
            CheckOutcome::Failed
        } else if is_open || lacks_subject || !self.has_expected_chain_length() {
            CheckOutcome::NotJudged
        } else {
            CheckOutcome::Passed
        }
    }

    /// Judges a sample that was stopped before its last seed, and so cannot pass.
    pub(crate) fn outcome_so_far(&self) -> CheckOutcome {
        if self.is_refuted_early() && self.outcome() == CheckOutcome::Failed {
            CheckOutcome::Failed
        } else {
            CheckOutcome::NotJudged
        }
    }

    /// Returns whether the expectation fails regardless of further runs.
    pub fn is_refuted_early(&self) -> bool {
        let by_verdict = match self.expectation.verdict {
            ExpectedVerdict::Clean | ExpectedVerdict::Flagged => !self.verdict_holds(),
            ExpectedVerdict::Share { .. } => false,
        };
        by_verdict || !self.problems.is_empty()
    }

    fn verdict_holds(&self) -> bool {
        match self.expectation.verdict {
            ExpectedVerdict::Clean => self.flagged_runs == 0 && self.inconclusive == 0,
            ExpectedVerdict::Flagged => self.flagged_runs == self.runs,
            ExpectedVerdict::Share { least, most } => {
                // A share of runs that are all inconclusive says nothing.
                self.inconclusive < self.runs
                    && self.flagged_runs * 1_000 >= u64::from(least) * self.runs
                    && self.flagged_runs * 1_000 <= u64::from(most) * self.runs
            }
        }
    }

    fn has_expected_chain_length(&self) -> bool {
        let least = self.expectation.min_max_chain.map_or(0, u64::from);
        self.max_chain >= least
    }

    /// Describes the expectation.
    pub fn expected(&self) -> String {
        let mut parts = vec![match self.expectation.verdict {
            ExpectedVerdict::Clean => "every run clean".to_owned(),
            ExpectedVerdict::Flagged => "every run flagged".to_owned(),
            ExpectedVerdict::Share { least, most } => {
                format!("{least} to {most} of 1000 runs flagged")
            }
        }];
        let names = |checks: &[CheckId]| checks.iter().map(|check| check.name()).join(", ");
        if !self.expectation.findings.is_empty() {
            parts.push(format!(
                "each flagged run with {}",
                names(&self.expectation.findings)
            ));
        }
        if !self.expectation.never.is_empty() {
            parts.push(format!("never {}", names(&self.expectation.never)));
        }
        if let Some(most) = self.expectation.max_chain {
            parts.push(format!("no chain longer than {most}"));
        }
        if let Some(least) = self.expectation.min_max_chain {
            parts.push(format!("some chain of {least} or more"));
        }
        parts.join(", ")
    }

    /// Describes the results.
    pub fn found(&self) -> String {
        let mut text = format!("{} of {} runs flagged", self.flagged_runs, self.runs);
        if self.inconclusive > 0 {
            text.push_str(&format!(", {} inconclusive", self.inconclusive));
        }
        if let Some(step) = &self.failed_step {
            text.push_str(&format!(" ({step})"));
        }
        text.push_str(&format!(", longest chain {}", self.max_chain));
        for problem in &self.problems {
            text.push_str(&format!("; {problem}"));
        }
        text
    }

    /// Returns the seed that best demonstrates the failure, if there is one.
    pub fn violating_seed(&self) -> Option<u64> {
        if self.passed() {
            return None;
        }

        let has_too_few_flagged = match self.expectation.verdict {
            ExpectedVerdict::Clean => false,
            ExpectedVerdict::Flagged => true,
            ExpectedVerdict::Share { least, .. } => {
                self.flagged_runs * 1_000 < u64::from(least) * self.runs
            }
        };
        let by_verdict = if self.verdict_holds() {
            None
        } else if has_too_few_flagged {
            self.first_unflagged
        } else {
            self.first_flagged.or(self.first_inconclusive)
        };
        self.violating_seed.or(by_verdict).or(self.first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::results::{BounceCounts, ClientCounts, CommandCounts, MODEL, RedirectCounts};
    use std::collections::BTreeMap;

    fn run(verdict: Verdict, max_chain: u64, checks: &[CheckId]) -> RunReport {
        let counted = checks.iter().map(|check| (check.name().to_owned(), 1));
        RunReport {
            schema: RunReport::SCHEMA.to_owned(),
            requests: None,
            scenario: String::new(),
            scenario_hash: String::new(),
            version: String::new(),
            real_servers: None,
            not_compared: None,
            model: MODEL.to_owned(),
            seed: String::new(),
            unmet_choices: Vec::new(),
            steps: Vec::new(),
            stopped: None,
            checks_off: Vec::new(),
            verdict,
            trace_hash: String::new(),
            events: 0,
            virtual_ns: 0,
            clients: ClientCounts::default(),
            commands: CommandCounts::default(),
            hops: RedirectCounts {
                max_chain,
                ..RedirectCounts::default()
            },
            bounces: BounceCounts::default(),
            errors: BTreeMap::new(),
            connections_opened: 0,
            writes: rebound_sim::results::WriteCounts::default(),
            groups: Vec::new(),
            resyncs: BTreeMap::new(),
            findings: Vec::new(),
            findings_total: counted.collect(),
            findings_clients: Default::default(),
            causes: Default::default(),
            programs: Vec::new(),
            traffic: Vec::new(),
            calls: None,
            lost_messages: Vec::new(),
            bounced_clients: None,
            stated_rule: None,
            former_defaults: Default::default(),
            hand_overs: None,
            coverage: None,
            harm: None,
        }
    }

    fn expectation(verdict: ExpectedVerdict) -> Expectation {
        Expectation {
            versions: Vec::new(),
            verdict,
            findings: Vec::new(),
            never: Vec::new(),
            max_chain: None,
            min_max_chain: None,
        }
    }

    /// Returns whether the runs pass, and the culprit. Seeds count from 5.
    fn judged(expectation: &Expectation, runs: &[RunReport]) -> (bool, Option<u64>) {
        let mut tally = ExpectationTally::new(expectation);
        for (seed, run) in (5..).zip(runs) {
            tally.add(seed, run);
        }
        (tally.passed(), tally.violating_seed())
    }

    #[test]
    fn expected_verdicts_are_enforced() {
        let clean = run(Verdict::Clean, 1, &[]);
        let flagged = run(Verdict::Flagged, 3, &[CheckId::Bounce]);
        let unknown = run(Verdict::Inconclusive, 0, &[]);
        let all_clean = expectation(ExpectedVerdict::Clean);
        let both = [clean.clone(), flagged.clone()];
        assert_eq!(
            judged(&all_clean, std::slice::from_ref(&clean)),
            (true, None)
        );
        assert_eq!(judged(&all_clean, &both), (false, Some(6)));
        assert_eq!(
            judged(&all_clean, &[clean.clone(), unknown]),
            (false, Some(6))
        );
        let all_flagged = expectation(ExpectedVerdict::Flagged);
        assert_eq!(judged(&all_flagged, &[flagged]), (true, None));
        assert_eq!(judged(&all_flagged, &both), (false, Some(5)));
        // With too many flagged runs the culprit is the first flagged one; with too few, the first
        // unflagged one.
        for (least, most, violating_seed) in
            [(500, 500, None), (0, 499, Some(6)), (501, 1_000, Some(5))]
        {
            let share = expectation(ExpectedVerdict::Share { least, most });
            let expected = (violating_seed.is_none(), violating_seed);
            assert_eq!(judged(&share, &both), expected, "{least} {most}");
        }
    }

    #[test]
    fn a_small_sample_refutes_a_share_or_leaves_it_open() {
        for (least, most, flagged, runs, outcome) in [
            (0, 100, 3, 10, CheckOutcome::Failed),
            (0, 100, 2, 10, CheckOutcome::NotJudged),
            (0, 100, 0, 10, CheckOutcome::NotJudged),
            (900, 1_000, 7, 10, CheckOutcome::Failed),
            (900, 1_000, 8, 10, CheckOutcome::NotJudged),
            (0, 1_000, 5, 10, CheckOutcome::Passed),
            (0, 100, 2, 20, CheckOutcome::Passed),
            (0, 100, 3, 20, CheckOutcome::Failed),
        ] {
            let share = expectation(ExpectedVerdict::Share { least, most });
            let mut tally = ExpectationTally::new(&share);
            for seed in 0..runs {
                let verdict = if seed < flagged {
                    Verdict::Flagged
                } else {
                    Verdict::Clean
                };
                tally.add(seed, &run(verdict, 0, &[]));
            }
            assert_eq!(
                tally.outcome(),
                outcome,
                "{flagged} of {runs}, {least} to {most}"
            );
        }
    }

    #[test]
    fn expected_findings_and_chains_are_enforced() {
        let flagged = run(Verdict::Flagged, 3, &[CheckId::Bounce]);
        let lost = run(Verdict::Flagged, 2, &[CheckId::Bounce, CheckId::LostWrite]);
        let runs = [flagged, lost];
        let all = || expectation(ExpectedVerdict::Flagged);
        let findings = Expectation {
            findings: vec![CheckId::LostWrite],
            ..all()
        };
        assert_eq!(judged(&findings, &runs), (false, Some(5)));
        let never = Expectation {
            never: vec![CheckId::LostWrite],
            ..all()
        };
        assert_eq!(judged(&never, &runs), (false, Some(6)));
        for (max_chain, min_max_chain, passes) in [
            (Some(3), Some(3), true),
            (Some(2), None, false),
            (None, Some(4), false),
        ] {
            let chains = Expectation {
                max_chain,
                min_max_chain,
                ..all()
            };
            assert_eq!(judged(&chains, &runs).0, passes, "{max_chain:?}");
        }
    }
}
