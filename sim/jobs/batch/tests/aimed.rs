//! Aimed runs, on generated scenarios whose findings are rare.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_batch::aim::{self, AimOptions};
use rebound_batch::sample::AimedSample;
use rebound_batch::{Seeds, SweepOptions, sweep};
use rebound_engine::{ChoiceValue, ChosenValue, Duration, Probability, Time};
use rebound_sim::ScenarioRunner;
use rebound_sim::client::WorkloadPace;
use rebound_sim::results::{AimedTally, CheckId};
use rebound_sim::scenario::{Plan, fault_names, parse};
use rebound_sim::trace::NoTrace;

use crate::rare_scenarios::generate;
use crate::sampling::{few_or_all, few_or_more};

/// The first 15 scenarios have one of each kind.
fn numbers() -> std::ops::Range<u64> {
    0..few_or_all(15, 60)
}

fn options(plan: Plan, budget: u64) -> AimOptions {
    AimOptions {
        version: plan.version,
        plan: Arc::new(plan),
        budget,
        threads: 1,
    }
}

fn search(options: &AimOptions) -> AimedTally {
    let tally = aim::search(options, &mut |_| ControlFlow::Continue(()));
    tally.unwrap().unwrap()
}

fn has_check(tally: &AimedTally, check: CheckId) -> bool {
    tally.runs.findings.iter().any(|rare| rare.check == check)
}

/// Returns the budget of a default sweep in the gates, and otherwise a smaller one.
fn budget_of(plan: &Plan) -> u64 {
    let default = AimedSample::of_sweep(&Arc::new(plan.clone()), plan.version).aimed_budget;
    few_or_all(default.min(few_or_more(40, 60)), default)
}

#[test]
fn nine_in_ten_rare_findings_are_found_and_their_commands_repeat_them() {
    let mut missed = Vec::new();
    for scenario in numbers().map(generate) {
        let options = options(scenario.plan.clone(), budget_of(&scenario.plan));
        let findings = search(&options).runs.findings;
        let Some(rare) = findings.iter().find(|rare| rare.check == scenario.check) else {
            missed.push(scenario.plan.name);
            continue;
        };

        let case = aim::run_of(rare, &options.plan, options.version).unwrap();
        let report = case.run(&mut NoTrace).unwrap();
        assert!(report.found().any(|name| name == scenario.check.name()));
        assert!(!rare.coincidences.is_empty());
    }
    assert!(missed.len() * 10 <= numbers().count(), "{missed:?}");
}

/// Returns whether ordinary seeds have a finding of `check`, with 100 clients in the group `rare`.
fn is_shown_by_many_clients(plan: &Plan, check: CheckId) -> bool {
    let crowded = plan.with_overrides(&["rare:count=100".parse().unwrap()]);
    let mut runner = ScenarioRunner::new(Arc::new(crowded.unwrap()), plan.version);
    (0..2_000).any(|seed| {
        let report = runner.run(seed, &mut NoTrace);
        report.found().any(|name| name == check.name())
    })
}

#[test]
fn a_fixed_scenario_has_only_rare_findings_that_ordinary_seeds_show() {
    for scenario in numbers().map(generate) {
        let fixed = &scenario.fixed;
        let tally = search(&options(fixed.clone(), budget_of(fixed)));
        assert!(tally.runs.runs > 0, "{}", fixed.name);

        for rare in &tally.runs.findings {
            assert_ne!(rare.check, scenario.check, "{}", fixed.name);
            let is_shown = is_shown_by_many_clients(fixed, rare.check);
            assert!(is_shown, "{}: {rare:?}", fixed.name);
        }
    }
}

