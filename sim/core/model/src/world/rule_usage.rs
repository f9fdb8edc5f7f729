//! Counts the requests to which each line of a stated rule, and each `then`, has applied.

use std::collections::BTreeSet;

use rebound_net::HostId;
use rebound_scenario::results::RuleLineCoverage;
use rebound_scenario::scenario::{Plan, RuleLine};
use rebound_server::valkey::{Behaviour, RuleCase, RuleUse};

/// A request, as its client's host and its command's number. It counts once for each line, however
/// often it is resent.
type RequestId = (HostId, u32);

pub(super) struct RuleUsage {
    lines: Vec<LineUsage>,
}

struct LineUsage {
    cases: Vec<RuleCase>,
    requests: BTreeSet<RequestId>,
    /// The requests whose hold has reached its limit.
    past_limit: BTreeSet<RequestId>,
}

impl RuleUsage {
    pub(super) fn new(lines: &[RuleLine]) -> RuleUsage {
        let unused = |line: &RuleLine| LineUsage {
            cases: line.cases.clone(),
            requests: BTreeSet::new(),
            past_limit: BTreeSet::new(),
        };
        RuleUsage {
            lines: lines.iter().map(unused).collect(),
        }
    }

    #[cold]
    pub(super) fn add(&mut self, request: RequestId, rule_use: RuleUse) {
        for line in &mut self.lines {
            if line.cases.contains(&rule_use.case) {
                line.requests.insert(request);
                if rule_use.has_hold_ended {
                    line.past_limit.insert(request);
                }
            }
        }
    }

    /// Returns the number of requests to which any line has applied.
    pub(super) fn requests(&self) -> u64 {
        let all = self.lines.iter().flat_map(|line| &line.requests);
        all.collect::<BTreeSet<_>>().len() as u64
    }

    pub(super) fn report(&self, plan: &Plan, version: &Behaviour) -> Vec<RuleLineCoverage> {
        let lines = plan.rule_lines.iter().zip(&self.lines);
        let coverage = lines.map(|(line, usage)| {
            let counts = [&usage.requests, &usage.past_limit].map(|ids| ids.len() as u64);
            plan.rule_line_coverage(line, version, counts)
        });
        coverage.collect()
    }
}
