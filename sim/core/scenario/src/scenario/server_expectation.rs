//! Expectations that apply to certain releases of real servers instead of the model.

use rebound_server::valkey::{Behaviour, CommandKind, ServerBuild};

use super::{ExpectedVerdict, Plan};

/// The real servers to which an entry of [`Plan::expect`] applies. Such an
/// entry has no versions.
#[derive(Clone, Debug)]
pub struct ServerExpectation {
    /// The index of the entry.
    pub index: usize,
    /// Why these servers have an entry of their own.
    pub reason: String,
    /// Whether the scenario is left out on these servers.
    pub skip: bool,
    pub(crate) releases: Vec<ReleaseRange>,
}

impl ServerExpectation {
    /// Returns whether the entry names the product and version of `build`.
    pub fn applies_to(&self, build: &ServerBuild) -> bool {
        let contains = |range: &ReleaseRange| range.contains(&build.product, &build.version);
        self.releases.iter().any(contains)
    }
}

impl Plan {
    /// Explains why a run of the model without a finding proves nothing, if the real servers that
    /// `version` stands for are known to have one.
    pub fn describe_missing_defect(&self, version: &Behaviour) -> Option<String> {
        let model_has_defect = self.expect.iter().any(|entry| {
            entry.verdict != ExpectedVerdict::Clean && entry.versions.contains(&version)
        });
        if version.binaries().is_some() || model_has_defect {
            return None;
        }

        let name = version.plain_release().name;
        let expected = self.real.expectations.iter().find(|entry| {
            self.expect[entry.index].verdict == ExpectedVerdict::Flagged
                && entry.releases.iter().any(|range| range.overlaps(name))
        });
        let reason = match expected {
            Some(entry) => &entry.reason,
            None if self.crashes_by_setslot(version) => {
                "They crash on CLUSTER SETSLOT in a transaction."
            }
            None => return None,
        };
        Some(format!(
            "The model of {name} lacks the defect that this scenario shows on real servers. {reason} \
             Run the scenario with {}.",
            self.server_options()
        ))
    }

    /// Returns whether a step has `CLUSTER SETSLOT` in a transaction, under a version that then fails
    /// an assertion (`execCommand`, 9.1.2, multi.c).
    fn crashes_by_setslot(&self, version: &Behaviour) -> bool {
        version.release.has_defect("cluster-setslot-in-transaction")
            && self.actions().any(|action| {
                let kinds = action.commands().iter().map(|command| command.kind());
                kinds
                    .skip_while(|kind| *kind != CommandKind::Multi)
                    .take_while(|kind| *kind != CommandKind::Exec)
                    .any(|kind| kind == CommandKind::ClusterSetSlot)
            })
    }
}

/// An inclusive range of one product's releases. A bound with fewer than three numbers stands for
/// all releases that begin with them.
#[derive(Clone, Debug)]
pub(crate) struct ReleaseRange {
    product: String,
    first: Vec<u32>,
    last: Vec<u32>,
}

impl ReleaseRange {
    /// Parses `valkey`, `valkey-9.1` or `valkey-9.0 to 9.1.2`. Returns `None` for an empty range.
    pub(crate) fn parse(text: &str) -> Option<ReleaseRange> {
        let (product, first, last) = match text.split_once('-') {
            None => (text, Vec::new(), Vec::new()),
            Some((product, versions)) => {
                let (first, last) = versions.split_once(" to ").unwrap_or((versions, versions));
                (product, version_numbers(first)?, version_numbers(last)?)
            }
        };
        let is_valid = matches!(product, "valkey" | "redis") && is_up_to(&first, &last);
        is_valid.then(|| ReleaseRange {
            product: product.to_owned(),
            first,
            last,
        })
    }

    /// Returns whether the range has a release of the modelled version `name`, such as `9.1`.
    fn overlaps(&self, name: &str) -> bool {
        let (product, number) = match name.strip_prefix("redis-") {
            Some(number) => ("redis", number),
            None => ("valkey", name),
        };
        let Some(series) = number.split('-').next().and_then(version_numbers) else {
            return false;
        };

        // Valkey forked from Redis 7.2, so the models up to that version stand for both.
        let is_of_product = product == self.product || is_up_to(&series, &[7, 2]);
        is_of_product && is_up_to(&self.first, &series) && is_up_to(&series, &self.last)
    }

    fn contains(&self, product: &str, version: &str) -> bool {
        // A release candidate counts as its release.
        let version = version.split(['-', '+']).next().and_then(version_numbers);
        product == self.product
            && version
                .is_some_and(|version| self.first <= version && is_up_to(&version, &self.last))
    }
}

fn version_numbers(version: &str) -> Option<Vec<u32>> {
    let numbers: Option<Vec<u32>> = version.split('.').map(|part| part.parse().ok()).collect();
    numbers.filter(|numbers| numbers.len() <= 3)
}

fn is_up_to(version: &[u32], last: &[u32]) -> bool {
    version.iter().take(last.len()).le(last)
}

#[cfg(test)]
mod tests {
    use super::ReleaseRange;

    #[test]
    fn a_range_has_both_of_its_bounds_and_one_product() {
        for (range, inside, outside) in [
            ("valkey-9.1", "9.1.0 9.1.12 9.1.0-rc1", "9.0.9 9.10.0"),
            ("valkey-9.1.0", "9.1.0", "9.1.1"),
            ("valkey-8.1.2 to 9.0", "8.1.2 8.10.0 9.0.7", "8.1.1 9.1.0"),
            ("valkey-9 to 9.1.2", "9.0.0 9.1.2", "9.1.3 255.255.255"),
            ("valkey", "7.2.7 255.255.255", "unknown"),
        ] {
            let parsed = ReleaseRange::parse(range).expect(range);
            for version in inside.split(' ') {
                assert!(parsed.contains("valkey", version), "{range}: {version}");
                assert!(!parsed.contains("redis", version), "{range}: {version}");
            }
            for version in outside.split(' ') {
                assert!(!parsed.contains("valkey", version), "{range}: {version}");
            }
        }
    }

    #[test]
    fn a_modelled_version_overlaps_a_range_with_any_of_its_releases() {
        for (range, inside, outside) in [
            ("valkey-9.1.1 to 9.1.2", "9.1", "9.0 9.2"),
            ("valkey-8.0 to 9.0", "8.0.0-rc1 8.1 9.0", "9.1 redis-8.6"),
            ("valkey-8.0.1", "8.0.1", "8.0.9"),
            ("redis-7.0.15 to 7.4", "7.0 7.2.7 redis-7.4", "6.2 8.0.1"),
        ] {
            let parsed = ReleaseRange::parse(range).expect(range);
            for name in inside.split(' ') {
                assert!(parsed.overlaps(name), "{range}: {name}");
            }
            for name in outside.split(' ') {
                assert!(!parsed.overlaps(name), "{range}: {name}");
            }
        }
    }

    #[test]
    fn malformed_and_empty_ranges_are_rejected() {
        for text in [
            "",
            "9.1",
            "keydb-6",
            "redis-",
            "redis-7.x",
            "redis-7.0.1.2",
            "redis-7 to 6",
        ] {
            assert!(ReleaseRange::parse(text).is_none(), "{text}");
        }
    }
}