/// Returns whether an ordinary seed of `plan` can draw `chosen`. Only its cluster bus may have a
/// network profile of its own.
fn is_allowed(plan: &Plan, chosen: &ChosenValue) -> bool {
    let subject = chosen.name.subject.as_str();
    let group = (plan.groups.iter()).find(|it| subject.starts_with(&format!("{}/", it.name)));
    let fault = fault_names(plan).iter().position(|name| name == subject);
    let fault = fault.map(|index| &plan.faults.specs[index]);
    let profiles = &plan.network.profiles;
    let profile = if subject.contains("@bus") {
        profiles.last().unwrap()
    } else {
        &profiles[0]
    };

    match (chosen.name.what.as_str(), chosen.value) {
        (what @ ("think" | "gap"), ChoiceValue::Time(pause)) => {
            let (own, mean) = match group.unwrap().workload.pace {
                WorkloadPace::Closed { think, .. } => ("think", think),
                WorkloadPace::Open { every, .. } => ("gap", every),
            };
            // The exponential distribution is cut at ln(131,072) times its mean.
            what == own && pause.0 <= mean.0 * 11_784 / 1_000
        }
        ("arrival", ChoiceValue::Time(at)) => {
            let (earliest, latest) = group.unwrap().arrive;
            (earliest..=latest).contains(&(Time::ZERO + at))
        }
        ("kind", ChoiceValue::Number(kind)) => {
            let weights = group.unwrap().workload.mix.shares().map(|(_, it)| it);
            kind < weights.sum::<u32>().into()
        }
        ("key", ChoiceValue::Number(key)) => key < group.unwrap().workload.keys.into(),
        ("forward-delay" | "backward-delay", ChoiceValue::Time(delay)) => {
            (profile.latency.sample(0)..=profile.latency.longest()).contains(&delay)
        }
        ("forward-losses" | "backward-losses", ChoiceValue::Number(losses)) => {
            let chance = profile.loss.raw() as f64 / u64::MAX as f64;
            chance.powi(losses as i32) >= 0.99 / aim::MAX_ONE_IN as f64
        }
        ("happens", ChoiceValue::Number(1)) => fault.unwrap().odds > Probability::NEVER,
        ("begins", ChoiceValue::Time(at)) => {
            let (earliest, latest) = fault.unwrap().between;
            (earliest..=latest).contains(&(Time::ZERO + at))
        }
        ("lasts", ChoiceValue::Time(length)) => {
            let (shortest, longest) = fault.unwrap().lasts;
            (shortest..=longest).contains(&length)
        }
        ("cron", ChoiceValue::Time(phase)) => phase < Duration::secs(1),
        _ => false,
    }
}

#[test]
fn every_choice_of_an_aimed_run_lies_within_its_distribution() {
    let optional_faults = "
name: optional-faults
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, workload: {pace: {closed: {think: 50ms}}}}]
timeline: [{at: 200ms, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}]
faults:
  may:
    - {chance: 1%, between: [100ms, 900ms], lasts: [1ms, 90ms], do: {pause: {node: new}}}
    - {chance: 0%, between: [100ms, 900ms], do: {reset: {from: old, to: new}}}
phases: {load_until: 1500ms}
";
    let generated = numbers().map(|number| generate(number).plan);
    let mut topics = BTreeSet::new();
    for plan in generated.chain([parse(optional_faults, "faults.yaml").unwrap()]) {
        let options = options(plan, few_or_all(30, 200));
        let searched = aim::search(&options, &mut |run| {
            for chosen in run.chosen {
                let name = &options.plan.name;
                assert!(is_allowed(&options.plan, chosen), "{name}: {chosen}");
                topics.insert(chosen.name.what.to_string());
            }
            ControlFlow::Continue(())
        });
        searched.unwrap();
    }

    let expected = "arrival backward-delay backward-losses begins cron forward-delay \
                    forward-losses gap happens key kind lasts think";
    assert_eq!(Vec::from_iter(topics).join(" "), expected);
}

#[test]
fn a_request_is_aimed_at_a_random_fault_of_any_chance() {
    let reset = "do: {reset: {from: clients, to: old}}";
    let crash = "lasts: [10ms, 10ms], do: {crash: {node: old}}";
    for (chance, fault) in [
        ("1%", reset),
        ("20%", reset),
        ("100%", reset),
        ("100%", crash),
    ] {
        let scenario = format!(
            "
name: resent
nodes: [{{name: old}}]
config: {{persistence: everything}}
network: {{latency: 50us}}
clients: [{{name: app, library: ioredis, workload: {{mix: {{incr: 1}}, pace: {{closed: {{think: 2s}}}}}}}}]
faults: {{may: [{{chance: {chance}, between: [200ms, 900ms], {fault}}}]}}
phases: {{load_until: 2s}}
"
        );
        let tally = search(&options(parse(&scenario, "resent.yaml").unwrap(), 40));
        assert!(
            has_check(&tally, CheckId::DuplicateWrite),
            "{chance} {fault}"
        );
    }
}

#[test]
fn the_number_of_threads_changes_no_aimed_run() {
    let scenario = generate(9);
    let alone = options(scenario.plan, 40);
    let shared = AimOptions {
        threads: 3,
        ..alone.clone()
    };

    let tally = search(&alone);
    assert!(has_check(&tally, scenario.check));
    assert_eq!(search(&shared), tally);
}

#[test]
fn aimed_runs_change_no_figure_of_the_ordinary_seeds() {
    let plain = SweepOptions::new(Arc::new(generate(0).plan), Seeds(0..10));
    let aimed = SweepOptions {
        aimed_budget: 20,
        ..plain.clone()
    };
    let plain = sweep(&plain, &mut ()).unwrap().report;
    let mut aimed = sweep(&aimed, &mut ()).unwrap().report;
    assert!(aimed.is_flagged() && !plain.is_flagged());

    aimed.aimed = None;
    aimed.coverage.clone_from(&plain.coverage);
    assert_eq!(aimed, plain);
}
