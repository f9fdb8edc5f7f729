//! Applies the fix that `run` prints for generated scenarios, and tests it on other seeds.

use std::collections::BTreeMap;

use serde_json::Value;

use super::bouncing;
use crate::support::program::Lab;

/// No search runs these seeds.
const FRESH_SEEDS: &str = "1000..1020";

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Holdout {
    /// No fresh seed bounces with the fix.
    Ends,
    /// The report called the gain partial, and the fresh seeds have fewer redirects.
    Reduces,
    /// The report promised more than the fresh seeds show.
    Fails,
    NoFix,
    /// No fresh seed bounces even without the fix.
    Untested,
}

/// Returns a scenario with the edits of a change, made as the report words them.
pub fn edited(scenario: &Value, change: &Value) -> Value {
    let mut scenario = scenario.clone();
    for edit in change["timeline"].as_array().unwrap().iter().rev() {
        let index = edit["index"].as_u64().unwrap() as usize;
        let steps = edit["steps"].as_array().unwrap().clone();
        let timeline = scenario["timeline"].as_array_mut().unwrap();
        timeline.splice(index..=index, steps);
    }
    for edit in change["nodes"].as_array().into_iter().flatten() {
        let node = &mut scenario["nodes"][edit["node"].as_u64().unwrap() as usize];
        node[edit["field"].as_str().unwrap()] = edit["value"].clone();
    }
    scenario
}

fn sweep(lab: &Lab, scenario: &Value, change: &Value) -> Value {
    lab.write("swept.json", &scenario.to_string());
    let mut arguments = vec!["sweep", "swept.json", "--no-advice", "--seeds", FRESH_SEEDS];
    for setting in change["overrides"].as_array().into_iter().flatten() {
        arguments.extend(["--set", setting.as_str().unwrap()]);
    }
    if let Some(release) = change["behaviour"].as_str() {
        arguments.extend(["--version", release]);
    }
    lab.json(&arguments).1
}

fn test_fix(lab: &Lab, scenario: &Value, fix: &Value) -> Holdout {
    let change = &fix["change"];
    if change.is_null() {
        return Holdout::NoFix;
    }
    let before = sweep(lab, scenario, &Value::Null);
    let after = sweep(lab, &edited(scenario, change), change);
    let count =
        |report: &Value, pointer| report.pointer(pointer).and_then(Value::as_u64).unwrap_or(0);
    let both = |pointer| (count(&before, pointer), count(&after, pointer));

    // A change that stops the failover or the traffic has no bounces either.
    let failed_steps = |report: &Value| {
        let steps = report["steps"].as_array().into_iter().flatten();
        steps.map(|step| count(step, "/failed")).sum::<u64>()
    };
    let (served_before, served_after) = both("/commands/served");
    if failed_steps(&after) > failed_steps(&before) || served_after < served_before / 2 {
        return Holdout::Fails;
    }

    let (lost_before, lost_after) = both("/writes/lost");
    let (hops_before, hops_after) = both("/hops/total");
    let is_called_partial = count(fix, "/reruns/flagged_after") > 0;
    match both("/finding_seeds/bounce") {
        _ if lost_after > lost_before + lost_before / 2 + 1 => Holdout::Fails,
        (0, 0) => Holdout::Untested,
        (_, 0) => Holdout::Ends,
        _ if is_called_partial && hops_after < hops_before => Holdout::Reduces,
        _ => Holdout::Fails,
    }
}

/// The results for some scenarios whose main finding is a bounce.
#[derive(Default)]
struct Tally {
    results: BTreeMap<Holdout, usize>,
}

impl Tally {
    fn take(wanted: usize) -> Tally {
        let lab = Lab::empty();
        let mut tally = Tally::default();

        for seed in 0.. {
            if tally.results.values().sum::<usize>() == wanted {
                break;
            }
            let scenario = bouncing::scenario(seed);
            lab.write("s.json", &scenario.to_string());
            let (_, plain) = lab.json(&["run", "s.json", "--no-advice"]);
            if plain["findings"][0]["check"] != "bounce" {
                continue;
            }

            let fix = lab.json(&["run", "s.json"]).1["fix"].take();
            if fix["check"] != "bounce" {
                continue;
            }
            let result = test_fix(&lab, &scenario, &fix);
            let description = &fix["change"]["description"];
            println!(
                "{seed} {result:?} {} {} {description} {}",
                fix["cause"], fix["status"], fix["outcome"]
            );
            if result != Holdout::Untested {
                *tally.results.entry(result).or_default() += 1;
            }
        }

        println!("{:?}", tally.results);
        tally
    }

    fn count(&self, result: Holdout) -> usize {
        self.results.get(&result).copied().unwrap_or(0)
    }
}

#[test]
#[ignore = "large: searches for the fixes of 12 scenarios, and tests each on 20 seeds"]
fn the_fixes_of_a_few_generated_bounces_hold_on_other_seeds() {
    let tally = Tally::take(12);
    assert_eq!(tally.count(Holdout::Fails), 0, "{:?}", tally.results);
    // No change need help, but the test must have judged some.
    assert!(tally.count(Holdout::Ends) > 0, "{:?}", tally.results);
}
