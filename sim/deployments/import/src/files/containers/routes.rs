//! Finds the services that the files put between the clients and the servers.

use std::collections::BTreeSet;

use itertools::Itertools;

use super::application::{ROUTER_WORDS, SERVER_WORDS, has_word};
use super::files::{ContainerFiles, MountKind};
use super::spec::{ContainerSpec, PodSpec};
use crate::files::InitInputs;
use crate::notes::{ImportNotes, UnknownScope, UnreadKind};
use crate::source::{InputPlace, is_listed};

/// The images that route only HTTP, unless their configuration has a server's port.
const HTTP_IMAGES: &str = "caddy httpd nginx nginx-proxy oauth2-proxy traefik";
/// The words in the name of a variable that holds an address.
const ADDRESS_WORDS: &str = "addr* endpoint* host* nodes server* uri url";

/// A container whose program is not known, in a pod without servers.
pub struct OtherService {
    name: String,
    place: InputPlace,
    /// The drills that it can change, even if no request passes through it.
    scope: Option<UnknownScope>,
    aliases: Vec<String>,
    ports: Vec<String>,
    /// The hosts that its variables name as those of Valkey.
    dialled: Vec<String>,
    /// If it can forward connections, the words of its configuration.
    upstreams: Vec<String>,
    serves_http: bool,
    /// Whether it can forward connections, by a configuration that is not among the inputs.
    has_hidden_routes: bool,
}

/// Splits a text into host names, ports and other words.
fn words_of(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|char: char| !char.is_ascii_alphanumeric() && !"-_.".contains(char));
    words.map(str::to_ascii_lowercase)
}

/// Returns whether `word` is `name`, perhaps with a domain.
fn names_host(word: &str, name: &str) -> bool {
    let label = word.split('.').next().unwrap_or(word);
    name.eq_ignore_ascii_case(word) || name.eq_ignore_ascii_case(label)
}

/// Returns the text of each file that the manifest adds to the image, or `None` for a missing one.
fn added_files(spec: &ContainerSpec, files: &ContainerFiles<'_>) -> Vec<Option<String>> {
    let read = |path: &str| Some(files.read(path)?.concat());
    let built = spec.image_files.keys().filter_map(|path| read(path));
    let mut texts = built.map(Some).collect_vec();

    for mount in &spec.mounts {
        let children = files.matching(&format!("{}/*", mount.target));
        let paths = children.iter().chain([&mount.target]);
        let found = paths.filter_map(|path| read(path)).collect_vec();
        if found.is_empty() && mount.kind == MountKind::External {
            texts.push(None);
        }
        texts.extend(found.into_iter().map(Some));
    }
    texts
}

impl OtherService {
    pub(super) fn new(
        pod: &PodSpec,
        spec: &ContainerSpec,
        files: &ContainerFiles<'_>,
        scope: Option<UnknownScope>,
    ) -> OtherService {
        let name = &pod.facts.workload;
        let mut texts = spec
            .command()
            .into_iter()
            .map(|word| word.text)
            .collect_vec();
        texts.extend(spec.dependencies.clone());

        let mut dialled = Vec::new();
        for (variable, value) in spec.variables.exported() {
            let is_address =
                has_word(&variable, SERVER_WORDS) && has_word(&variable, ADDRESS_WORDS);
            if is_address || is_listed(&value, "redis*://* valkey*://*") {
                // A URL has its scheme and any login before the host, and its database after it.
                let rest = value
                    .rsplit('@')
                    .next()
                    .and_then(|rest| rest.rsplit("//").next());
                dialled.extend(words_of(rest.unwrap_or_default()).next());
            }
            texts.push(value);
        }

        let serves_http = is_listed(&spec.image.name, HTTP_IMAGES);
        let names = format!("{name} {} {}", spec.name, spec.image.name);
        let mut has_hidden_routes = false;
        if serves_http || has_word(&names, ROUTER_WORDS) {
            let added = added_files(spec, files);
            has_hidden_routes = added.contains(&None)
                || spec.build_doubt.is_some()
                || spec.variables.missing_source.is_some();
            texts.extend(added.into_iter().flatten());
        } else {
            texts.clear();
        }
        // Only the main file of nginx can have a `stream` block, which forwards TCP.
        let mut targets = spec.mounts.iter().map(|mount| &mount.target);
        let may_stream = targets.any(|path| is_listed(path, "/etc/nginx /etc/nginx/nginx.conf"));

        OtherService {
            name: name.clone(),
            place: spec.place.clone(),
            scope,
            aliases: pod.facts.aliases.clone(),
            ports: spec.ports.iter().flat_map(|port| words_of(port)).collect(),
            dialled,
            upstreams: texts.iter().flat_map(|text| words_of(text)).collect(),
            serves_http,
            has_hidden_routes: has_hidden_routes && (!serves_http || may_stream),
        }
    }
}

impl InitInputs {
    /// Reports each other service that can change a drill. Every request may pass through one that
    /// listens at a server's port, that a client takes for Valkey, or that forwards to a server.
    pub(super) fn report_other_services(&mut self, notes: &mut ImportNotes) {
        let services = std::mem::take(&mut self.other_services);
        let dialled: BTreeSet<_> = services.iter().flat_map(|other| &other.dialled).collect();

        let mut ports = BTreeSet::from(["6379".to_owned(), "26379".to_owned()]);
        let mut hosts = BTreeSet::new();
        for process in &self.processes {
            let settings = ["port", "tls-port"].iter();
            ports.extend(settings.filter_map(|name| process.value(name)));
            if let Some(facts) = &process.container {
                hosts.extend(facts.aliases.iter().chain([&facts.host, &facts.workload]));
            }
        }
        ports.remove("0");

        for service in &services {
            let mut names = service.aliases.iter().chain([&service.name]);
            let is_dialled = names.any(|name| dialled.iter().any(|host| names_host(host, name)));
            let mut words = service.ports.iter().chain(&service.upstreams);
            let has_port = words.any(|word| ports.contains(word));
            let mut pairs = service.upstreams.iter().cartesian_product(&hosts);
            let has_host = !service.serves_http && pairs.any(|(word, host)| names_host(word, host));

            let may_route = is_dialled || has_port || has_host || service.has_hidden_routes;
            let name = &service.name;
            match may_route.then_some(UnknownScope::All).or(service.scope) {
                Some(scope) => notes.within(scope, |notes| {
                    notes.unread(UnreadKind::Service, &service.place, name);
                }),
                None => notes.assume(format!("{name} is at most a client of the servers.")),
            }
        }
    }
}
