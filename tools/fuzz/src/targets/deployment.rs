//! The `deployment` target: reads an input of `rebound init`, builds drills and exports scripts.

use std::path::{Component, Path};

use rebound_import::deployment::ImportedDeployment;
use rebound_import::files::InitInputs;
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::source::InputText;
use rebound_import::{drill, scripts};

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "deployment",
    body,
    is_valid: |text| read(text).1.errors.is_empty(),
    files: &[("tests/cli/deployments/init/inputs", "", "")],
    generate: Vec::new,
    cases: 400,
    memory: (200 * MB, 2_000),
};

fn read(text: &str) -> (ImportedDeployment, ImportNotes) {
    let mut notes = ImportNotes::default();
    // A Compose file reads the files beside it, and this directory cannot have any.
    let input = notes.accept(InputText::decode(
        Path::new("/dev/null/input"),
        text.as_bytes(),
    ));
    let inputs = InitInputs::parse(Vec::from_iter(input), &mut notes);
    (
        ImportedDeployment::collect(inputs, &ImportOptions::default(), &mut notes),
        notes,
    )
}

fn body(text: &str) {
    let (deployment, notes) = read(text);
    if !notes.errors.is_empty() {
        return notes
            .errors
            .iter()
            .for_each(|error| assert_explained(error));
    }
    for kind in [
        FailoverKind::Crash,
        FailoverKind::RollingRestart,
        FailoverKind::ZoneLoss,
    ] {
        let exported = drill::build(
            &deployment,
            kind,
            &ImportOptions::default(),
            &mut notes.clone(),
        )
        .map_err(|error| error.to_string())
        .and_then(|built| {
            assert!(notes.unknowns.is_empty() || !built.plan.document.unknowns.is_empty());
            scripts::export(&deployment, &built)
        });
        match exported {
            Ok(folder) => assert!(
                folder
                    .files
                    .keys()
                    .flat_map(|path| path.components())
                    .all(|part| matches!(part, Component::Normal(_)))
            ),
            Err(error) => assert_explained(&error),
        }
    }
}
