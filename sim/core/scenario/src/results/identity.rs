//! The one test of whether two runs show the same finding.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Finding, FindingDetail, FindingSignature, Harm, Owner, RunReport};

/// The stored name of a crash whose report names neither an assertion nor a function.
const UNKNOWN_SITE: &str = "unknown";

/// A finding apart from its time, its nodes and its clients: its check, its cause, its owner and
/// the harm behind it.
///
/// A stored result may lack some of these parts. A missing part tells no two findings apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct FindingIdentity {
    /// The check, the cause and the pattern of redirects.
    #[serde(flatten)]
    pub signature: FindingSignature,
    /// The assertion or the function at which a server crashed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    site: Option<String>,
    /// The party that is responsible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The worst harm of its run that the finding is behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<Harm>,
}

impl FindingIdentity {
    /// Returns the identity of a finding. One that was read from a file has no site and no harm.
    pub fn of(finding: &Finding) -> FindingIdentity {
        FindingIdentity {
            owner: finding.owner,
            harm: finding.data.as_ref().and_then(|data| data.harm),
            ..FindingIdentity::of_mechanism(finding)
        }
    }

    /// Returns the identity without the owner and the harm. A claim that a finding disappears needs
    /// this, since one that has only become more harmful is not gone. So does a search that adds
    /// faults, which change both without reaching another defect.
    pub fn of_mechanism(finding: &Finding) -> FindingIdentity {
        let mut details = finding.data.iter().flat_map(|data| &data.details);
        let site = details.find_map(|detail| {
            let FindingDetail::Site(site) = detail else {
                return None;
            };
            Some(site.clone())
        });
        FindingIdentity {
            site,
            ..FindingSignature::of(finding).into()
        }
    }

    /// Returns the identity of a crash at one of [`crash_sites`](Self::crash_sites).
    pub fn of_crash(site: &str) -> FindingIdentity {
        let cause = super::Cause::ServerCrashed;
        let signature = FindingSignature {
            check: cause.check(),
            cause: cause.name().to_owned(),
            hops: None,
        };
        FindingIdentity {
            site: (site != UNKNOWN_SITE).then(|| site.to_owned()),
            ..signature.into()
        }
    }

    /// Returns the sites at which servers crashed, as files store them.
    pub fn crash_sites(findings: &[Finding]) -> BTreeSet<String> {
        let crashes = findings
            .iter()
            .filter(|finding| finding.check == CheckId::ServerCrash);
        crashes
            .map(|crash| Self::of(crash).site.unwrap_or(UNKNOWN_SITE.to_owned()))
            .collect()
    }

    /// Returns whether nothing that is known of both findings tells them apart.
    pub fn matches(&self, other: &FindingIdentity) -> bool {
        self.signature == other.signature
            && agree(&self.site, &other.site)
            && agree(&self.owner, &other.owner)
            && agree(&self.harm, &other.harm)
    }

    /// Returns the first finding in `report` that matches.
    pub fn find<'r>(&self, report: &'r RunReport) -> Option<&'r Finding> {
        report
            .findings
            .iter()
            .find(|finding| self.matches(&Self::of(finding)))
    }

    /// Returns whether the main finding of `report` matches.
    pub fn is_main_finding_of(&self, report: &RunReport) -> bool {
        let main = report.main_finding();
        main.is_some_and(|finding| self.matches(&Self::of(finding)))
    }
}

/// Returns whether two parts are equal, or one of them is unknown.
fn agree<T: PartialEq>(one: &Option<T>, other: &Option<T>) -> bool {
    one.is_none() || other.is_none() || one == other
}

impl From<FindingSignature> for FindingIdentity {
    fn from(signature: FindingSignature) -> FindingIdentity {
        FindingIdentity {
            signature,
            site: None,
            owner: None,
            harm: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn readonly_error(owner: Option<Owner>, harm: Option<Harm>) -> FindingIdentity {
        let signature = FindingSignature {
            check: CheckId::ErrorSurfaced,
            cause: "READONLY".to_owned(),
            hops: None,
        };
        FindingIdentity {
            owner,
            harm,
            ..signature.into()
        }
    }

    #[test]
    fn another_owner_or_harm_is_another_finding_unless_it_is_unknown() {
        let stuck = readonly_error(Some(Owner::Client), Some(Harm::NoRecovery));

        assert!(!stuck.matches(&readonly_error(Some(Owner::Scenario), stuck.harm)));
        assert!(!stuck.matches(&readonly_error(stuck.owner, Some(Harm::FailedCommands))));
        assert!(stuck.matches(&readonly_error(stuck.owner, None)));
        assert!(stuck.matches(&readonly_error(None, None)));
    }

    #[test]
    fn an_identity_is_stored_whole() {
        for identity in [
            readonly_error(Some(Owner::Client), Some(Harm::NoRecovery)),
            FindingIdentity::of_crash("clusterCron"),
        ] {
            let text = serde_json::to_string(&identity).unwrap();
            let read: FindingIdentity = serde_json::from_str(&text).unwrap();
            assert_eq!(read, identity);
        }
    }
}
