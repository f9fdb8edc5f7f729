//! The phases of outages in generated scenarios.

use rebound_batch::explain::{OutagePhaseCause, WorstOutages, run_with_phases};
use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::parse;

use crate::sampling::one_in;

#[test]
fn phases_cover_each_outage_and_under_five_percent_are_unexplained() {
    let (mut total, mut unexplained, mut idle) = (0, 0, 0);
    for number in one_in(5, 0..150) {
        let plan = parse(&rebound_generate::scenario(number).to_string(), "s.json").unwrap();
        let version = plan.version;
        let case = RunSpec::new(plan.into(), version, number);
        let (report, outages) = run_with_phases(&case).unwrap();
        for outage in outages {
            let mut at = outage.since_ns;
            for phase in &outage.phases {
                assert_eq!(phase.since_ns, at, "{number}: {outage:?}");
                assert!(phase.length_ns > 0 && !phase.why.is_empty(), "{number}");
                for other in &outage.phases {
                    // Otherwise a report would repeat a row, or hide one.
                    let is_same = phase.obstacle == other.obstacle;
                    assert_eq!(is_same, phase.why == other.why, "{phase:?} {other:?}");
                }
                at += phase.length_ns;
                if phase.why.ends_with("had not sent its next command") {
                    idle += phase.length_ns;
                }
                let is_loop = phase.cause == OutagePhaseCause::RedirectLoop;
                assert!(!is_loop || report.hops.max_chain > 0, "{number}: {phase:?}");
                if phase.cause == OutagePhaseCause::Unexplained {
                    unexplained += phase.length_ns;
                }
            }
            assert_eq!(at, outage.until_ns, "{number}");
            let group = report.groups.iter().find(|it| it.group == outage.group);
            let group = group.unwrap();
            let measured = if outage.of_writes {
                group.writes
            } else {
                group.reads
            };
            assert!(outage.length_ns() >= measured.longest_outage_ns, "{number}");
            total += outage.length_ns();
        }
    }
    println!("{unexplained} of {total} ns are unexplained, and {idle} are idle");
    // Idle time that no failure accounts for explains nothing either.
    assert!((unexplained + idle) * 20 < total);
}

#[test]
fn outages_that_are_too_brief_to_show_need_no_second_run() {
    let text = r#"
name: reshard
version: "9.1"
cluster: {shards: 3, replicas: 1}
clients: [{name: app, count: 10, library: valkey-go-cluster, workload: {keys: 1000}}]
timeline: [{at: 1s, do: {reshard: {from: shard-0-0, to: shard-1-0, slots: ["0-499"]}}}]
"#;
    let plan = parse(text, "reshard.yaml").unwrap();
    let version = plan.version;
    let case = RunSpec::new(plan.into(), version, 1);
    let mut worst = WorstOutages::new(&case.plan, None);
    let report = case.run(&mut worst).unwrap();
    let longest_ns = report.harm.as_ref().unwrap().outage_ns;

    worst.ignore_if_brief(&report, longest_ns);
    assert!(worst.needs_second_run(&report));

    // The second run also finds the redirects behind errors.
    let mut with_errors = report.clone();
    with_errors.errors.insert("REDIRECT".to_owned(), 1);
    worst.ignore_if_brief(&with_errors, longest_ns + 1);
    assert!(worst.needs_second_run(&with_errors));

    worst.ignore_if_brief(&report, longest_ns + 1);
    assert!(!worst.needs_second_run(&report));
}
