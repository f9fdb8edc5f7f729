//! The saving of each setting that a runbook changes only for a while.
//!
//! Sentinel sends `CONFIG REWRITE` with each change of a role, so a node's file can get a temporary
//! value although no step saves it. The node would return to that value at its next restart.
//! `SENTINEL SET` needs no such step, because it saves the Sentinel's file itself.

use std::collections::BTreeSet;
use std::mem;

use super::procedure::REWRITE;
use super::rollout::PendingRollout;
use super::runbook::{IGNORE_FAILED_REWRITE, MODULE_CAVEAT, Runbook, RunbookAction, manual, run};
use super::site::{ChangeSite, ModuleArguments};

/// The way in which a value gets into a node's file.
#[derive(Copy, Clone)]
enum SavingMethod {
    Rewrite,
    /// Only the owner knows whether the node gets modules as arguments, which a rewrite would save.
    RewriteOrEdit,
    Edit,
}

impl SavingMethod {
    /// Returns `None` if no node has a lasting file, either before or after the `rollout`.
    fn of(site: &ChangeSite, rollout: Option<&PendingRollout>) -> Option<SavingMethod> {
        // The start script of the new files removes any saved modules.
        if rollout.is_some_and(|rollout| rollout.adds_files) {
            return Some(SavingMethod::Rewrite);
        }

        site.can_rewrite.then_some(match site.modules {
            ModuleArguments::Absent => SavingMethod::Rewrite,
            ModuleArguments::Unknown => SavingMethod::RewriteOrEdit,
            ModuleArguments::Present => SavingMethod::Edit,
        })
    }

    fn actions(self, name: &str, value: &str) -> Vec<RunbookAction> {
        let edit = format!(
            "`{name} {value}` in its file, which a failover may have given the temporary value."
        );
        match self {
            Self::Rewrite => vec![run(REWRITE)],
            Self::RewriteOrEdit => vec![
                run(REWRITE),
                manual(format!("If you skip the rewrite, set {edit}")),
            ],
            Self::Edit => vec![manual(format!("Set {edit}"))],
        }
    }

    fn preconditions(self) -> &'static [&'static str] {
        match self {
            Self::Rewrite => &[IGNORE_FAILED_REWRITE],
            Self::RewriteOrEdit => &[IGNORE_FAILED_REWRITE, MODULE_CAVEAT],
            Self::Edit => &[],
        }
    }
}

/// Saves the value of each `CONFIG SET` that overrides an earlier one of the same runbook.
pub(super) fn save(runbook: &mut Runbook, site: &ChangeSite, rollout: Option<&PendingRollout>) {
    let Some(method) = SavingMethod::of(site, rollout) else {
        return;
    };

    let mut assignments: BTreeSet<(String, String)> = BTreeSet::new();
    let mut has_saved = false;
    for step in &mut runbook.steps {
        for action in mem::take(&mut step.actions) {
            let assignment = assignment_of(&action);
            step.actions.push(action);
            let Some((name, value)) = assignment else {
                continue;
            };

            let mut earlier = assignments.iter();
            if earlier.any(|(own, temporary)| *own == name && *temporary != value) {
                step.actions.extend(method.actions(&name, &value));
                has_saved = true;
            }
            assignments.insert((name, value));
        }
    }

    if has_saved {
        for precondition in method.preconditions() {
            runbook.require(*precondition);
        }
    }
}

/// Returns the name and the value of a `CONFIG SET`.
fn assignment_of(action: &RunbookAction) -> Option<(String, String)> {
    let RunbookAction::Run { command } = action else {
        return None;
    };
    let (name, value) = command.strip_prefix("CONFIG SET ")?.split_once(' ')?;
    Some((name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use itertools::Itertools;
    use rebound_sim::scenario::parse;

    use super::*;
    use crate::steps::RunbookTarget::{EachNode, Primary};

    /// Returns the actions of a runbook that repeats one setting and restores another.
    fn completed(can_rewrite: bool, modules: ModuleArguments, adds_files: bool) -> Vec<String> {
        let scenario = r#"{"name": "one", "nodes": [{"name": "a"}]}"#;
        let site = ChangeSite {
            can_rewrite,
            modules,
            ..ChangeSite::of(&parse(scenario, "one").unwrap())
        };
        let rollout = PendingRollout {
            adds_files,
            ..PendingRollout::default()
        };

        let mut runbook = Runbook::new("", "");
        let first = ["CONFIG SET hz 1", "CONFIG SET appendonly yes"];
        runbook.add(EachNode, first.map(run));
        let second = ["CONFIG SET appendonly yes", "CONFIG SET hz 10", "PING"];
        runbook.add(Primary, second.map(run));
        runbook.complete(&site, Some(&rollout));

        assert_eq!(runbook.steps[0].actions, first.map(run));
        let actions = &runbook.steps[1].actions;
        assert_eq!(actions[..2], [run(second[0]), run(second[1])]);
        let added = &actions[2..actions.len() - 1];
        added.iter().map(ToString::to_string).collect_vec()
    }

    #[test]
    fn a_restored_setting_is_saved_wherever_a_file_can_have_the_temporary_value() {
        use ModuleArguments::{Absent, Present, Unknown};

        let rewrite = "Run `CONFIG REWRITE`.";
        assert_eq!(completed(true, Absent, false), [rewrite]);
        assert_eq!(completed(false, Present, true), [rewrite]);
        assert_eq!(completed(false, Absent, false), [""; 0]);

        let [edit] = completed(true, Present, false).try_into().unwrap();
        assert!(edit.starts_with("Set `hz 10` in its file"), "{edit}");

        let [first, edit] = completed(true, Unknown, false).try_into().unwrap();
        assert_eq!(first, rewrite);
        assert!(edit.contains("rewrite, set `hz 10` in its file"), "{edit}");
    }
}
