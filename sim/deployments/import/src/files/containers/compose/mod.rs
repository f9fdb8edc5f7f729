//! Reader of Compose files. A later file or document overrides an earlier one.

mod dockerfile;
mod interpolation;
mod mounts;
mod service;

use std::path::Path;

use itertools::Itertools;

use super::external::ExternalFiles;
use super::field::ManifestField;
use super::manifest::Manifest;
use crate::files::InitInputs;
use crate::notes::ImportNotes;
use crate::report::InitInputFormat;
use crate::source::{InputText, is_listed};
use interpolation::ComposeEnvironment;
use service::ComposeService;

const RESOLVE: &str = "`docker compose config | rebound drill -`";
/// The longest chain of `extends`.
const MAX_EXTENDS: usize = 10;

/// The files of one project.
struct ComposeProject<'m> {
    roots: Vec<ManifestField<'m>>,
    /// Each service's definition in each file.
    definitions: Vec<(&'m str, ManifestField<'m>)>,
    environment: ComposeEnvironment,
    external: ExternalFiles<'m>,
    has_one_host: bool,
}

/// Adds the services that run a server or a Sentinel to `found`.
pub fn read(
    manifests: &[Manifest],
    texts: &[InputText],
    found: &mut InitInputs,
    notes: &mut ImportNotes,
) {
    let Some(project) = ComposeProject::new(manifests, texts) else {
        return;
    };

    let mut networks = Vec::new();
    for name in project.definitions.iter().map(|(name, _)| *name).unique() {
        let service = project.service(name, notes);
        let has_servers = service.add_instances(found, notes);
        let unset = project.environment.take_unset().iter().join(", ");
        if !has_servers {
            continue;
        }
        if !unset.is_empty() {
            notes.assume(format!(
                "Your shell does not set {unset}. If it does, run {RESOLVE}."
            ));
        }
        if let Some(joined) = service.networks() {
            networks.push((name, joined, service.place()));
        }
        service.report_unread(notes);
        project.report_override(name, notes);
    }

    let mut pairs = networks.iter().tuple_combinations();
    let apart = pairs.find(|((_, first, _), (_, second, _))| {
        !first.iter().any(|network| second.contains(network))
    });
    if let Some(((name, ..), (other, _, place))) = apart {
        notes.unknown(format!(
            "{place}: {name} and {other} share no network, but the drill connects them. Give them \
             a common one."
        ));
    }

    project.report_unread(notes);
}

/// Returns the Compose files. Compose applies an override file last, whereas a shell sorts it first.
fn in_order_of_compose(manifests: &[Manifest]) -> Vec<&Manifest> {
    let files = manifests.iter();
    files
        .filter(|manifest| manifest.format() == Some(InitInputFormat::Compose))
        .sorted_by_key(|manifest| manifest.file().contains(".override."))
        .collect()
}

impl<'m> ComposeProject<'m> {
    /// Collects the services of the Compose files among `manifests`, and the variables of `.env`
    /// next to the first one. Returns `None` if there is no such file.
    fn new(manifests: &'m [Manifest], texts: &'m [InputText]) -> Option<Self> {
        let mut roots = Vec::new();
        let mut definitions = Vec::new();
        for manifest in in_order_of_compose(manifests) {
            for document in &manifest.documents {
                let root = ManifestField::new(manifest, document);
                if document.fields().is_empty() {
                    continue;
                }

                roots.push(root);
                let services = match Manifest::services(document) {
                    [] => document["services"].fields(),
                    services => services,
                };
                for (name, node) in services {
                    definitions.push((name.as_str(), ManifestField::new(manifest, node)));
                }
            }
        }

        let external = ExternalFiles::new(texts, Path::new(&*roots.first()?.place().file).parent());
        let mut environment = ComposeEnvironment::default();
        environment.values.insert("PWD".to_owned(), ".".to_owned());
        let entries = environment.parse_file(&external.read(".env").unwrap_or_default());
        environment.values.extend(entries);

        // Swarm spreads services over hosts, and its files scale or place them. Files in several
        // directories are often one for each host.
        let is_stack = definitions.iter().any(|(_, layer)| {
            ["replicas", "placement", "mode"]
                .iter()
                .any(|key| layer.at("deploy").has(key))
        });
        let mut directories = roots
            .iter()
            .map(|root| Path::new(&*root.place().file).parent());
        let has_one_host = !is_stack && directories.all_equal();

        Some(ComposeProject {
            has_one_host,
            roots,
            definitions,
            environment,
            external,
        })
    }

    /// Returns the service `name`, which must be defined.
    fn service(&'m self, name: &'m str, notes: &mut ImportNotes) -> ComposeService<'m> {
        let layers_of = |name: &'m str| {
            self.definitions
                .iter()
                .filter(move |(own, _)| *own == name)
                .map(|(_, layer)| *layer)
        };
        let mut layers = layers_of(name).collect_vec();
        for _ in 0..MAX_EXTENDS {
            let extends = layers[0].at("extends");
            if extends.has("file") {
                notes.error(
                    extends.place(),
                    format!("extends another file: run {RESOLVE}"),
                );
            }
            let Some(base) = extends.text().or(extends.at("service").text()) else {
                break;
            };
            layers.splice(..0, layers_of(base));
        }
        ComposeService {
            name,
            layers,
            project: self,
        }
    }

    /// Says if a later definition of a server's service replaces its command or its settings.
    fn report_override(&self, name: &str, notes: &mut ImportNotes) {
        let layers = self.definitions.iter().filter(|(own, _)| *own == name);
        for ((_, earlier), (_, later)) in layers.tuple_combinations() {
            let keys = ["image", "entrypoint", "command", "environment", "volumes"];
            let mut shared = keys
                .into_iter()
                .filter(|key| earlier.has(key) && later.has(key));
            let keys = shared.join(", ");
            if !keys.is_empty() {
                notes.leading.push(format!(
                    "{} overrides {} in the service {name}: {keys}.",
                    later.place(),
                    earlier.place()
                ));
            }
        }
    }

    /// Returns the definition of a volume, network, config or secret, which may be missing.
    fn resource(&self, section: &str, name: &str) -> ManifestField<'m> {
        let root = self.roots.iter().rfind(|root| root.at(section).has(name));
        root.unwrap_or(&self.roots[0]).at(section).child(name)
    }

    /// Reports the top-level fields that were not read, and an override file that was not passed.
    fn report_unread(&self, notes: &mut ImportNotes) {
        for root in self.roots.iter().filter(|root| root.has("services")) {
            if root.has("include") {
                notes.unknown(format!(
                    "{}: Rebound does not read included services. Run {RESOLVE}.",
                    root.at("include").place()
                ));
            }
            // The servers have reported the resources that they use.
            root.ignore("include name version services configs networks secrets volumes");
            root.report_unread(notes);
        }

        // Compose adds an override file by itself only to a single file with a default name.
        let files = self.roots.iter().unique_by(|root| &root.place().file);
        let Ok(root) = files.exactly_one() else {
            return;
        };
        let stem = Path::new(&*root.place().file)
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        for extension in ["yaml", "yml"] {
            let name = format!("{stem}.override.{extension}");
            if let Some(path) = self.external.locate(&name)
                && is_listed(&stem, "compose docker-compose")
                && !notes.is_ignored(&name)
            {
                notes.unknown(format!(
                    "{}: `docker compose up` also applies this file. Pass it after the first \
                     one, or pass --ignore {name}.",
                    path.display()
                ));
            }
        }
    }
}
