//! A parsed YAML or JSON input, whose values know their lines.

use std::cell::RefCell;
use std::collections::BTreeSet;

use rebound_sim::scenario::ManifestNode;

use crate::report::InitInputFormat;
use crate::source::{InputLine, InputPlace, is_listed, join_lines};

/// The documents of an input.
pub struct Manifest {
    pub documents: Vec<ManifestNode>,
    lines: Vec<InputLine>,
    /// The identities of the nodes that a reader has consumed.
    pub(super) read_nodes: RefCell<BTreeSet<*const ManifestNode>>,
}

impl Manifest {
    /// Parses `lines`, which are not empty.
    pub fn parse(lines: &[InputLine]) -> Result<Manifest, String> {
        let documents =
            ManifestNode::parse(&(join_lines(lines) + "\n")).map_err(|(index, message)| {
                let is_template = |line: &&InputLine| {
                    line.has_content() && (line.text.contains("{{") || line.text.contains("{%"))
                };
                match lines.iter().take(index + 2).rfind(is_template) {
                    Some(line) => format!(
                        "{}: the line has a template's placeholder: pass the rendered file, as \
                         in `helm template RELEASE CHART | rebound drill -`",
                        line.place
                    ),
                    None => format!("{}: {message}", lines[index.min(lines.len() - 1)].place),
                }
            })?;
        Ok(Manifest {
            documents,
            lines: lines.to_vec(),
            read_nodes: RefCell::default(),
        })
    }

    /// Returns the format, if it is one that describes containers.
    pub fn format(&self) -> Option<InitInputFormat> {
        if self.objects().next().is_some() {
            return Some(InitInputFormat::Kubernetes);
        }
        let mut documents = self.documents.iter();
        let has_services = documents.any(|document| !Self::services(document).is_empty());
        has_services.then_some(InitInputFormat::Compose)
    }

    /// Returns the Kubernetes objects, including those of a `List`.
    pub fn objects(&self) -> impl Iterator<Item = &ManifestNode> {
        let all = self
            .documents
            .iter()
            .flat_map(|document| document["items"].items().iter().chain([document]));
        all.filter(|node| node.has("kind") && (node.has("apiVersion") || node.has("metadata")))
    }

    /// Returns the services of a Compose document. In its first version, they are at the top level.
    pub(crate) fn services(root: &ManifestNode) -> &[(String, ManifestNode)] {
        let has_image = |(_, service): &(String, ManifestNode)| {
            service["image"].text().is_some() || service.has("build")
        };
        let services = root["services"].fields();
        // An override file may name no image, but has typical fields, or a tag such as `!reset`.
        let is_override = |(_, service): &(String, ManifestNode)| {
            const KEYS: &str =
                "command deploy entrypoint environment extends networks ports restart volumes";
            let mut fields = service.fields().iter();
            service.tag().is_some()
                || fields.any(|(key, field)| field.tag().is_some() || is_listed(key, KEYS))
        };

        if services
            .iter()
            .any(|entry| has_image(entry) || is_override(entry))
        {
            services
        } else if root.fields().iter().all(has_image)
            && root
                .fields()
                .iter()
                .any(|(_, service)| service.has("links"))
        {
            root.fields()
        } else {
            &[]
        }
    }

    pub fn file(&self) -> &str {
        &self.lines[0].place.file
    }

    pub fn place(&self, node: &ManifestNode) -> &InputPlace {
        &self.lines[node.line().min(self.lines.len() - 1)].place
    }

    /// Returns the lines of a scalar. Those of a literal block have their own places.
    pub(crate) fn lines_of(&self, node: &ManifestNode) -> Vec<InputLine> {
        let text = node.text().unwrap_or_default().trim_start_matches('\n');
        let locate = |(index, text): (usize, &str)| {
            let source_line = self
                .lines
                .get(index)
                .filter(|line| line.text.trim() == text.trim());
            source_line
                .map_or(self.place(node), |line| &line.place)
                .with_text(text)
        };
        (node.line()..).zip(text.lines()).map(locate).collect()
    }

    /// Returns the number after `--cluster-replicas`, or after the variable of Bitnami's images.
    pub(crate) fn cluster_replicas(&self) -> Option<usize> {
        let lines = self.lines.iter().filter(|line| line.has_content());
        let words = lines.flat_map(|line| {
            line.text
                .split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c))
        });
        let mut words = words.filter(|word| !["", "-", "value"].contains(word));
        words.find(|word| *word == "--cluster-replicas" || word.ends_with("_CLUSTER_REPLICAS"))?;
        words.next()?.parse::<u8>().ok().map(usize::from)
    }

    /// Returns the error for a manifest that describes no server.
    pub(crate) fn explain_no_server(&self) -> String {
        let file = &self.lines[0].place.file;
        let fix = if self.format() == Some(InitInputFormat::Compose) {
            "pass valkey.conf and sentinel.conf, or the output of CONFIG GET *"
        } else {
            "if an operator, Helm or Kustomize creates them, run `kubectl get \
             statefulsets,deployments,services,configmaps -o yaml | rebound drill -`"
        };
        format!(
            "{file} has no container or configuration file of Valkey or Redis: {fix}. To ask the running servers, pass --cli"
        )
    }
}
