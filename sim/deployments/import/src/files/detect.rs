//! Recognition of an input's format by its content.

use rebound_sim::scenario::shell_path;

use super::{
    ClientList, ClusterNodesEntry, InfoOutput, ProxyFile, cluster_nodes, elasticache, reply,
};
use crate::catalog::is_known;
use crate::directive::{self, ConfigDirective, is_name};
use crate::files::containers::Manifest;
use crate::notes::ImportNotes;
use crate::source::{InputLine, InputPlace, InputText, display_name};
use crate::template::find_placeholder;

/// The end of a message about an input in no known format.
pub(crate) const EXPECTED: &str = "expected valkey.conf, sentinel.conf, nodes.conf, Kubernetes manifests, a \
    Compose file, haproxy.cfg with a backend of servers, an ElastiCache parameter group, or the \
    output of CLUSTER NODES, INFO, CONFIG GET *, CLIENT LIST or SENTINEL MASTERS";

/// Top-level keys that are common in the values of Helm charts.
const HELM_KEYS: &str = "architecture auth commonConfiguration fullnameOverride global image master \
    nameOverride persistence primary redis redis-ha replica replicaCount replicas sentinel valkey";

/// The parsed content of an input that is not a manifest of containers.
pub enum InitInputContent {
    ConfigFile(Vec<ConfigDirective>),
    /// Replies to `CONFIG GET` or `SENTINEL`.
    Pairs(Vec<ConfigDirective>),
    Clients(ClientList),
    Proxy(ProxyFile),
    ParameterGroup(Vec<ConfigDirective>),
    ClusterNodes(Vec<ClusterNodesEntry>),
    Info(InfoOutput),
}

/// Parses `lines`, which are not empty. Mistakes in single lines go to `notes`.
///
/// # Errors
/// If they have no known format.
pub fn parse(lines: &[InputLine], notes: &mut ImportNotes) -> Result<InitInputContent, String> {
    let file = &lines[0].place.file;
    if let Some(clients) = ClientList::parse(lines) {
        return Ok(InitInputContent::Clients(clients));
    }
    if let Some(proxy) = ProxyFile::parse(lines, notes) {
        return Ok(InitInputContent::Proxy(proxy));
    }

    let manifest = resembles_yaml(lines).then(|| Manifest::parse(lines));
    let parameters = match &manifest {
        Some(Ok(manifest)) => elasticache::from_manifest(manifest),
        Some(Err(_)) | None => elasticache::from_columns(lines, &mut notes.errors),
    };
    if let Some(parameters) = parameters {
        // RDS prints its parameter groups in the same way.
        let known = parameters
            .iter()
            .filter(|parameter| is_known(&parameter.name))
            .count();
        if 2 * known < parameters.len() {
            return Err(format!(
                "{file} has the parameters of another engine: expected Valkey or Redis"
            ));
        }
        if let Some(malformed) = parameters
            .iter()
            .find(|parameter| !is_name(&parameter.name))
        {
            return Err(format!(
                "{}: expected the name of a parameter",
                malformed.place
            ));
        }
        return Ok(InitInputContent::ParameterGroup(parameters));
    }

    if let Some(nodes) = cluster_nodes::parse(lines, notes) {
        return Ok(InitInputContent::ClusterNodes(nodes));
    }
    if let Some(pairs) = reply::parse(lines, notes) {
        return Ok(InitInputContent::Pairs(pairs));
    }
    if let Some(info) = InfoOutput::parse(lines) {
        return Ok(InitInputContent::Info(info));
    }

    if let Some(manifest) = manifest {
        return Err(explain_other_yaml(file, &manifest?));
    }
    if resembles_config_file(lines) {
        return Ok(InitInputContent::ConfigFile(directive::parse(
            lines,
            &mut notes.errors,
        )));
    }
    Err(format!("{file} is not recognised: {EXPECTED}"))
}

/// Returns whether `text` is a configuration file or a server's reply, even one with mistakes.
pub fn is_deployment_file(text: &str) -> bool {
    let lines = InputPlace::default().with_lines(text);
    lines.iter().any(InputLine::has_content) && parse(&lines, &mut ImportNotes::default()).is_ok()
}

