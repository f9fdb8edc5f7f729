//! The sentences about commands that a stated rule has forwarded.

use std::sync::Arc;

use rebound_sim::ScenarioRunner;
use rebound_sim::results::CheckId;
use rebound_sim::scenario::parse;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{GateVerdict, NodeId, ServerEvent};

use crate::truth::claims::Claim;
use crate::truth::seen::Seen;
use crate::truth::sentences::{Sentence, examine};

pub const SENTENCES: &[Sentence] = &[
    (
        &[CheckId::Bounce],
        r"The stated rule made {*nodes} forward the command (?:once|{n} times in a row)\.",
        |claim| {
            let forwards = forwards(claim)?;
            let named = claim.nodes("nodes")?;
            let has_all = forwards.iter().all(|(by, _)| named.contains(by));
            let has_no_other = (named.iter()).all(|node| forwards.iter().any(|(by, _)| by == node));
            let count = claim.number("n").unwrap_or(1);
            Some(has_all && has_no_other && count == forwards.len() as u64)
        },
    ),
    (&[CheckId::Bounce], r"It was sent in a circle\.", |claim| {
        let forwards = forwards(claim)?;
        let (first, _) = forwards.first()?;
        Some(forwards.iter().any(|(_, to)| to == first))
    }),
];

/// Returns the sender and the receiver of each forward of the finding's command.
fn forwards(claim: &Claim<'_>) -> Option<Vec<(NodeId, NodeId)>> {
    let plan = &claim.seen.plan;
    let host = plan.client_host(claim.seen.client(claim.finding.client.as_ref()?)?);
    let (_, wanted) = claim.finding.command.as_ref()?.split_once('#')?;
    let wanted = wanted.parse().ok()?;

    let mut forwards = Vec::new();
    for (_, event) in claim.seen.events() {
        if let Event::Node(
            by,
            ServerEvent::Gate {
                peer,
                number,
                verdict,
                ..
            },
        ) = *event
            && let GateVerdict::Forwarded { to, .. } = verdict
            && peer == host
            && number == Some(wanted)
        {
            forwards.push((by, plan.addresses.node(to)?));
        }
    }
    Some(forwards)
}

#[test]
fn a_finding_about_forwards_says_only_what_the_run_shows() {
    let text = r#"{"name": "circle", "rule": "hand-over: forward; target: forward",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "network": {"paths": [{"from": "nodes", "to": "nodes", "latency": "20ms"}]},
        "clients": [{"name": "app", "count": 4, "start": "old", "workload": {"mix": {"get": 1}}}],
        "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}}],
        "phases": {"load_until": "2s"}}"#;
    let plan = Arc::new(parse(text, "circle.json").expect("a scenario"));
    let mut seen = Seen::new(plan.clone());
    let report = ScenarioRunner::new(plan.clone(), plan.version).run(1, &mut seen);

    let finding = report.findings.first().expect("a finding");
    assert!(finding.why.ends_with("in a circle."), "{}", finding.why);
    assert_eq!(examine(&seen, finding), Ok(()));

    let mut miscounted = finding.clone();
    miscounted.why = finding.why.replace(" times", "0 times");
    assert!(examine(&seen, &miscounted).is_err());
}
