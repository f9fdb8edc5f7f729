//! Reader of the services of Compose files. A later file overrides an earlier one.

use std::path::Path;

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::ManifestNode;

use super::files::{ContainerFiles, ContainerMount};
use super::launch::{ContainerSpec, DEFAULT_DIRECTORY, count_of};
use super::manifest::Manifest;
use super::shell::{ShellVariables, split_words, unknown_value};
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, DataStorage, ProcessConfig};
use crate::source::{InputLine, InputText};

/// The default of `stop_grace_period`, in seconds.
const DEFAULT_GRACE: u64 = 10;
/// The longest chain of `extends`.
const MAX_EXTENDS: usize = 10;
/// The fields of a service that this module reads.
const READ_FIELDS: &str = "build command configs container_name deploy entrypoint env_file environment extends \
    external_links extra_hosts hostname image links network_mode networks pre_stop profiles restart \
    scale secrets stop_grace_period tmpfs volumes working_dir";
/// The fields that cannot change a drill. Any other is unknown.
const HARMLESS_FIELDS: &str = "cap_add cap_drop cpus depends_on expose healthcheck init labels logging mem_limit \
    platform ports privileged pull_policy security_opt stdin_open tty ulimits user";

/// Returns the servers and Sentinels of all services.
pub fn processes(
    manifests: &[Manifest],
    texts: &[InputText],
    notes: &mut ImportNotes,
) -> Vec<ProcessConfig> {
    let definitions = manifests.iter().flat_map(|manifest| {
        manifest
            .services()
            .iter()
            .map(move |(name, it)| (name, (manifest, it)))
    });
    let Some((_, (manifest, first))) = definitions.clone().next() else {
        return Vec::new();
    };
    for manifest in manifests {
        for root in manifest.documents.iter().filter(|root| root.has("include")) {
            notes.unknown(format!("{}: init does not read included services. Run `docker compose config | rebound init -`.", manifest.place(&root["include"])));
        }
    }
    let mut files = ContainerFiles::new(texts);
    files.project = Path::new(&*manifest.place(first).file).parent();
    let mut environment = ShellVariables::default();
    environment.set("PWD", ".".to_owned());
    environment.load(&files.read_external(".env").unwrap_or_default());
    let layers_of = |name: &str| {
        definitions
            .clone()
            .filter(|it| it.0 == name)
            .map(|it| it.1)
            .collect_vec()
    };
    let (mut processes, mut networks) = (Vec::new(), Vec::new());
    for name in definitions.clone().map(|(name, _)| name).unique() {
        let mut layers = layers_of(name);
        for _ in 0..MAX_EXTENDS {
            let (manifest, extends) = (layers[0].0, &layers[0].1["extends"]);
            if extends.has("file") {
                notes.error(
                    manifest.place(extends),
                    "extends another file: run `docker compose config | rebound init -`",
                );
            }
            let Some(base) = extends.text().or(extends["service"].text()) else {
                break;
            };
            layers.splice(..0, layers_of(base));
        }
        let service = ComposeService {
            name,
            layers,
            environment: &environment,
        };
        let own = service.read_containers(files.clone(), notes);
        if let Some(process) = own
            .first()
            .filter(|_| service.items("network_mode").is_empty())
        {
            networks.push((name, service.networks(), process.place.clone()));
        }
        processes.extend(own);
    }
    for ((one, first, _), (other, second, place)) in networks.iter().tuple_combinations() {
        if !first.iter().any(|network| second.contains(network)) {
            notes.unknown(format!("{place}: {one} and {other} share no network, but the drill connects them. Give them a common one."));
            break;
        }
    }
    notes.assume("Compose gets no variable from your shell, and no compose.override.yaml unless you pass it. For those, run `docker compose config | rebound init -`.");
    processes
}

struct ComposeService<'m> {
    name: &'m str,
    /// Its definitions, of which the last one wins.
    layers: Vec<(&'m Manifest, &'m ManifestNode)>,
    /// The variables of `.env`.
    environment: &'m ShellVariables,
}

