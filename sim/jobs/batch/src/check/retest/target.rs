//! The software on which a retest runs one kept seed.

use std::sync::Arc;

use rebound_sim::scenario::shell_word;

use crate::check::RepeatableTest;
use crate::check::file::RegressionEntry;
use crate::check::subject::CheckSubject;
use crate::check::tasks::{RegressionTask, RegressionTaskKind};
use crate::error::Error;
use crate::run_spec::RunSpec;

/// A kept seed, prepared for the software under test.
pub(super) struct SeedRetest<'a> {
    pub entry: &'a RegressionEntry,
    pub seed: u64,
    /// The seed's scenario with the overrides and programs, under the behaviour to test.
    pub task: RegressionTask,
    /// The test that has saved the scenario, if the task can repeat it.
    pub test: Option<Box<dyn RepeatableTest>>,
    /// The task as it was kept.
    pub kept: RegressionTask,
    /// The run as it was kept. Only the model can repeat that, since old builds are not at hand.
    pub control: Option<RunSpec>,
    /// The reason why the seed cannot run.
    pub obstacle: Option<String>,
}

impl<'a> SeedRetest<'a> {
    /// Points `kept`, the task of `entry`, at `subject`.
    ///
    /// # Errors
    /// If an override does not fit the scenario, or a program cannot run.
    pub fn new(
        kept: RegressionTask,
        entry: &'a RegressionEntry,
        subject: &CheckSubject,
    ) -> Result<SeedRetest<'a>, Error> {
        let RegressionTaskKind::Seed(seed, _) = kept.what else {
            unreachable!("the task of an entry is a seed");
        };

        // A seed that was kept with modelled clients keeps them.
        let without_programs = CheckSubject {
            servers: subject.servers,
            overrides: subject.overrides.clone(),
            ..CheckSubject::default()
        };
        let software = if entry.has_programs() {
            subject
        } else {
            &without_programs
        };

        let mut obstacle = if entry.can_be_retested_on(subject) {
            software.obstacle(&kept.plan)
        } else {
            Some(format!(
                "the seed needs {}",
                entry.required_options().join(" ")
            ))
        };
        let plan = match obstacle {
            None => software.apply(&kept.plan)?,
            Some(_) => Arc::clone(&kept.plan),
        };
        let version = (subject.servers.or(subject.version)).unwrap_or(plan.version);
        if obstacle.is_none() && subject.servers.is_none() {
            obstacle = plan.check_shutdown_options(version).err();
        }

        let control = (!entry.has_real_software()).then(|| kept.run_spec(seed));
        let task = RegressionTask {
            plan,
            version,
            // A retest expects no finding, so the explanation of a failure may choose among all.
            what: RegressionTaskKind::Seed(seed, Vec::new()),
            ..kept.clone()
        };
        Ok(SeedRetest {
            entry,
            seed,
            control,
            obstacle,
            test: subject.kept_test(&task, seed),
            task,
            kept,
        })
    }

    /// Returns the command that tests the same change on many more runs.
    pub(crate) fn wider_command(&self) -> String {
        let plan = &self.task.plan;
        let tested = self.task.version;
        if let Some(test) = &self.test {
            return test.command();
        }

        // `compare` would apply the retest's own overrides to both sides.
        let comparable = self.control.as_ref().filter(|control| {
            control.plan.overrides == plan.overrides && control.version.name != tested.name
        });
        let Some(control) = comparable else {
            return format!("rebound sweep {} {}", plan.arguments(), tested.options());
        };

        let kept = control.version.name;
        let both = match tested.binaries() {
            Some(_) => format!("{} {}", shell_word(kept), tested.options()),
            None => shell_word(&format!("{kept},{}", tested.name)).to_string(),
        };
        format!(
            "rebound compare {} --seeds 0..100 --versions {both}",
            plan.arguments()
        )
    }
}
