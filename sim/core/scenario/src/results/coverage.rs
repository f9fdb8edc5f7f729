//! The one record of what a run has exercised. The records of several runs add up.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumCount, VariantArray};

use super::check_coverage::CheckCoverage;
use crate::scenario::rule_line::RuleLineCoverage;

/// The steps, failovers, requests, lines of a rule and checks of one or more runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunCoverage {
    /// The number of runs.
    pub runs: u64,
    /// The actions of the timeline, in its order, and then the random faults. A step has one for each
    /// of its commands.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepCoverage>,
    /// The failovers that completed: each time that a replica replaced its primary.
    pub failovers: u64,
    /// The hand-overs of `FAILOVER` that began.
    pub hand_overs: u64,
    /// The redirects that requests received. Missing unless the scenario migrates slots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration_redirects: Option<u64>,
    /// The requests of each client group, in the scenario's order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<GroupCoverage>,
    /// The lines of the stated rule. Missing without one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rule: Vec<RuleLineCoverage>,
    /// The checks that judged the runs.
    #[serde(default, skip_serializing_if = "CheckCoverage::is_empty")]
    pub checks: CheckCoverage,
}

/// An action of the timeline, or a random fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepCoverage {
    /// Its command or its kind, such as `FAILOVER` or `crash`.
    pub action: Cow<'static, str>,
    /// The runs in which it took effect, or began and was interrupted by the scenario.
    pub runs: u64,
}

/// A period that a request can meet.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    EnumCount,
    VariantArray,
)]
#[serde(rename_all = "kebab-case")]
pub enum FailoverPhase {
    /// The request met none of the next five, and no failover had completed.
    Before,
    /// It was open in at least one of the next four, at its own shard.
    During,
    /// The primary had paused writes, so that its replica could catch up.
    Pause,
    /// The hand-over of `FAILOVER`. A request counts here only if it reached the old primary in
    /// `failover-in-progress`, or the target before its promotion.
    HandOver,
    /// The shard had no running primary.
    NoPrimary,
    /// The shard had several running primaries.
    TwoPrimaries,
    /// The request met none of those, and its shard had completed a failover.
    After,
    /// The request met none of those, and only other shards had completed a failover.
    OtherShard,
}

/// A number of requests for each phase. A phase without any is missing.
pub type RequestsByPhase = BTreeMap<FailoverPhase, u64>;

/// The requests of one client group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupCoverage {
    /// The group's name.
    pub group: String,
    /// Its reads, unless it sends `READONLY`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub reads: RequestsByPhase,
    /// Its writes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub writes: RequestsByPhase,
    /// Its reads after `READONLY`, which a replica may serve.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub readonly_reads: RequestsByPhase,
    /// Its `PING`, `PUBLISH` and `SUBSCRIBE` commands, which no node redirects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub keyless: RequestsByPhase,
}

impl GroupCoverage {
    /// The words for the kinds of request, in the order of [`kinds`](Self::kinds).
    pub const KIND_NAMES: [&str; 4] = ["reads", "writes", "READONLY reads", "keyless commands"];

    /// Returns the requests of each kind.
    pub fn kinds(&self) -> [&RequestsByPhase; 4] {
        [
            &self.reads,
            &self.writes,
            &self.readonly_reads,
            &self.keyless,
        ]
    }

    fn kinds_mut(&mut self) -> [&mut RequestsByPhase; 4] {
        [
            &mut self.reads,
            &mut self.writes,
            &mut self.readonly_reads,
            &mut self.keyless,
        ]
    }
}

impl RunCoverage {
    /// The sentence for a rule of which nothing ran.
    pub const UNTESTED_RULE: &str = "The stated rule was not tested: it applied to no request.";

    /// Adds other runs of the same scenario. The result does not depend on the order of the runs.
    pub fn add(&mut self, other: &RunCoverage) {
        if self.runs == 0 {
            return self.clone_from(other);
        }
        self.runs += other.runs;
        self.failovers += other.failovers;
        self.hand_overs += other.hand_overs;
        if let Some(redirects) = &mut self.migration_redirects {
            *redirects += other.migration_redirects.unwrap_or(0);
        }

        for (step, more) in self.steps.iter_mut().zip(&other.steps) {
            step.runs += more.runs;
        }
        for (group, more) in self.groups.iter_mut().zip(&other.groups) {
            for (requests, more) in group.kinds_mut().into_iter().zip(more.kinds()) {
                add_requests(requests, more);
            }
        }
        for (line, more) in self.rule.iter_mut().zip(&other.rule) {
            line.requests += more.requests;
            line.then = line.then.zip(more.then).map(|(own, more)| own + more);
        }
    }

    /// Returns this sum, unless it lacks some of `runs`, as those of an earlier release's checkpoint.
    pub fn if_complete(&self, runs: u64) -> Option<&RunCoverage> {
        (runs > 0 && self.runs == runs).then_some(self)
    }