/// Returns a warning if `text` is a configuration file with a byte order mark. A server takes the
/// mark for a part of the first word (`loadServerConfigFromString`, 8.0.1, config.c:413).
pub(crate) fn byte_order_mark_warning(text: &InputText) -> Option<String> {
    if !text.has_byte_order_mark || !text.lines.iter().any(InputLine::has_content) {
        return None;
    }

    // A saved reply or a manifest may have the mark, since no server reads it.
    let content = parse(&text.lines, &mut ImportNotes::default());
    matches!(content, Ok(InitInputContent::ConfigFile(_))).then(|| {
        format!(
            "{} begins with a byte order mark, and a server does not start with such a file. Save \
             it as UTF-8 without the mark.",
            display_name(&text.path)
        )
    })
}

/// Returns whether the first line that is not a template's starts a YAML or JSON document.
pub(crate) fn resembles_yaml(lines: &[InputLine]) -> bool {
    let is_literal = |line: &&InputLine| {
        let text = line.text.trim_start();
        let is_template = ["{{", "{%", "{#"]
            .iter()
            .any(|opener| text.starts_with(opener));
        line.has_content() && !is_template
    };
    let first_word = lines
        .iter()
        .find(is_literal)
        .and_then(|line| line.text.split_whitespace().next());
    let starts_document = first_word.is_some_and(|word| {
        word.ends_with(':') || word.starts_with(['{', '[']) || matches!(word, "-" | "---")
    });
    starts_document
        || lines
            .iter()
            .any(|line| line.text.starts_with("apiVersion:"))
}

/// Returns whether at least half of the lines are settings. Other programs also have a `port`.
pub(crate) fn resembles_config_file(lines: &[InputLine]) -> bool {
    let mut settings = 0;
    let mut others = 0;
    for line in lines.iter().filter(|line| line.has_content()) {
        let text = line.text.trim();
        let (name, value) = text.split_once([' ', '\t']).unwrap_or((text, ""));
        // INI files, nginx and HAProxy.
        let is_foreign = value.trim_start().starts_with("= ")
            || (value.ends_with([';', '{']) && !name.ends_with("pass"));
        if matches!(name, "frontend" | "backend" | "listen" | "defaults") {
            return false;
        }

        let is_of_module = is_name(name) && name.contains('.');
        let is_template = find_placeholder(text).is_some_and(|placeholder| placeholder.start == 0);
        if !is_foreign && (is_known(name) || name.eq_ignore_ascii_case("sentinel")) {
            settings += 1;
        } else if is_foreign || !(is_of_module || is_template) {
            others += 1;
        }
    }
    settings >= others.max(1)
}

/// Returns the error for YAML or JSON that describes no deployment, with what to pass instead.
fn explain_other_yaml(file: &str, manifest: &Manifest) -> String {
    const AWS_KEYS: &str =
        "Parameters CacheParameterGroups ReplicationGroups CacheClusters Resources";
    let has = |key| manifest.documents.iter().any(|document| document.has(key));
    let values = if file == "standard input" {
        "values.yaml"
    } else {
        file
    };
    let helm = format!(
        "`helm template RELEASE CHART -f {} | rebound drill -`",
        shell_path(values)
    );

    if has("name") && (has("nodes") || has("timeline")) {
        format!("{file} is already a scenario: pass it to `rebound run`")
    } else if AWS_KEYS.split_whitespace().any(has) {
        format!(
            "{file} has no parameter with a value: pass the output of `aws elasticache \
             describe-cache-parameters --cache-parameter-group-name NAME`"
        )
    } else if HELM_KEYS.split_whitespace().any(has) {
        format!(
            "{file} looks like the values of a Helm chart, which only the chart can interpret: run {helm}"
        )
    } else if matches!(file.rsplit_once('.'), Some((_, "yaml" | "yml"))) {
        format!("{file} is not recognised: {EXPECTED}. For the values of a Helm chart, run {helm}")
    } else {
        // Other text, such as a log, often happens to be valid YAML.
        format!("{file} is not recognised: {EXPECTED}")
    }
}
