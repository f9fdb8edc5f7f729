//! Stable names for random faults, by which files of recorded random choices refer to them. A name
//! consists of the action and its target, because an index would change whenever a fault is added.

use std::collections::BTreeMap;

use super::action::Action;
use super::plan::Plan;

/// Returns the names of a plan's faults in order, such as `crash/old` and `clog/old>new`. A
/// repeated name gets a number: `crash/old#2`.
pub fn fault_names(plan: &Plan) -> Vec<String> {
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    let names = plan.faults.specs.iter().map(|spec| {
        let name = action_name(plan, &spec.action);
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        match *count {
            1 => name,
            count => format!("{name}#{count}"),
        }
    });
    names.collect()
}

fn action_name(plan: &Plan, action: &Action) -> String {
    let kind = action.kind().name().replace('_', "-");
    match action.target().name(plan) {
        Some(target) => format!("{kind}/{target}"),
        None => kind,
    }
}
