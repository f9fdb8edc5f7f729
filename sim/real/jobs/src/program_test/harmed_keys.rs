//! The keys whose data a run has harmed. A statement about some keys must not excuse any other, so a
//! few examples will not do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_pool::Error;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::results::Finding;
use rebound_sim::trace::{Record, Sink};
use rebound_trial::facts::TrialFacts;
use rebound_trial::judge::{KeyHarm, TrialRemark, TrialResult};
use rebound_trial::observation::TrialRun;

use super::TestOptions;

/// A sink that has every finding kept.
struct AllFindings;

impl Sink for AllFindings {
    fn findings(&self) -> u64 {
        u64::MAX
    }

    fn record(&mut self, _record: &Record) {}
}

fn is_about_data(finding: &Finding) -> bool {
    KeyHarm::of_finding(finding).is_some()
}

/// Returns the findings about data that the report of a recorded run lacks. It starts no process.
pub(super) fn omitted_data_findings(
    run: &TrialRun,
    options: &TestOptions,
) -> Result<Vec<Finding>, Error> {
    let identity = |finding: &Finding| {
        let command = (finding.client.clone(), finding.command.clone());
        (finding.at_ns, finding.cause.clone(), command)
    };
    let kept = run.report.findings.iter().filter(|one| is_about_data(one));
    if (kept.clone().count() as u64) < Finding::KEPT_PER_CAUSE {
        return Ok(Vec::new());
    }
    let kept: BTreeSet<_> = kept.map(identity).collect();

    let case = RunSpec::new(
        Arc::clone(&run.plan),
        options.deployment.version,
        options.seed,
    );
    let mut all = case.run(&mut AllFindings)?.findings;
    all.retain(|finding| is_about_data(finding) && !kept.contains(&identity(finding)));
    Ok(all)
}

/// Returns the keys of a failure or a doubt, once for each command that it has affected.
pub(super) fn harmed_keys<'a>(remark: &'a TrialRemark, facts: &'a TrialFacts) -> Vec<&'a String> {
    let reason = &remark.reason;
    let harm = KeyHarm::of(reason.kind(), reason.cause());
    if harm.is_none() || remark.result <= TrialResult::Accepted {
        return Vec::new();
    }
    if let Some(fact) = reason.fact() {
        return fact.keys.iter().collect();
    }

    // A limit is about all losses of its run.
    let findings = facts.findings.iter();
    let alike = findings
        .filter(|fact| fact.run == reason.run() && KeyHarm::of_finding(&fact.finding) == harm);
    alike.flat_map(|fact| &fact.keys).collect()
}

pub(super) fn count_keys(counts: &mut BTreeMap<String, u64>, keys: Vec<&String>) {
    for key in keys {
        *counts.entry(key.clone()).or_default() += 1;
    }
}
