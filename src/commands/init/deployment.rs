//! Merges the input files of `rebound init` into one description of the user's deployment.

use rebound_host::info::member;
use rebound_sim::client::preset;
use rebound_sim::scenario::{MONITORED, no_such, quoted};

use super::clients::mode_of;
use super::cluster_nodes::ClusterNodesEntry;
use super::directive::InputLineError;
use super::info::InfoOutput;
use super::input::{InitInput, InitInputContent};
use super::options::{Arguments, DeploymentMode};
use super::report::{InitInputFileEntry, SettingImportReport};
use super::sentinel::{self, MonitoredPrimary};
use super::settings::ImportedSettings;

/// The facts that the inputs give about a deployment.
#[derive(Default)]
pub struct ImportedDeployment {
    /// The settings of the files without `replicaof`, merged in order.
    pub primary: Option<ImportedSettings>,
    /// The settings of each file with `replicaof`.
    pub replicas: Vec<ImportedSettings>,
    /// The settings that `INFO` shows. Those of files take precedence.
    pub observed: ImportedSettings,
    pub server_infos: Vec<InfoOutput>,
    pub sentinel_infos: Vec<InfoOutput>,
    pub service: MonitoredPrimary,
    pub cluster_nodes: Vec<ClusterNodesEntry>,
    has_sentinels: bool,
}

impl ImportedDeployment {
    /// Combines `inputs`, and returns the treatment of their settings.
    pub fn collect(
        inputs: Vec<InitInput>,
        arguments: &Arguments,
        assumptions: &mut Vec<String>,
    ) -> Result<(ImportedDeployment, Vec<InitInputFileEntry>), String> {
        let mut deployment = ImportedDeployment::default();
        deployment.service.name = choose_service(&inputs, arguments, assumptions)?;
        let mut reports = Vec::new();
        for input in inputs {
            let settings = deployment.add(&input.file, input.content, assumptions);
            reports.push(InitInputFileEntry {
                settings: settings.map_err(|error| error.in_file(&input.file))?,
                file: input.file,
                format: input.format,
            });
        }
        Ok((deployment, reports))
    }

    fn add(
        &mut self,
        file: &str,
        content: InitInputContent,
        assumptions: &mut Vec<String>,
    ) -> Result<Vec<SettingImportReport>, InputLineError> {
        match content {
            InitInputContent::Server(directives) => {
                let (settings, reports) = ImportedSettings::read(&directives)?;
                if settings.is_replica() {
                    self.replicas.push(settings);
                    return Ok(reports);
                }
                let changed = self.primary.get_or_insert_default().overlay(&settings);
                if !changed.is_empty() {
                    let names = changed.join(", ");
                    assumptions.push(format!("{file} overrides an earlier file: {names}."));
                }
                Ok(reports)
            }
            InitInputContent::Sentinel(directives) => {
                self.has_sentinels = true;
                self.service.add_file(&directives)
            }
            InitInputContent::Info(info) if info.is_sentinel() => {
                self.has_sentinels = true;
                self.service.add_info(&info);
                self.sentinel_infos.push(info);
                Ok(Vec::new())
            }
            InitInputContent::Info(info) => {
                let (settings, reports) = ImportedSettings::read(&info.settings())?;
                self.observed.overlay(&settings);
                self.server_infos.push(info);
                Ok(reports)
            }
            InitInputContent::ClusterNodes(nodes) => {
                if !self.cluster_nodes.is_empty() {
                    assumptions.push(format!("{file} replaces an earlier table of nodes."));
                }
                self.cluster_nodes = nodes;
                Ok(Vec::new())
            }
        }
    }

    /// Returns the mode that the inputs show, or else the one that the arguments ask for.
    pub fn mode(
        &self,
        arguments: &Arguments,
        assumptions: &mut Vec<String>,
    ) -> Result<DeploymentMode, String> {
        let is_cluster = !self.cluster_nodes.is_empty()
            || self.primary.iter().any(ImportedSettings::is_cluster)
            || self.server_infos.iter().any(InfoOutput::is_cluster);
        let shown = match (is_cluster, self.has_sentinels) {
            (true, true) => {
                return Err(
                    "the files describe both a cluster and Sentinels: expected the \
                            files of one deployment"
                        .to_owned(),
                );
            }
            (true, false) => Some(DeploymentMode::Cluster),
            (false, true) => Some(DeploymentMode::Sentinel),
            (false, false) => None,
        };
        if let (Some(shown), Some(asked)) = (shown, arguments.mode)
            && shown != asked
        {
            return Err(format!(
                "--mode {asked}: the files describe a {shown} deployment: remove the option"
            ));
        }
        let client = arguments.client.as_deref().and_then(preset);
        let of_client = (client.map(mode_of)).filter(|mode| *mode != DeploymentMode::Standalone);
        if let Some(mode) = shown.or(arguments.mode).or(of_client) {
            return Ok(mode);
        }
        let (mode, assumption) = if arguments.files.is_empty() {
            let text = "No file was given, so this is a starter with Sentinels and default \
                        settings (--mode). The file name - reads standard input.";
            (DeploymentMode::Sentinel, text)
        } else {
            let text = "There is no Sentinel and no cluster, so nothing replaces a failed primary \
                        (--mode).";
            (DeploymentMode::Standalone, text)
        };
        assumptions.push(assumption.to_owned());
        Ok(mode)
    }
}

/// Returns the name of the monitored primary to rehearse.
fn choose_service(
    inputs: &[InitInput],
    arguments: &Arguments,
    assumptions: &mut Vec<String>,
) -> Result<String, String> {
    let mut names = Vec::new();
    for input in inputs {
        match &input.content {
            InitInputContent::Sentinel(directives) => names.extend(sentinel::services(directives)),
            InitInputContent::Info(info) => {
                let own = info.list("master").filter_map(|it| member(it, "name"));
                names.extend(own.map(str::to_owned));
            }
            InitInputContent::Server(_) | InitInputContent::ClusterNodes(_) => {}
        }
    }
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    match (arguments.service.as_deref(), names.first()) {
        (Some(wanted), Some(_)) if !names.contains(&wanted) => {
            let message = no_such("monitored primary", "names", wanted, &names);
            Err(format!("--service: {message}"))
        }
        (Some(wanted), _) => Ok(wanted.to_owned()),
        (None, None) => Ok(MONITORED.to_owned()),
        (None, Some(first)) => {
            if names.iter().any(|name| name != first) {
                assumptions.push(format!(
                    "The Sentinels monitor several primaries, and the drill is for {} (--service).",
                    quoted(first)
                ));
            }
            Ok((*first).to_owned())
        }
    }
}
