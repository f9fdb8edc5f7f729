//! Translates between the IP addresses of containers and those that the simulation assigns.

use std::collections::BTreeMap;

use rebound_sim::real::simulated_ip;
use rebound_sim::valkey::AddressBook;
use regex_lite::{Captures, Regex};

use crate::drill::ImportedDrill;
use crate::process::ContainerFacts;
use crate::template::address_of;

/// Returns each container of `drill` with its address in a run. Every process must have a container.
fn simulated(drill: &ImportedDrill) -> impl Iterator<Item = (&ContainerFacts, String)> {
    let plan = &drill.plan;
    let nodes = plan
        .addresses
        .nodes()
        .map(|(node, _)| AddressBook::of(node));
    let sentinels = plan
        .sentinels()
        .map(|sentinel| plan.sentinel_address(sentinel));

    let addresses = nodes
        .chain(sentinels)
        .map(|address| simulated_ip(address).to_string());
    drill
        .containers
        .iter()
        .map(|(_, facts)| facts)
        .zip(addresses)
}

/// Puts the simulation's addresses into `texts`.
pub(super) fn translate<'t>(drill: &ImportedDrill, texts: impl Iterator<Item = &'t mut String>) {
    let mut assigned = BTreeMap::new();
    for (facts, address) in simulated(drill) {
        assigned.extend(
            facts
                .aliases
                .iter()
                .map(|alias| (alias.clone(), address.clone())),
        );
    }
    replace(&assigned, texts);
}

/// Replaces the simulation's addresses in `texts` with the placeholders for their containers' own.
pub(super) fn translate_back<'t>(
    drill: &ImportedDrill,
    texts: impl Iterator<Item = &'t mut String>,
) {
    let owners = simulated(drill).map(|(facts, address)| (address, address_of(&facts.host)));
    replace(&owners.collect(), texts);
}

fn replace<'t>(
    replacements: &BTreeMap<String, String>,
    texts: impl Iterator<Item = &'t mut String>,
) {
    let pattern = Regex::new(r"\d+(\.\d+){3}").expect("the pattern is valid");
    let replace = |found: &Captures<'_>| {
        let replacement = replacements.get(&found[0]);
        replacement.cloned().unwrap_or(found[0].to_owned())
    };
    for text in texts {
        *text = pattern.replace_all(text, replace).into_owned();
    }
}
