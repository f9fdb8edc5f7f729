//! Exports the containers of a deployment as a folder for `--scripts`, and fits a drill to them.

mod addresses;
mod passwords;
mod pods;
mod scenario;
mod started;

use std::collections::BTreeMap;
use std::path::PathBuf;

use rebound_formats::script_folder::{PODS_FILE, ScriptPodList};
use rebound_sim::scenario::Plan;
use serde_json::json;

use self::passwords::PasswordPlaceholders;
use self::pods::DrillPod;
pub use self::started::StartedContainers;
use crate::deployment::ImportedDeployment;
use crate::drill::ImportedDrill;

/// A drill that runs with the deployment's own scripts.
pub struct ScriptedDrill {
    pub plan: Plan,
    /// The contents of the folder, by relative path.
    pub files: BTreeMap<PathBuf, String>,
}

/// Returns the folder for the pods of `drill`, and its scenario with their names and start times.
pub fn export(
    deployment: &ImportedDeployment,
    drill: &ImportedDrill,
) -> Result<ScriptedDrill, String> {
    let pods = DrillPod::find_all(deployment, drill)?;
    let mut files = BTreeMap::new();
    let mut specs: Vec<_> = pods
        .iter()
        .map(|pod| pod.export(&pods, &mut files))
        .collect();

    let secrets = pods.iter().flat_map(|pod| &pod.spec.secrets);
    PasswordPlaceholders::new(deployment.passwords.iter().chain(secrets))
        .mask_all(&mut specs, &mut files);

    let plan = scenario::adapt(&drill.plan, &pods)?;
    let list = ScriptPodList {
        schema: ScriptPodList::SCHEMA.to_owned(),
        pods: specs,
    };
    files.insert(PODS_FILE.into(), format!("{:#}\n", json!(list)));
    addresses::translate(drill, files.values_mut());

    // An unknown value appears as `‹NAME›`, with which no script can run.
    if let Some((name, _)) = files
        .values()
        .find_map(|text| text.split_once('‹')?.1.split_once('›'))
    {
        return Err(format!(
            "the scripts need the value of {name}, which is not in the files: pass the object \
             that defines it, or the output of `docker compose config`"
        ));
    }
    Ok(ScriptedDrill { plan, files })
}