impl ComposeService<'_> {
    fn field(&self, key: &str) -> (&Manifest, &ManifestNode) {
        let (manifest, service) = self
            .layers
            .iter()
            .rfind(|it| it.1.has(key))
            .unwrap_or(&self.layers[0]);
        (manifest, &service[key])
    }

    /// Returns the items of the list `key` in all definitions. A scalar counts as one item.
    fn items(&self, key: &str) -> Vec<&ManifestNode> {
        let lists = self.layers.iter().map(|(_, service)| &service[key]);
        lists
            .flat_map(|list| list.items().iter().chain(list.text().map(|_| list)))
            .collect()
    }

    fn text(&self, node: &ManifestNode) -> Option<String> {
        Some(self.environment.interpolate(node.text()?))
    }

    fn words(&self, key: &str) -> Vec<InputLine> {
        let (manifest, node) = self.field(key);
        match self.text(node) {
            Some(line) => split_words(&line)
                .into_iter()
                .map(|it| manifest.place(node).with_text(it))
                .collect(),
            None => node
                .items()
                .iter()
                .map(|it| {
                    manifest
                        .place(it)
                        .with_text(self.text(it).unwrap_or_default())
                })
                .collect(),
        }
    }

    fn read_containers(
        &self,
        mut files: ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> Vec<ProcessConfig> {
        self.mount_volumes(&mut files);
        self.mount_configs(&mut files);
        let scalar = |key| self.text(self.field(key).1);
        files.working_directory = scalar("working_dir").unwrap_or(DEFAULT_DIRECTORY.to_owned());
        let networks = self.field("networks").1.fields().iter();
        let addresses =
            networks.flat_map(|(_, it)| it["aliases"].items().iter().chain([&it["ipv4_address"]]));
        let names = ["container_name", "hostname"].map(|key| self.field(key).1);
        let grace = scalar("stop_grace_period").and_then(|it| Duration::parse(&it).ok());
        let place = self.layers[0].0.place(self.layers[0].1);
        let spec = ContainerSpec {
            place: place.clone(),
            name: self.name.to_owned(),
            image: scalar("image")
                .filter(|_| !self.layers.iter().any(|it| it.1.has("build")))
                .unwrap_or_default(),
            entrypoint: self.words("entrypoint"),
            arguments: self.words("command"),
            variables: self.variables(&files),
            facts: ContainerFacts {
                host: self.name.to_owned(),
                aliases: addresses
                    .chain(names)
                    .filter_map(|it| self.text(it))
                    .collect(),
                shared_network: scalar("network_mode").and_then(|mode| {
                    match mode.split_once(':') {
                        Some((_, service)) => Some(service.to_owned()),
                        None => (mode == "host").then_some(mode),
                    }
                }),
                extra_hosts: self.extra_hosts(),
                restarts_at_once: scalar("restart").is_some_and(|policy| policy != "no"),
                pre_stop_hook: self.items("pre_stop").first().map(|_| place.clone()),
                workload: self.name.to_owned(),
                grace: grace.map_or(DEFAULT_GRACE, |it| it.as_nanos().div_ceil(1_000_000_000)),
                ..ContainerFacts::default()
            },
        };
        let Some(process) = spec.read_process(&mut files, notes) else {
            if spec.image.is_empty() && spec.entrypoint.is_empty() && spec.arguments.is_empty() {
                notes.unknown(format!("{place}: init does not read the Dockerfile of {}, which may start a server or a Sentinel. Give the service its `command`.", self.name));
            }
            return Vec::new();
        };
        self.report_unknown_fields(notes);
        if !self.items("profiles").is_empty() {
            notes.warn(format!(
                "{} starts only with a profile, which the drill takes to be active. To leave it out, \
                 run `docker compose config | rebound init -`.",
                self.name
            ));
        }
        let count = self
            .text(&self.field("deploy").1["replicas"])
            .or(scalar("scale"));
        let count = count
            .and_then(|it| notes.accept(count_of("replicas", &place.with_text(it))))
            .unwrap_or(1);
        let copy = |number| {
            let mut copy = process.clone();
            if let Some(facts) = copy.container.as_mut().filter(|_| count > 1) {
                facts.host = format!("{}-{number}", self.name);
            }
            copy
        };
        (1..=count).map(copy).collect()
    }

    fn report_unknown_fields(&self, notes: &mut ImportNotes) {
        for (manifest, service) in &self.layers {
            for (key, value) in service.fields() {
                if !key.starts_with("x-")
                    && !READ_FIELDS
                        .split(' ')
                        .chain(HARMLESS_FIELDS.split(' '))
                        .contains(&&**key)
                {
                    notes.unknown(format!("{}: the field {key} is not simulated. If it cannot matter, remove this entry from the scenario's \"unknowns\".", manifest.place(value)));
                }
            }
        }
    }

    fn networks(&self) -> Vec<String> {
        let listed = self
            .items("networks")
            .into_iter()
            .filter_map(|name| self.text(name));
        let names = self
            .field("networks")
            .1
            .fields()
            .iter()
            .map(|(name, _)| name.clone());
        names
            .chain(listed)
            .pad_using(1, |_| "default".to_owned())
            .collect()
    }

    fn extra_hosts(&self) -> Vec<String> {
        let fields = self.field("extra_hosts").1.fields().iter();
        let mut names = fields.map(|(name, _)| name.clone()).collect_vec();
        for key in ["links", "external_links", "extra_hosts"] {
            for entry in self.items(key).into_iter().filter_map(|it| self.text(it)) {
                names.extend(entry.split([':', '=']).map(str::to_owned));
            }
        }
        names
    }

    fn variables(&self, files: &ContainerFiles<'_>) -> ShellVariables {
        let mut variables = ShellVariables::default();
        for entry in self.items("env_file") {
            let lines = self
                .text(entry)
                .or(self.text(&entry["path"]))
                .and_then(|it| files.read_external(&it));
            variables.is_incomplete |= lines.is_none();
            variables.load(&lines.unwrap_or_default());
        }
        let inherited = |name: &str| {
            self.environment
                .get(name)
                .unwrap_or_else(|| unknown_value(name))
        };
        for (_, service) in &self.layers {
            for (name, value) in service["environment"].fields() {
                variables.set(name, self.text(value).unwrap_or_else(|| inherited(name)));
            }
            for entry in service["environment"]
                .items()
                .iter()
                .filter_map(|it| self.text(it))
            {
                match entry.split_once('=') {
                    Some((name, value)) => variables.set(name, value.to_owned()),
                    None => variables.set(&entry, inherited(&entry)),
                }
            }
        }
        variables
    }

    fn mount_volumes(&self, files: &mut ContainerFiles<'_>) {
        let mut mount = |source: &str, target: &str, is_tmpfs| {
            files.mounts.push(ContainerMount {
                target: target.to_owned(),
                source: source.to_owned(),
                storage: if is_tmpfs {
                    DataStorage::Container
                } else {
                    DataStorage::Persistent
                },
                is_external: source.starts_with(['.', '/', '~', '$']),
            });
        };
        for volume in self.items("volumes").into_iter().rev() {
            let [short, source, target, kind] = [
                volume,
                &volume["source"],
                &volume["target"],
                &volume["type"],
            ]
            .map(|it| self.text(it).unwrap_or_default());
            if let Some((source, target)) = short.split(':').next_tuple() {
                mount(source, target, false);
            } else if !target.is_empty() {
                mount(&source, &target, kind == "tmpfs");
            }
        }
        for entry in self
            .items("tmpfs")
            .into_iter()
            .filter_map(|it| self.text(it))
        {
            mount("tmpfs", entry.split(':').next().unwrap_or_default(), true);
        }
    }

    fn mount_configs(&self, files: &mut ContainerFiles<'_>) {
        for (key, folder) in [("configs", ""), ("secrets", "/run/secrets")] {
            let (manifest, entries) = self.field(key);
            for entry in entries.items() {
                let name = entry.text().or(entry["source"].text()).unwrap_or_default();
                let target = entry["target"].text().unwrap_or(name);
                let target = if target.starts_with('/') {
                    target.to_owned()
                } else {
                    format!("{folder}/{target}")
                };
                let definition = &manifest.documents[0][key][name];
                files.mounts.push(ContainerMount {
                    target: target.clone(),
                    source: self.text(&definition["file"]).unwrap_or(name.to_owned()),
                    storage: DataStorage::Container,
                    is_external: true,
                });
                if definition.has("content") {
                    let lines = manifest.lines_of(&definition["content"]).into_iter();
                    files.write(
                        &target,
                        lines
                            .map(|it| it.place.with_text(self.environment.interpolate(&it.text)))
                            .collect(),
                    );
                }
            }
        }
    }
}
