//! The diffs and the steps of recommended changes.

mod diffs;
mod manual;
mod real_servers;
mod rollouts;

use std::process::Command;

use rebound_advice::remedy::Remedy;
use rebound_advice::steps::Runbook;
use rebound_import::deployment::ImportedDeployment;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::source::InputText;
use rebound_import::{changes, drill};
use rebound_sim::scenario::Plan;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

fn input(name: &str) -> String {
    std::fs::read_to_string(format!(
        "{REPOSITORY}/tests/cli/deployments/init/inputs/{name}"
    ))
    .unwrap()
}

fn deployment(name: &str) -> String {
    std::fs::read_to_string(format!("{REPOSITORY}/tests/system/deployments/{name}")).unwrap()
}

/// A folder with one input, and any files that it mounts.
struct OwnerProject(tempfile::TempDir);

impl OwnerProject {
    fn new(text: &str) -> OwnerProject {
        OwnerProject(tempfile::tempdir().unwrap()).with_file("the input", text)
    }

    fn with_file(self, name: &str, text: &str) -> OwnerProject {
        std::fs::write(self.0.path().join(name), text).unwrap();
        self
    }

    fn import(&self) -> (ImportedDeployment, Plan) {
        let options = ImportOptions::default();
        let mut notes = ImportNotes::default();
        let text = InputText::read(&self.0.path().join("the input")).unwrap();
        let inputs = InitInputs::parse(vec![text], &mut notes);
        let deployment = ImportedDeployment::collect(inputs, &options, &mut notes);
        assert_eq!(notes.errors, [""; 0]);

        let built = drill::build(
            &deployment,
            FailoverKind::RollingRestart,
            &options,
            &mut notes,
        );
        (deployment, built.unwrap().plan)
    }

    /// Returns the runbook of each change, on top of the earlier ones. Secrets contain `canary`.
    fn runbooks(&self, all: &[&str]) -> Vec<Runbook> {
        let (deployment, plan) = self.import();
        let all: Vec<&Remedy> = all.iter().map(|name| Remedy::named(name)).collect();
        let runbook =
            |index: usize| changes::runbook(&deployment, all[index], &all[..index], &plan);
        let runbooks: Vec<_> = (0..all.len()).map(runbook).collect();

        assert!(!format!("{runbooks:?}").contains("canary"), "{runbooks:?}");
        runbooks
    }

    /// Returns the steps of each change up to its edit, and then their shared rollout.
    fn combined(&self, all: &[&str]) -> Vec<Runbook> {
        let (deployment, plan) = self.import();
        let mut combined = changes::CombinedChanges::new(&deployment);
        let mut runbooks: Vec<_> = all
            .iter()
            .map(|name| combined.add(Remedy::named(name), &plan).0)
            .collect();
        runbooks.extend(combined.rollout(&plan, None));
        runbooks
    }

    /// Runs the printed command of each change from another folder, and returns the new drill.
    fn patched(&self, all: &[&str]) -> Plan {
        for runbook in self.runbooks(all) {
            let command = runbook
                .diff_command
                .as_ref()
                .unwrap_or_else(|| panic!("{runbook:?}"));
            let ended = Command::new("sh").args(["-ec", command]).output().unwrap();

            let output = String::from_utf8_lossy(&ended.stdout);
            assert!(ended.status.success(), "{command}{output}");
            assert!(!output.contains("Hunk"), "{command}{output}");
        }
        self.import().1
    }
}
