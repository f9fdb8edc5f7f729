//! The test of whether two runs have the same finding.

use std::collections::BTreeSet;

use super::{CheckId, Finding, FindingDetail, FindingSignature, RunReport};

/// The stored name of a crash whose report names neither an assertion nor a function.
const UNKNOWN_SITE: &str = "unknown";

/// A finding apart from its time, its nodes and its clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FindingIdentity {
    /// The check, the cause and the pattern of redirects.
    pub signature: FindingSignature,
    /// See [`FindingDetail::Site`].
    site: Option<String>,
}

impl FindingIdentity {
    /// Returns the identity of a finding. One that was read from a file has no site.
    pub fn of(finding: &Finding) -> FindingIdentity {
        let mut details = finding.data.iter().flat_map(|data| &data.details);
        let site = details.find_map(|detail| {
            let FindingDetail::Site(site) = detail else {
                return None;
            };
            Some(site.clone())
        });
        FindingIdentity {
            signature: FindingSignature::of(finding),
            site,
        }
    }

    /// Returns the identity of a crash at one of [`crash_sites`](Self::crash_sites).
    pub fn of_crash(site: &str) -> FindingIdentity {
        let cause = super::Cause::ServerCrashed;
        FindingIdentity {
            signature: FindingSignature {
                check: cause.check(),
                cause: cause.name().to_owned(),
                hops: None,
            },
            site: (site != UNKNOWN_SITE).then(|| site.to_owned()),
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
        let sites = self.site.as_ref().zip(other.site.as_ref());
        self.signature == other.signature && sites.is_none_or(|(own, other)| own == other)
    }

    /// Returns the first finding in `report` that matches.
    pub fn find<'r>(&self, report: &'r RunReport) -> Option<&'r Finding> {
        report
            .findings
            .iter()
            .find(|finding| self.matches(&Self::of(finding)))
    }
}

impl From<FindingSignature> for FindingIdentity {
    fn from(signature: FindingSignature) -> FindingIdentity {
        FindingIdentity {
            signature,
            site: None,
        }
    }
}
