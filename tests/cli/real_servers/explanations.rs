//! The explanations of runs on real servers.

use rebound_batch::explain::{OutagePhaseCause, run_with_phases};
use rebound_batch::verify::RunSpec;
use rebound_host::ServerBinarySelection;
use rebound_sim::scenario::parse;

use super::{Workspace, server};
use crate::explanations::input;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn under_five_percent_of_generated_outages_are_unexplained() {
    let selection = ServerBinarySelection::new(server("9.1.0"));
    let behaviour = selection.behaviour().unwrap();
    let (mut total, mut unexplained) = (0, 0);
    for number in 0..40 {
        let scenario = rebound_generate::hosted(number).to_string();
        let case = RunSpec::new(parse(&scenario, "s.json").unwrap().into(), behaviour, 0);
        for outage in run_with_phases(&case).unwrap().1 {
            let lengths = outage.phases.iter().map(|phase| phase.length_ns);
            assert_eq!(lengths.sum::<u64>(), outage.length_ns(), "{number}");
            total += outage.length_ns();
            let unknown =
                (outage.phases.iter()).filter(|it| it.cause == OutagePhaseCause::Unexplained);
            unexplained += unknown.map(|phase| phase.length_ns).sum::<u64>();
        }
    }
    println!("{unexplained} of {total} ns are unexplained");
    assert!(unexplained * 20 < total);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_lost_write_claims_only_what_was_seen() {
    for (name, claim) in [
        ("deleted-with-slot", "had deleted it by"),
        ("source-dies-in-migration", "No primary returns it"),
    ] {
        let arguments = format!("run {}", input(name));
        let report = Workspace::new().json(&arguments, &server("7.0.15"));
        let findings = report["findings"].to_string();
        assert!(findings.contains(claim), "{findings}");
    }
}
