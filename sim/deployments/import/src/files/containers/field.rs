//! A view of a manifest that records what is read, so that everything else can be reported.

use rebound_sim::scenario::{MAX_NODES, ManifestNode};

use super::file_text::FileText;
use super::manifest::Manifest;
use crate::directive::ConfigDirective;
use crate::notes::{ImportNotes, UnreadKind};
use crate::source::InputPlace;

/// A value in a manifest, which may be missing.
#[derive(Copy, Clone)]
pub(crate) struct ManifestField<'m> {
    manifest: &'m Manifest,
    node: &'m ManifestNode,
}

impl<'m> ManifestField<'m> {
    pub(crate) fn new(manifest: &'m Manifest, node: &'m ManifestNode) -> Self {
        ManifestField { manifest, node }
    }

    /// Returns the field at a path such as `spec.replicas`.
    pub(crate) fn at(self, path: &str) -> Self {
        path.split('.').fold(self, Self::child)
    }

    /// Returns the field `key`, which may contain dots.
    pub(crate) fn child(self, key: &str) -> Self {
        Self::new(self.manifest, &self.node[key])
    }

    pub(crate) fn tag(self) -> Option<&'m str> {
        self.node.tag()
    }

    pub(crate) fn has(self, key: &str) -> bool {
        self.node.has(key)
    }

    pub(crate) fn place(self) -> &'m InputPlace {
        self.manifest.place(self.node)
    }

    pub(crate) fn items(self) -> impl DoubleEndedIterator<Item = Self> + Clone {
        self.node
            .items()
            .iter()
            .map(move |item| Self::new(self.manifest, item))
    }

    pub(crate) fn fields(self) -> impl Iterator<Item = (&'m str, Self)> + Clone {
        self.node
            .fields()
            .iter()
            .map(move |(key, value)| (key.as_str(), Self::new(self.manifest, value)))
    }

    /// Returns a scalar, and marks it as read.
    pub(crate) fn text(self) -> Option<&'m str> {
        self.node.text().inspect(|_| self.mark_read())
    }

    /// Returns the scalar at `path`, or an empty text.
    pub(crate) fn text_at(self, path: &str) -> &'m str {
        self.at(path).text().unwrap_or_default()
    }

    /// Returns a scalar as a file, whose lines know their places.
    pub(crate) fn file_text(self) -> FileText {
        let ends_line = self.text().is_some_and(|text| text.ends_with('\n'));
        FileText::from_lines(self.manifest.lines_of(self.node), ends_line)
    }

    /// Marks the value and everything in it as read.
    pub(crate) fn mark_read(self) {
        self.manifest.read_nodes.borrow_mut().insert(self.node);
    }

    /// Marks fields that cannot matter. Spaces separate the paths, and `PATH=VALUE` applies only to
    /// that value.
    pub(crate) fn ignore(self, paths: &str) {
        for entry in paths.split_whitespace() {
            let (path, value) = entry.split_once('=').unzip();
            let field = self.at(path.unwrap_or(entry));
            if value.is_none() || value == field.node.text() {
                field.mark_read();
            }
        }
    }

    /// Reports each field below this one that has a value and was neither read nor ignored.
    pub(crate) fn report_unread(self, notes: &mut ImportNotes) {
        for (key, field) in self.fields().filter(|(key, _)| !key.starts_with("x-")) {
            field.report_as(key, notes);
        }
    }

    fn report_as(self, key: &str, notes: &mut ImportNotes) {
        if self.is_read() {
            return;
        }
        if self.contains(Self::is_read) {
            self.items().for_each(|item| item.report_as(key, notes));
            self.report_unread(notes);
        } else if self.contains(|field| field.node.text().is_some_and(|text| !text.is_empty())) {
            notes.unread(UnreadKind::Field, self.place(), key);
        }
    }

    fn is_read(self) -> bool {
        self.manifest
            .read_nodes
            .borrow()
            .contains(&std::ptr::from_ref(self.node))
    }

    fn contains(self, holds: fn(Self) -> bool) -> bool {
        let mut children = self.items().chain(self.fields().map(|(_, field)| field));
        holds(self) || children.any(|child| child.contains(holds))
    }
}

/// Parses the value of the manifest's field `key`.
pub(crate) fn parse_count(place: &InputPlace, key: &str, text: &str) -> Result<u64, String> {
    let field = ConfigDirective {
        place: place.clone(),
        name: key.to_owned(),
        arguments: Vec::new(),
        source: None,
    };
    field.check_rendered(text)?;
    let most = if key == "replicas" {
        MAX_NODES as u64
    } else {
        u32::MAX.into()
    };
    let count = text.parse().ok().filter(|count| *count <= most);
    count.ok_or_else(|| field.error(&format!("expected a number from 0 to {most}")))
}

/// Parses a memory limit such as `1.5Gi` or `512m`. `base` is 1,000 or 1,024, for a unit without `i`.
pub(crate) fn parse_memory(text: &str, base: f64) -> Option<u64> {
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = text[number.len()..].to_ascii_lowercase();
    let base = if unit.contains('i') { 1024.0 } else { base };
    let power = match unit.chars().next() {
        None => 0,
        Some(prefix) => "bkmgt".find(prefix)?,
    };
    let bytes = number.trim().parse::<f64>().ok()? * base.powi(power as i32);
    (bytes >= 1.0).then_some(bytes as u64)
}
