//! Exports the containers of Kubernetes pods as a folder for `--scripts`, and fits a drill to them.

mod containers;
mod passwords;
mod pods;
mod scenario;

use std::collections::BTreeMap;
use std::path::PathBuf;

use itertools::Itertools;
use rebound_host::script_folder::{PODS_FILE, ScriptPodList};
use rebound_sim::scenario::Plan;
use serde_json::json;

use self::passwords::PasswordPlaceholders;
use self::pods::ManifestPod;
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
    let objects = deployment
        .manifests
        .iter()
        .flat_map(|manifest| manifest.objects())
        .collect_vec();
    let pods = ManifestPod::find_all(&objects, drill).ok_or("scripts can be exported only if every server and Sentinel is in a Kubernetes manifest: use --start-script and --pre-stop-script")?;
    let (mut files, mut passwords) = (BTreeMap::new(), PasswordPlaceholders::default());
    let mut specs = pods
        .iter()
        .map(|pod| pod.export(&pods, &mut files, &mut passwords))
        .collect_vec();
    passwords.mask_all(&mut specs, &mut files);
    let plan = scenario::adapt(&drill.plan, &pods)?;
    let list = ScriptPodList {
        schema: ScriptPodList::SCHEMA.to_owned(),
        pods: specs,
    };
    files.insert(PODS_FILE.into(), format!("{:#}\n", json!(list)));
    Ok(ScriptedDrill { plan, files })
}
