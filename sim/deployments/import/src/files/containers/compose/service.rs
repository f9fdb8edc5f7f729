//! The instances of one Compose service.

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::quoted;

use super::interpolation::ComposeEnvironment;
use super::{ComposeProject, RESOLVE, dockerfile};
use crate::files::InitInputs;
use crate::files::containers::field::{ManifestField, parse_count, parse_memory};
use crate::files::containers::files::{MountKind, path_below};
use crate::files::containers::shell::split_words;
use crate::files::containers::spec::{ContainerProbe, ContainerSpec, PodAlias, PodSpec};
use crate::notes::{ImportNotes, UnreadKind};
use crate::options::HostPlacement;
use crate::process::{ContainerFacts, RestartPolicy};
use crate::source::{InputLine, InputPlace, is_listed};

/// The default of `stop_grace_period`, in seconds.
const DEFAULT_GRACE: u64 = 10;
/// The fields of a service that cannot change a drill. They describe, publish or fetch it, or grant
/// the rights and resources with which it already runs. A drill crashes a server only once, so no
/// limit on restarts applies. `depends_on`, `healthcheck` and `ulimits` are also read below.
const HARMLESS_FIELDS: &str = "annotations build.network cap_add cap_drop cpu_shares cpus \
    depends_on deploy.endpoint_mode deploy.labels deploy.mode=replicated \
    deploy.placement.max_replicas_per_node=1 deploy.resources deploy.restart_policy.max_attempts \
    deploy.restart_policy.window expose healthcheck init labels logging mem_limit \
    mem_reservation platform ports privileged pull_policy security_opt shm_size stdin_open \
    stop_signal=SIGTERM tty ulimits";
/// None of these separates the containers of one network.
const HARMLESS_NETWORK_FIELDS: &str =
    "attachable driver enable_ipv6 external internal ipam labels name";
/// These locate a volume. Only `driver_opts.type` can make it volatile.
const HARMLESS_VOLUME_FIELDS: &str =
    "driver=local driver_opts.device driver_opts.o external labels name";

pub(crate) struct ComposeService<'m> {
    pub name: &'m str,
    /// Its definitions, of which the last one wins. There is at least one.
    pub layers: Vec<ManifestField<'m>>,
    pub(super) project: &'m ComposeProject<'m>,
}

