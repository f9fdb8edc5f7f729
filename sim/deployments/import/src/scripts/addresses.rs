//! Replaces the fixed IP addresses of containers with those that the simulation assigns.

use std::collections::BTreeMap;

use rebound_sim::real::simulated_ip;
use rebound_sim::valkey::AddressBook;
use regex_lite::{Captures, Regex};

use crate::drill::ImportedDrill;

/// Rewrites `texts`. Every process of `drill` must have a container.
pub(super) fn translate<'t>(drill: &ImportedDrill, texts: impl Iterator<Item = &'t mut String>) {
    let plan = &drill.plan;
    let nodes = plan
        .addresses
        .nodes()
        .map(|(node, _)| AddressBook::of(node));
    let addresses = nodes.chain(
        plan.sentinels()
            .map(|sentinel| plan.sentinel_address(sentinel)),
    );
    let mut assigned = BTreeMap::new();
    for ((_, facts), address) in drill.containers.iter().zip(addresses) {
        assigned.extend(
            facts
                .aliases
                .iter()
                .map(|alias| (alias.as_str(), simulated_ip(address))),
        );
    }
    let pattern = Regex::new(r"\d+(\.\d+){3}").expect("the pattern is valid");
    let replace = |found: &Captures<'_>| {
        assigned
            .get(&found[0])
            .map_or(found[0].to_owned(), ToString::to_string)
    };
    for text in texts {
        *text = pattern.replace_all(text, replace).into_owned();
    }
}
