//! The text that says whose fault findings and outages are.

use std::fmt::Display;

use itertools::Itertools;
use rebound_batch::explain::ExplainedOutage;
use rebound_sim::results::{CheckId, Finding, FindingsOfCause, Owner, RunReport, Verdict};

use super::paragraph;
use crate::render::text::format::short_span;

pub fn owner_names<'a>(owners: impl IntoIterator<Item = &'a Owner>) -> String {
    owners.into_iter().map(|owner| owner.name()).join(", ")
}

/// Returns whether a brief report only names a finding. Lost writes matter whoever caused them.
pub fn is_folded(check: &str, owner: Owner) -> bool {
    owner == Owner::Scenario && check != CheckId::LostWrite.name()
}

/// Returns the causes that a brief report explains, and the names of the others.
pub fn split_causes(report: &RunReport) -> (Vec<FindingsOfCause<'_>>, Vec<String>) {
    let (folded, shown): (Vec<_>, Vec<_>) = report.by_cause().into_iter().partition(|group| {
        group
            .findings
            .iter()
            .all(|finding| is_folded(finding.check.name(), finding.owner()))
    });
    let examples = || folded.iter().map(|group| group.findings[0]);
    let names = examples().map(|finding| {
        let alike = examples().filter(|other| other.check == finding.check);
        format!(
            "{} ({})",
            finding.check.name(),
            alike.map(|other| &other.cause).join(", ")
        )
    });
    (shown, names.collect())
}

/// Returns the sentence that names the folded findings, if there are any.
pub fn folded_sentence(names: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let names = names
        .into_iter()
        .map(|name| name.to_string())
        .unique()
        .join(", ");
    (!names.is_empty()).then(|| format!("Caused by the scenario: {names}."))
}

/// Returns the [`folded_sentence`] after a blank line.
pub fn folded_text(names: impl IntoIterator<Item = impl Display>) -> String {
    folded_sentence(names).map_or(String::new(), |sentence| {
        format!("\n{}", paragraph(&sentence, ""))
    })
}

/// Returns the words that follow a `verdict` which `--fail-on` has changed to `deciding`.
pub fn excuse(fail_on: Option<&[Owner]>, verdict: Verdict, deciding: Verdict) -> String {
    match fail_on {
        Some(owners) if deciding != verdict => format!(
            ", but {} for --fail-on {}",
            deciding.name(),
            owner_names(owners)
        ),
        _ => String::new(),
    }
}

/// Returns the part of an outage in which a correct client would have been served, if it is known
/// and lasts at least `min_ns`.
pub fn client_part(outage: &ExplainedOutage, min_ns: u64) -> Option<String> {
    outage.phases.first()?.owner?;
    Some(
        match (
            outage.owned_ns(Owner::Client),
            outage.owned_ns(Owner::Unknown),
        ) {
            (certain, unknown) if certain + unknown < min_ns => return None,
            (certain, 0) => short_span(certain),
            (certain, unknown) => format!("up to {}", short_span(certain + unknown)),
        },
    )
}

/// Explains why the servers own a finding, if the scenario owns the outage in which it occurred.
pub fn contrast(finding: &Finding, outage: &ExplainedOutage) -> Option<String> {
    let imposed = outage
        .owned_ns(Owner::Scenario)
        .saturating_sub(outage.idle_ns());
    let began = finding.chain.first().map_or(finding.at_ns, |hop| hop.at_ns);
    let differ = finding.owner() == Owner::Servers
        && (outage.since_ns..=outage.until_ns).contains(&began)
        && imposed > outage.length_ns() / 2;
    differ.then(|| {
        format!(
            "The scenario owns most of the longest outage, because its steps left no usable node. \
             The servers own the {} finding: correct servers would avoid it.",
            finding.check.name()
        )
    })
}