impl<'m> ComposeService<'m> {
    pub(crate) fn place(&self) -> &'m InputPlace {
        self.layers[0].place()
    }

    /// Returns the definitions of a field that no `!reset` or `!override` has discarded.
    fn definitions(&self, path: &str) -> Vec<ManifestField<'m>> {
        let mut kept: Vec<ManifestField<'m>> = Vec::new();
        for &layer in &self.layers {
            let ancestors = path
                .match_indices('.')
                .map(|(end, _)| layer.at(&path[..end]));
            let tags = ancestors
                .chain([layer, layer.at(path)])
                .filter_map(ManifestField::tag)
                .collect_vec();
            // Unlike other lists, commands are not merged, so an empty one clears the earlier ones.
            if tags.contains(&"override")
                || matches!(path, "command" | "entrypoint") && layer.has(path)
            {
                kept.drain(..).for_each(ManifestField::mark_read);
            }
            kept.push(layer.at(path));
            if tags.contains(&"reset") {
                kept.drain(..).for_each(ManifestField::mark_read);
            }
        }
        kept
    }

    /// Returns the last definition of a scalar or a command. It overrides the others.
    fn field(&self, path: &str) -> ManifestField<'m> {
        let defined = self
            .definitions(path)
            .into_iter()
            .filter(|field| field.text().is_some() || field.items().next().is_some());
        defined
            .reduce(|earlier, later| {
                earlier.mark_read();
                later
            })
            .unwrap_or(self.layers[0].child(""))
    }

    pub(crate) fn text(&self, field: ManifestField<'_>) -> Option<String> {
        Some(self.project.environment.interpolate(field.text()?))
    }

    fn scalar(&self, path: &str) -> Option<String> {
        self.text(self.field(path))
    }

    /// Returns the items of a list in all definitions. A scalar counts as one item.
    pub(crate) fn items(&self, path: &str) -> Vec<ManifestField<'m>> {
        let lists = self.definitions(path).into_iter();
        lists
            .flat_map(|list| list.items().chain(list.text().map(|_| list)))
            .collect()
    }

    pub(crate) fn texts(&self, path: &str) -> Vec<String> {
        self.items(path)
            .into_iter()
            .filter_map(|item| self.text(item))
            .collect()
    }

    fn fields(&self, path: &str) -> Vec<(&'m str, ManifestField<'m>)> {
        let mut fields = Vec::new();
        for (key, field) in self
            .definitions(path)
            .into_iter()
            .flat_map(ManifestField::fields)
        {
            fields.retain(|(earlier, _)| *earlier != key || field.tag().is_none());
            fields.extend((field.tag() != Some("reset")).then_some((key, field)));
        }
        fields
    }

    /// Returns a mapping, which may also be written as a list of `NAME=VALUE`.
    fn entries(&self, path: &str) -> Vec<(String, String)> {
        let entry = |name: &str, value: Option<String>| {
            (
                name.to_owned(),
                value.unwrap_or_else(|| self.project.environment.get(name)),
            )
        };
        let mut entries = Vec::new();
        for mapping in self.definitions(path) {
            entries.extend(
                mapping
                    .fields()
                    .map(|(name, value)| entry(name, self.text(value))),
            );
            entries.retain(|(name, _)| mapping.child(name).tag() != Some("reset"));
            for item in mapping.items().filter_map(|item| self.text(item)) {
                let (name, value) = item.split_once('=').unzip();
                entries.push(entry(name.unwrap_or(&item), value.map(str::to_owned)));
            }
        }
        entries
    }

    /// Returns the keys of a mapping, or the items of a list, without interpolation.
    fn keys(&self, path: &str) -> Vec<String> {
        let keys = self.fields(path).into_iter().map(|(key, _)| key);
        let items = self.items(path).into_iter().filter_map(ManifestField::text);
        keys.chain(items).map(str::to_owned).collect()
    }

    fn words(&self, field: ManifestField<'_>) -> Vec<InputLine> {
        let split = split_words(&self.text(field).unwrap_or_default())
            .into_iter()
            .map(|word| field.place().with_text(word));
        split
            .chain(
                field
                    .items()
                    .map(|item| item.place().with_text(self.text(item).unwrap_or_default())),
            )
            .collect()
    }

    /// Parses a duration such as `1m30s`, and rounds it up to seconds.
    fn seconds(&self, path: &str, notes: &mut ImportNotes) -> Option<u64> {
        let text = self.scalar(path)?;
        let parts = text
            .as_bytes()
            .chunk_by(|one, next| !(one.is_ascii_alphabetic() && next.is_ascii_digit()));
        let nanos = parts
            .map(|part| Some(Duration::parse(str::from_utf8(part).ok()?).ok()?.as_nanos()))
            .fold_options(0, u64::saturating_add);
        if nanos.is_none() {
            notes.unread(UnreadKind::Field, self.field(path).place(), path);
        }
        Some(nanos?.div_ceil(1_000_000_000))
    }

    /// Adds its instances to `found`, and returns whether they run a server or a Sentinel.
    pub(crate) fn add_instances(&self, found: &mut InitInputs, notes: &mut ImportNotes) -> bool {
        if self
            .layers
            .last()
            .is_some_and(|layer| layer.tag() == Some("reset"))
        {
            return false;
        }
        let count = self.scalar("deploy.replicas").or(self.scalar("scale"));
        let count = count.map_or(Ok(1), |text| parse_count(self.place(), "replicas", &text));
        let template = self.pod(notes);
        let total = *count.as_ref().unwrap_or(&1);
        let has_servers = total > 0
            && (1..=total).all(|number| {
                let mut pod = template.clone();
                pod.facts.host = if total > 1 {
                    format!("{}-{number}", self.name)
                } else {
                    self.name.to_owned()
                };
                pod.host_name = self.scalar("hostname").unwrap_or(pod.facts.host.clone());
                found.add_pod(pod, &self.project.external, notes)
            });
        has_servers && notes.accept(count).is_some()
    }

    /// Describes an instance of the service as a pod: its container, after any that initialize it.
    fn pod(&self, notes: &mut ImportNotes) -> PodSpec {
        let container = self.container();

        let addresses = self
            .fields("networks")
            .into_iter()
            .flat_map(|(_, network)| {
                network
                    .at("aliases")
                    .items()
                    .chain([network.at("ipv4_address"), network.at("ipv6_address")])
            });
        let aliases = addresses
            .chain(["container_name", "hostname"].map(|key| self.field(key)))
            .filter_map(|field| self.text(field))
            .collect_vec();

        let links = ["links", "external_links", "extra_hosts"]
            .into_iter()
            .flat_map(|key| self.entries(key));
        let facts = ContainerFacts {
            shared_network: self.scalar("network_mode").and_then(|mode| {
                // `service:NAME` and `container:NAME` join the network of another container.
                match mode.split_once(':') {
                    Some((_, service)) => Some(service.to_owned()),
                    None => (mode == "host").then_some(mode),
                }
            }),
            extra_hosts: links
                .flat_map(|(entry, _)| entry.split(':').map(str::to_owned).collect_vec())
                .collect(),
            links: self
                .texts("links")
                .iter()
                .filter_map(|link| link.split(':').map(str::to_owned).collect_tuple())
                .collect(),
            restart: self.restart_policy(notes),
            placement: self.project.has_one_host.then_some(HostPlacement::OneHost),
            pre_stop_hook: container.pre_stop.first().map(|word| word.place.clone()),
            workload: self.name.to_owned(),
            grace: self
                .seconds("stop_grace_period", notes)
                .unwrap_or(DEFAULT_GRACE),
            aliases,
            ..ContainerFacts::default()
        };

        let mut containers = self.initializers(&container, notes);
        containers.push(container);
        PodSpec {
            service_names: facts
                .aliases
                .iter()
                .chain([&facts.workload])
                .map(|name| PodAlias::direct(name))
                .collect(),
            facts,
            containers,
            ..PodSpec::default()
        }
    }

    /// Returns the policy of `deploy.restart_policy`, or else of `restart`.
    fn restart_policy(&self, notes: &mut ImportNotes) -> RestartPolicy {
        let delay = self.seconds("deploy.restart_policy.delay", notes);
        // The section alone means the condition `any`.
        let implied = self
            .fields("deploy.restart_policy")
            .first()
            .map(|_| "any".to_owned());

        let condition = self.scalar("deploy.restart_policy.condition");
        let key = if condition.is_some() {
            "deploy.restart_policy.condition"
        } else {
            "restart"
        };
        match condition.or(implied).or(self.scalar("restart")) {
            Some(policy) if is_listed(&policy, "no none false") => RestartPolicy::Never,
            Some(policy) if is_listed(&policy, "always any unless-stopped on-failure*") => {
                delay.map_or(RestartPolicy::AT_ONCE, RestartPolicy::AfterSeconds)
            }
            Some(policy) if !policy.is_empty() => {
                let field = self.field(key);
                notes.unknown(format!(
                    "{}: Docker refuses the restart policy {}, and the drill has none. Write no, \
                     always, on-failure or unless-stopped.",
                    field.place(),
                    quoted(&policy)
                ));
                RestartPolicy::Unstated
            }
            // Swarm restarts a container by default, but Compose does not.
            Some(_) | None if self.project.has_one_host => RestartPolicy::ByHand,
            Some(_) | None => RestartPolicy::Unstated,
        }
    }

    /// Returns the services that prepare a volume of `container` and end before it starts.
    fn initializers(
        &self,
        container: &ContainerSpec,
        notes: &mut ImportNotes,
    ) -> Vec<ContainerSpec> {
        let mut initializers = Vec::new();
        for (name, dependency) in self.fields("depends_on") {
            if dependency.text_at("condition") == "service_completed_successfully"
                && self.project.definitions.iter().any(|(own, _)| *own == name)
            {
                initializers.push(ContainerSpec {
                    is_init: true,
                    ..self.project.service(name, notes).container()
                });
            }
        }
        initializers.retain(|other| {
            other
                .mounts
                .iter()
                .cartesian_product(&container.mounts)
                .any(|(theirs, own)| {
                    own.kind != MountKind::Private
                        && path_below(&own.source, &theirs.source).is_some()
                })
        });
        initializers
    }

    /// Returns the service's container: the image that it builds or names, with the service's
    /// fields applied.
    fn container(&self) -> ContainerSpec {
        let built = self.build().or_else(|| self.builder()?.build());
        let reference = built
            .as_ref()
            .map(|built| built.image.reference.clone())
            .or(self.scalar("image"));
        let mut spec = ContainerSpec {
            place: self.place().clone(),
            name: self.name.to_owned(),
            ..built.unwrap_or_default()
        };

        let [entrypoint, arguments] =
            ["entrypoint", "command"].map(|key| self.words(self.field(key)));
        // A new entry point also discards the image's command.
        if !entrypoint.is_empty() || !arguments.is_empty() {
            spec.arguments = arguments;
        }
        if !entrypoint.is_empty() {
            spec.entrypoint = entrypoint;
        }

        self.export_variables(&mut spec);

        spec.set_image(&reference.unwrap_or_default());
        spec.working_directory = self.scalar("working_dir").or(spec.working_directory);
        spec.has_read_only_root = self
            .scalar("read_only")
            .is_some_and(|value| value == "true");
        spec.user = self
            .scalar("user")
            .and_then(|user| user.split(':').next()?.parse().ok());

        [spec.post_start, spec.pre_stop] = ["post_start", "pre_stop"].map(|key| {
            self.items(key)
                .first()
                .map(|hook| self.words(hook.at("command")))
                .unwrap_or_default()
        });
        spec.probes.push(self.health_check());
        self.add_mounts(&mut spec);

        let ports = self.items("ports").into_iter().chain(self.items("expose"));
        let ports = ports.flat_map(|port| [port, port.at("target"), port.at("published")]);
        spec.ports = ports.filter_map(|port| self.text(port)).collect();
        spec.dependencies = [self.keys("depends_on"), self.keys("links")].concat();
        let limit = self.scalar("deploy.resources.limits.memory");
        spec.memory_limit = limit
            .or(self.scalar("mem_limit"))
            .and_then(|text| parse_memory(&text, 1024.0));
        spec
    }

    /// Exports the variables of `env_file`, and then those of `environment`, which override them.
    fn export_variables(&self, spec: &mut ContainerSpec) {
        let mut variables = Vec::new();
        for entry in self.items("env_file") {
            let path = self
                .text(entry)
                .or(self.text(entry.at("path")))
                .unwrap_or_default();
            let text = self.project.external.read(&path);
            if entry.text_at("required") != "false" && text.is_none() {
                spec.variables.missing_source = Some(entry.place().with_text(path));
            }
            variables.extend(
                self.project
                    .environment
                    .parse_file(&text.unwrap_or_default()),
            );
        }

        for (name, value) in variables.into_iter().chain(self.entries("environment")) {
            spec.variables.export(&name, value);
        }
    }

    fn health_check(&self) -> ContainerProbe {
        let test = self.field("healthcheck.test");
        let words = self.words(test);
        let command = match words.split_first() {
            Some((form, command)) if form.text == "CMD" => command.to_vec(),
            Some(_) | None => {
                let script = self
                    .text(test.items().nth(1).unwrap_or(test))
                    .unwrap_or_default();
                ["sh", "-c", &script]
                    .map(|word| test.place().with_text(word))
                    .into()
            }
        };
        ContainerProbe {
            field: "healthcheck",
            command,
            // Swarm replaces an unhealthy container, whereas Compose only reports it.
            is_fatal: !self.project.has_one_host,
        }
    }

    /// Returns the service that builds its image.
    fn builder(&self) -> Option<ComposeService<'m>> {
        let image = self.scalar("image")?;
        let &(name, layer) = self.project.definitions.iter().find(|(_, layer)| {
            layer.has("build") && self.text(layer.at("image")).as_ref() == Some(&image)
        })?;
        Some(ComposeService {
            name,
            layers: vec![layer],
            project: self.project,
        })
    }

    /// Returns the container of its Dockerfile, if it has one.
    fn build(&self) -> Option<ContainerSpec> {
        let layer = self.layers.iter().rfind(|layer| layer.has("build"))?;
        let context = self
            .scalar("build")
            .or(self.scalar("build.context"))
            .unwrap_or(".".to_owned());
        let path = std::path::Path::new(&context).join(
            self.scalar("build.dockerfile")
                .unwrap_or("Dockerfile".to_owned()),
        );
        let mut arguments = ComposeEnvironment::default();
        arguments.values.extend(self.entries("build.args"));
        let external = &self.project.external;
        Some(match external.read(&path.to_string_lossy()) {
            Some(text) => dockerfile::build(&text, &context, arguments, external),
            None => ContainerSpec {
                build_doubt: Some(
                    layer
                        .at("build")
                        .place()
                        .with_text("depends on a Dockerfile that is not among the inputs"),
                ),
                ..ContainerSpec::default()
            },
        })
    }

    /// Returns the networks that it joins, unless it has a `network_mode`.
    pub(crate) fn networks(&self) -> Option<Vec<String>> {
        let names = self
            .fields("networks")
            .into_iter()
            .map(|(name, _)| name.to_owned());
        self.scalar("network_mode").is_none().then(|| {
            names
                .chain(self.texts("networks"))
                .pad_using(1, |_| "default".to_owned())
                .collect()
        })
    }

    /// Reports what [`Self::add_instances`] has not read of the service and of its resources.
    pub(crate) fn report_unread(&self, notes: &mut ImportNotes) {
        // `definitions` marks the fields that `!reset` or `!override` discards as read, so that
        // they are not reported.
        for (key, _) in self.layers.iter().flat_map(|layer| layer.fields()) {
            self.definitions(key);
        }

        if !self.texts("profiles").is_empty() {
            notes.warn(format!(
                "{} starts only with a profile, which the drill takes to be active. To leave it \
                 out, run {RESOLVE}.",
                self.name
            ));
        }
        for (_, dependency) in self.fields("depends_on") {
            if dependency.text_at("restart") == "true" {
                notes.unread(UnreadKind::Field, dependency.place(), "depends_on");
            }
        }

        // A label such as `traefik.tcp.routers…` asks a proxy to forward connections to it.
        for key in ["labels", "deploy.labels"] {
            for label in self.keys(key) {
                if let Some((proxy, _)) = label.split_once(".tcp.") {
                    notes.unread(UnreadKind::Service, self.place(), proxy);
                }
            }
        }

        // A server needs 32 descriptors beyond the default `maxclients` of 10,000, or lowers that.
        let files = self
            .scalar("ulimits.nofile")
            .or(self.scalar("ulimits.nofile.hard"));
        if files.is_some_and(|text| text.parse::<u32>().is_ok_and(|limit| limit < 10_032)) {
            notes.unread(UnreadKind::Field, self.place(), "ulimits");
        }

        // The default bridge resolves no names, and `none` connects nothing.
        if self
            .scalar("network_mode")
            .is_some_and(|mode| !is_listed(&mode, "host *:*"))
        {
            notes.unread(
                UnreadKind::Field,
                self.field("network_mode").place(),
                "network_mode",
            );
        }
        for (name, _) in self.entries("sysctls") {
            if !is_listed(&name, "net.core.* vm.*") {
                notes.unread(UnreadKind::Field, self.place(), &name);
            }
        }

        self.report_unread_fields(notes);
    }

    /// Reports the unread fields of the service, its networks and volumes, except harmless ones.
    fn report_unread_fields(&self, notes: &mut ImportNotes) {
        let networks = self.networks().unwrap_or_default();
        let volumes = self.items("volumes");
        let mut report = |section: ManifestField<'_>, harmless| {
            section.ignore(harmless);
            section.report_unread(notes);
        };

        for layer in &self.layers {
            report(*layer, HARMLESS_FIELDS);
        }
        for name in networks {
            let network = self.project.resource("networks", &name);
            report(network, HARMLESS_NETWORK_FIELDS);
        }
        for entry in volumes {
            let source = entry.text().unwrap_or(entry.text_at("source"));
            let name = source.split(':').next().unwrap_or_default();
            let volume = self.project.resource("volumes", name);
            report(volume, HARMLESS_VOLUME_FIELDS);
        }
    }
}
