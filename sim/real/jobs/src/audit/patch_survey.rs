//! Measures which changed lines an ordinary run of each kind of deployment reaches. This precedes the
//! seeds, because no seed may depend on another.

use std::collections::BTreeSet;

use rebound_generate::setup::{self, BuildInputs, DEPLOYMENT_KINDS, ValkeyRelease};
use rebound_pool::Error;

use super::AuditOptions;
use super::evidence::execute;
use super::setups::load;

/// The changed lines that a plain failover reaches.
#[derive(Default)]
pub(super) struct PatchSurvey {
    /// The IDs of all changed lines.
    changed: BTreeSet<u32>,
    /// Those that a failover reaches in some kind of deployment.
    usual: BTreeSet<u32>,
    /// The kinds of deployment that reach a changed line which another kind misses.
    pub(super) preferred_kinds: Vec<&'static str>,
}

/// The extent to which a run has reached a patch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum PatchReach {
    Missed,
    /// It has reached only lines that a plain failover reaches too, or there is no patch.
    Usual,
    Rare,
}

impl PatchSurvey {
    /// Runs one failover of each kind of deployment, if the audit has a patch and generates setups.
    ///
    /// # Errors
    /// If Rebound panics.
    pub(super) fn run(
        options: &AuditOptions,
        release: ValkeyRelease,
    ) -> Result<PatchSurvey, Error> {
        let changed_files = options.watched.iter().filter(|file| file.changed);
        let changed: BTreeSet<u32> = changed_files.flat_map(|file| file.ids()).collect();

        let mut reached = Vec::new();
        if !changed.is_empty() && options.scenarios.is_empty() {
            for number in 0..DEPLOYMENT_KINDS.len() as u64 {
                let scenario = setup::generate(number, release, &BuildInputs::default()).scenario;
                let run = execute(&load(&scenario, "survey.json")?, options.server, 0)?;
                reached.push(&run.history.reached_lines & &changed);
            }
        }
        Ok(PatchSurvey::new(changed, &reached))
    }

    /// `reached` has the changed lines of each of the [`DEPLOYMENT_KINDS`].
    fn new(changed: BTreeSet<u32>, reached: &[BTreeSet<u32>]) -> PatchSurvey {
        let is_shared = |line: &u32| reached.iter().all(|lines| lines.contains(line));
        let kinds = DEPLOYMENT_KINDS.into_iter().zip(reached);
        let mut preferred_kinds: Vec<_> = kinds
            .filter(|(_, lines)| !lines.iter().all(is_shared))
            .map(|(kind, _)| kind)
            .collect();
        if preferred_kinds.len() == DEPLOYMENT_KINDS.len() {
            preferred_kinds.clear();
        }

        PatchSurvey {
            changed,
            usual: reached.iter().flatten().copied().collect(),
            preferred_kinds,
        }
    }

    pub(super) fn changed_lines(&self) -> &BTreeSet<u32> {
        &self.changed
    }

    /// Classifies a run by the IDs of the `lines` that it has reached.
    pub(super) fn reach_of(&self, lines: &BTreeSet<u32>) -> PatchReach {
        let reached = lines & &self.changed;
        if reached.is_empty() && !self.changed.is_empty() {
            PatchReach::Missed
        } else if reached.is_subset(&self.usual) {
            PatchReach::Usual
        } else {
            PatchReach::Rare
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn survey(reached: [&[u32]; 3]) -> PatchSurvey {
        let reached = reached.map(|lines| lines.iter().copied().collect());
        PatchSurvey::new([1, 2, 3, 4].into(), &reached)
    }

    #[test]
    fn a_kind_is_preferred_for_a_line_that_another_kind_misses() {
        assert_eq!(survey([&[1], &[1, 2], &[1]]).preferred_kinds, ["cluster"]);

        for even in [[&[][..], &[], &[]], [&[1], &[1], &[1]], [&[1], &[2], &[3]]] {
            assert!(survey(even).preferred_kinds.is_empty(), "{even:?}");
        }
    }

    #[test]
    fn a_line_is_rare_if_no_plain_failover_reaches_it() {
        let survey = survey([&[1], &[1, 2], &[1]]);

        assert_eq!(survey.reach_of(&[9].into()), PatchReach::Missed);
        assert_eq!(survey.reach_of(&[2, 9].into()), PatchReach::Usual);
        assert_eq!(survey.reach_of(&[1, 4].into()), PatchReach::Rare);
        assert_eq!(
            PatchSurvey::default().reach_of(&[9].into()),
            PatchReach::Usual
        );
    }
}
