//! The DNS domain of a Kubernetes cluster, as the names of its pods show it.

use rebound_sim::scenario::shell_word;

use crate::network::{cluster_domain, is_host_name};
use crate::notes::ImportNotes;
use crate::process::ContainerFacts;

/// The domain of a cluster whose operator has chosen no other.
pub(crate) const DEFAULT_DOMAIN: &str = "cluster.local";

/// Notes the cluster domain in `host`, if that is a name of `pod`.
///
/// No manifest shows the kubelet's `clusterDomain`, so a custom domain is an assumption. It is an
/// unknown only if there is evidence of a mistake: it looks like a typo, or another name disagrees.
pub(crate) fn check_cluster_domain(pod: &ContainerFacts, host: &str, notes: &mut ImportNotes) {
    if !pod.is_pod || !is_host_name(host) {
        return;
    }
    let Some(domain) = cluster_domain(pod, host) else {
        return;
    };
    if domain.is_empty() || notes.is_ignored(&domain) {
        return;
    }

    let expected = if is_misspelt_default(&domain) {
        DEFAULT_DOMAIN
    } else {
        notes.cluster_domain.get_or_insert_with(|| domain.clone())
    };

    if domain != expected {
        let text = format!(
            "{host} resolves only if the cluster's domain is {domain}, not {expected}. Correct \
             the name that is wrong, or pass --ignore {}.",
            shell_word(&domain)
        );
        notes.unknown(text);
    } else if domain != DEFAULT_DOMAIN {
        notes.assume(format!("The Kubernetes cluster's domain is {domain}."));
    }
}

/// Returns whether `domain` is the default with one typo. An edit distance would also match
/// deliberate names, such as `cluster2.local`.
fn is_misspelt_default(domain: &str) -> bool {
    let pairs = domain.bytes().zip(DEFAULT_DOMAIN.bytes());
    let common = pairs.take_while(|(typed, meant)| typed == meant).count();
    let (start, typed) = domain.as_bytes().split_at(common);
    let meant = &DEFAULT_DOMAIN.as_bytes()[common..];

    let Some((wrong, rest)) = typed.split_first() else {
        // The domain is the default, or is cut short.
        return !meant.is_empty();
    };

    let is_dropped = meant.get(1..) == Some(typed);
    let is_replaced = meant.get(1..) == Some(rest);
    let is_doubled = start.last() == Some(wrong) && rest == meant;
    let is_swapped = match meant {
        [first, second, end @ ..] => wrong == second && rest.split_first() == Some((first, end)),
        _ => false,
    };
    is_dropped || is_replaced || is_doubled || is_swapped
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks one name of a pod in each of `domains`.
    fn check(domains: &[&str], ignored: Option<&str>) -> ImportNotes {
        let pod = ContainerFacts {
            host: "db-0".to_owned(),
            subdomain: Some("db".to_owned()),
            is_pod: true,
            ..ContainerFacts::default()
        };

        let mut notes = ImportNotes::ignoring(ignored.into_iter().map(str::to_owned).collect());
        for domain in domains {
            check_cluster_domain(&pod, &format!("db-0.db.shop.svc.{domain}"), &mut notes);
        }
        notes
    }

    #[test]
    fn a_custom_domain_is_an_assumption() {
        for domain in ["k8s.corp.example", "cluster2.local", "cluster.lan", "local"] {
            let notes = check(&[domain, domain], None);
            assert!(notes.unknowns.is_empty(), "{domain}");
            assert!(notes.assumptions[0].text.contains(domain), "{domain}");
        }

        let notes = check(&["cluster.local"], None);
        assert!(notes.unknowns.is_empty() && notes.assumptions.is_empty());
    }

    #[test]
    fn a_typo_or_a_second_domain_is_an_unknown_unless_it_is_ignored() {
        for domains in [
            &["cluster"][..],
            &["cluster.locl"],
            &["cluster.lokal"],
            &["cluster.locall"],
            &["clsuter.local"],
            &["cluster.local", "corp.example"],
            &["corp.example", "cluster.local"],
        ] {
            assert_eq!(check(domains, None).unknowns.len(), 1, "{domains:?}");

            let notes = check(domains, domains.last().copied());
            assert!(notes.unknowns.is_empty(), "{domains:?}");
        }
    }
}
