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
                let is_template = |it: &&InputLine| {
                    it.has_content() && (it.text.contains("{{") || it.text.contains("{%"))
                };
                match lines.iter().take(index + 2).rfind(is_template) {
                    Some(line) => format!(
                        "{}: the line has a template's placeholder: pass the rendered file, as \
                         in `helm template RELEASE CHART | rebound init -`",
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
        (!self.services().is_empty()).then_some(InitInputFormat::Compose)
    }

    /// Returns the Kubernetes objects, including those of a `List`.
    pub fn objects(&self) -> impl Iterator<Item = &ManifestNode> {
        let all = self
            .documents
            .iter()
            .flat_map(|it| it["items"].items().iter().chain([it]));
        all.filter(|it| it.has("kind") && (it.has("apiVersion") || it.has("metadata")))
    }

    /// Returns the services of a Compose file. In its first version, they are at the top level.
    pub fn services(&self) -> &[(String, ManifestNode)] {
        let Some(root) = self.documents.first() else {
            return &[];
        };
        let has_image =
            |(_, it): &(String, ManifestNode)| it["image"].text().is_some() || it.has("build");
        let services = root["services"].fields();
        let is_override = |(_, service): &(String, ManifestNode)| {
            service.tag().is_some() || service.fields().iter().any(|(key, field)| field.tag().is_some() || is_listed(key, "command deploy entrypoint environment extends networks ports restart volumes"))
        };
        if services.iter().any(|it| has_image(it) || is_override(it)) {
            services
        } else if root.fields().iter().all(has_image)
            && root.fields().iter().any(|(_, it)| it.has("links"))
        {
            root.fields()
        } else {
            &[]
        }
    }

    pub fn place(&self, node: &ManifestNode) -> &InputPlace {
        &self.lines[node.line().min(self.lines.len() - 1)].place
    }

    /// Returns the lines of a scalar. Those of a literal block have their own places.
    pub fn lines_of(&self, node: &ManifestNode) -> Vec<InputLine> {
        let text = node.text().unwrap_or_default().trim_start_matches('\n');
        let locate = |(index, text): (usize, &str)| {
            let own = self
                .lines
                .get(index)
                .filter(|it| it.text.trim() == text.trim());
            own.map_or(self.place(node), |it| &it.place).with_text(text)
        };
        (node.line()..).zip(text.lines()).map(locate).collect()
    }

    /// Returns the number after `--cluster-replicas`, or after the variable of Bitnami's images.
    pub fn cluster_replicas(&self) -> Option<usize> {
        let lines = self.lines.iter().filter(|it| it.has_content());
        let words = lines.flat_map(|it| {
            it.text
                .split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c))
        });
        let mut words = words.filter(|it| !["", "-", "value"].contains(it));
        words.find(|it| *it == "--cluster-replicas" || it.ends_with("_CLUSTER_REPLICAS"))?;
        words.next()?.parse::<u8>().ok().map(usize::from)
    }

    /// Returns the error for a manifest that describes no server.
    pub fn explain_no_server(&self) -> String {
        let file = &self.lines[0].place.file;
        let fix = if self.format() == Some(InitInputFormat::Compose) {
            "pass valkey.conf and sentinel.conf, or the output of CONFIG GET *"
        } else {
            "if an operator, Helm or Kustomize creates them, run `kubectl get \
             statefulsets,deployments,services,configmaps -o yaml | rebound init -`"
        };
        format!(
            "{file} has no container or configuration file of Valkey or Redis: {fix}. To ask the running servers, pass --cli"
        )
    }
}
