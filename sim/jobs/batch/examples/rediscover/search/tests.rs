//! Tests of the criteria for a found target, and that guidance beats uniform search.

use rebound_sim::scenario::parse;
use rebound_sim::valkey::InjectedDefect;

use super::*;

const UNIFORM: UnguidedTiming = Some(FaultTimingStrategy::Anywhere);

const SCENARIO: &str = r#"{
    "name": "small",
    "version": "8.0.0-rc1",
    "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
    "clients": [{"name": "app", "count": 2, "library": "warm",
        "workload": {"pace": {"closed": {"workers": 1, "think": "100ms"}}}}],
    "timeline": [{"at": "300ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
    "phases": {"faults_until": "3s", "load_until": "4s", "settle_within": "2s"},
    "budget": {"max_events": 3000}
}"#;

fn benchmark(
    known: impl Fn(&'static Behaviour) -> BenchmarkTargetBug,
    most: u64,
) -> FaultSearchBenchmark {
    let version = Behaviour::named("8.0.1").expect("a version");
    FaultSearchBenchmark {
        plan: Arc::new(parse(SCENARIO, "small.json").expect("a scenario")),
        version,
        known: vec![known(version)],
        most,
    }
}

/// The median of three starts.
fn seeds(benchmark: &FaultSearchBenchmark, guide: UnguidedTiming) -> Option<u64> {
    let found = rediscover(&[(benchmark, guide)], 3, 1).expect("searches");
    median(&found[0][0], 3)
}

fn two_primaries(by: &'static str) -> FaultSearchBenchmark {
    let hazard = KnownFailureSignature {
        check: "two-primaries".to_owned(),
        cause: "none-written".to_owned(),
        by: [by].into(),
    };
    benchmark(|_| BenchmarkTargetBug::Hazard(hazard.clone()), 150)
}

#[test]
#[ignore = "large: an unguided search must exhaust its seeds"]
fn only_guided_search_finds_a_lost_reply() {
    let by_reset = two_primaries("reset");
    assert!(seeds(&by_reset, None).is_some());
    assert_eq!(seeds(&by_reset, UNIFORM), None);
    // The same runs have the finding, but by other means.
    assert!(seeds(&two_primaries("REPLICAOF"), UNIFORM).is_some());
}

#[test]
fn a_defect_counts_if_it_changes_findings_and_not_only_luck() {
    let with = |defect| {
        let broken = |sound: &'static Behaviour| sound.broken_by(defect).expect("a defect");
        let benchmark = benchmark(|sound| BenchmarkTargetBug::Broken(broken(sound)), 60);
        seeds(&benchmark, None)
    };
    assert!(with(InjectedDefect::DemotedForGood).is_some());
    // It changes every trace from the first handshake on, and does no harm.
    assert_eq!(with(InjectedDefect::VersionUnsaid), None);
}

#[test]
fn a_median_needs_more_than_half_of_the_starts() {
    assert_eq!(median(&[9, 0, 2, 5], 4), Some(9));
    assert_eq!(median(&[9, 0, 2, 0], 4), None);
}
