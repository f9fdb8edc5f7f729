//! The diffs and the steps of recommended changes.

mod diffs;
mod real_servers;

use std::io::Write;
use std::process::{Command, Stdio};

use rebound_batch::advice::server::{Runbook, ServerChange};
use rebound_import::deployment::ImportedDeployment;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::source::InputText;
use rebound_import::{changes, drill};
use rebound_sim::scenario::Plan;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

fn input(name: &str) -> String {
    std::fs::read_to_string(format!("{REPOSITORY}/tests/cli/init/inputs/{name}")).unwrap()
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
    fn runbooks(&self, all: &[ServerChange]) -> Vec<Runbook> {
        let (deployment, plan) = self.import();
        let runbook =
            |index: usize| changes::runbook(&deployment, all[index], &all[..index], &plan);
        let runbooks: Vec<_> = (0..all.len()).map(runbook).collect();

        assert!(!format!("{runbooks:?}").contains("canary"), "{runbooks:?}");
        runbooks
    }

    /// Applies the diffs of `all` changes with `patch`, and returns the new drill.
    fn patched(&self, all: &[ServerChange]) -> Plan {
        for runbook in self.runbooks(all) {
            let diff = runbook
                .diff
                .as_ref()
                .unwrap_or_else(|| panic!("{runbook:?}"));
            let diff = diff.replace(&format!("{}/", self.0.path().display()), "");
            println!("{diff}");

            let mut patch = Command::new("patch")
                .args(["-p0", "--fuzz=0", "--force", "--silent"])
                .current_dir(self.0.path())
                .stdin(Stdio::piped())
                .spawn()
                .unwrap();
            patch
                .stdin
                .take()
                .unwrap()
                .write_all(diff.as_bytes())
                .unwrap();
            assert!(patch.wait().unwrap().success());
        }
        self.import().1
    }
}