    /// Returns the record of one run with each count reduced to one or zero. A sum of such records
    /// counts the runs that had each part.
    #[must_use]
    pub fn presence(&self) -> RunCoverage {
        let mut presence = self.clone();
        presence.checks = CheckCoverage::default();

        let kinds = presence
            .groups
            .iter_mut()
            .flat_map(GroupCoverage::kinds_mut);
        let requests = kinds.flat_map(BTreeMap::values_mut);
        let requests = requests.chain(&mut presence.migration_redirects);
        let lines = presence.rule.iter_mut();
        let uses = lines.flat_map(|line| line.then.iter_mut().chain([&mut line.requests]));
        let failovers = [&mut presence.failovers, &mut presence.hand_overs];
        for count in requests.chain(uses).chain(failovers) {
            *count = u64::from(*count > 0);
        }
        presence
    }

    /// Returns the requests of all groups that met `phase`.
    pub fn requests(&self, phase: FailoverPhase) -> u64 {
        let kinds = self.groups.iter().flat_map(GroupCoverage::kinds);
        kinds.filter_map(|requests| requests.get(&phase)).sum()
    }

    /// Returns the number of all requests.
    pub fn all_requests(&self) -> u64 {
        use FailoverPhase::{After, Before, During, OtherShard};
        let periods = [Before, During, After, OtherShard].into_iter();
        periods.map(|period| self.requests(period)).sum()
    }

    /// Returns whether a request could have bounced. For `FAILOVER`, it must meet the hand-over. The
    /// news of another failover spreads after it too, so it suffices that a group outlives that.
    pub fn could_bounce(&self) -> bool {
        use FailoverPhase::{After, Before, During, HandOver};
        let has_other_failover = self.hand_overs == 0 || self.failovers > self.hand_overs;
        let has_met_other = |requests: &&RequestsByPhase| {
            let has = |phase| requests.contains_key(&phase);
            has(During) || (has(Before) && has(After))
        };

        let has_met_failover = self.groups.iter().any(|group| {
            let keyed = [&group.reads, &group.writes, &group.readonly_reads];
            group.reads.contains_key(&HandOver)
                || group.writes.contains_key(&HandOver)
                || (has_other_failover && keyed.iter().any(has_met_other))
        });
        has_met_failover || self.migration_redirects > Some(0)
    }

    /// Returns whether the runs leave the stated rule untested. Several runs must reach each of its
    /// parts. A single one may miss a short window, so it needs only one part.
    pub fn has_untested_rule(&self) -> bool {
        let has_none_run = self.rule.iter().all(|line| line.requests == 0);
        let lacks_part = self.runs > 1 && self.unused_rule_parts().next().is_some();
        !self.rule.is_empty() && (has_none_run || lacks_part)
    }

    /// Returns a sentence that names the parts of the stated rule that never ran, if there are any.
    pub fn describe_untested_rule(&self) -> Option<String> {
        if self.rule.is_empty() {
            return None;
        }
        let parts: Vec<String> = self.unused_rule_parts().collect();
        if self.rule.iter().all(|line| line.requests == 0) {
            return Some(RunCoverage::UNTESTED_RULE.to_owned());
        }

        (!parts.is_empty()).then(|| {
            let parts = parts.join(" and ");
            format!("A part of the stated rule was not tested: {parts} never ran.")
        })
    }

    fn unused_rule_parts(&self) -> impl Iterator<Item = String> {
        let required = self.rule.iter().filter(|line| !line.is_idle);
        required.filter_map(|line| match (line.requests, line.then) {
            (0, _) => Some(line.name()),
            (_, Some(0)) => Some(line.name_of_branch()),
            (_, Some(_) | None) => None,
        })
    }
}

fn add_requests(requests: &mut RequestsByPhase, more: &RequestsByPhase) {
    for (phase, count) in more {
        *requests.entry(*phase).or_default() += count;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_rule(lines: &[(u64, Option<u64>)]) -> RunCoverage {
        let line = |&(requests, then): &(u64, Option<u64>)| RuleLineCoverage {
            case: "hand-over".to_owned(),
            action: "hold 1s then serve".to_owned(),
            requests,
            then,
            is_idle: false,
        };
        RunCoverage {
            runs: 1,
            rule: lines.iter().map(line).collect(),
            ..RunCoverage::default()
        }
    }

    #[test]
    fn one_run_needs_some_part_of_a_rule_and_a_sample_needs_every_part() {
        assert!(!with_rule(&[]).has_untested_rule());
        assert!(with_rule(&[(0, None)]).has_untested_rule());

        let mut sample = with_rule(&[(5, Some(0)), (0, None)]);
        assert!(!sample.has_untested_rule());
        sample.add(&with_rule(&[(0, Some(0)), (2, None)]));
        assert!(sample.has_untested_rule());
        let sentence = sample.describe_untested_rule().unwrap();
        assert!(sentence.contains("\"then serve\" of \"hand-over: hold 1s then serve\" never"));

        sample.add(&with_rule(&[(1, Some(1)), (0, None)]));
        assert!(!sample.has_untested_rule());
        assert_eq!(sample.describe_untested_rule(), None);
    }
}
