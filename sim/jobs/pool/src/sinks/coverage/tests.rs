//! A test that the coverage domain contains every point that runs reach.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_sim::scenario::parse;
use rebound_sim::world::ScenarioRunner;
use strum::VariantArray;

use super::point::{CoverageEventKind, CoveragePhase, InFlightMessageKind};
use super::*;

#[test]
#[ignore = "large: runs 300 random scenarios"]
fn runs_stay_within_the_domain() {
    let all = CoveragePhase::VARIANTS.iter().flat_map(|phase| {
        let in_flight = InFlightMessageKind::VARIANTS.iter();
        in_flight
            .flat_map(move |what| CoverageEventKind::all().map(move |seen| (seen, *phase, *what)))
    });
    let names: BTreeMap<CoveragePoint, _> = all
        .map(|(seen, phase, what)| (seen.point(phase, what), (seen, phase, what)))
        .collect();
    let mut strangers = BTreeSet::new();
    for seed in 0..300 {
        let text = rebound_generate::scenario(seed).to_string();
        let plan = Arc::new(parse(&text, "random.json").expect("a scenario"));
        let version = plan.version;
        let mut runner = ScenarioRunner::new(Arc::clone(&plan), version);
        let mut sink = CoverageSink::new(&plan);
        runner.run(seed, &mut sink);
        let visited = sink.run_coverage().points;
        let domain = CoverageReachabilityFacts::new(&plan, version);
        let points: BTreeSet<CoveragePoint> = domain.reachable_points().collect();
        let unknown = names
            .keys()
            .filter(|point| visited.contains(**point) && !points.contains(point));
        strangers.extend(unknown.map(|point| format!("{:?}, seed {seed}", names[point])));
    }
    assert!(strangers.is_empty(), "{strangers:#?}");
}
