//! A read-only view of another tool's YAML or JSON, such as a Kubernetes manifest.

use std::ops::Index;

use super::{SyntaxNode, SyntaxNodeValue, yaml};

/// A value with its line. Indexing by a missing key gives an empty node.
#[derive(Default)]
pub struct ManifestNode {
    line: usize,
    tag: Option<Box<str>>,
    text: Option<String>,
    items: Vec<ManifestNode>,
    fields: Vec<(String, ManifestNode)>,
}

impl ManifestNode {
    /// Parses all documents of a text whose lines end with LF.
    ///
    /// # Errors
    /// The index of a line, and a message that does not quote it.
    pub fn parse(text: &str) -> Result<Vec<ManifestNode>, (usize, String)> {
        let ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
        let line_at = |offset| ends.partition_point(|end| *end < offset);
        let documents =
            yaml::parse_verbatim(text).map_err(|error| (line_at(error.offset), error.message))?;
        Ok(documents
            .into_iter()
            .map(|document| ManifestNode::new(document, &line_at))
            .collect())
    }

    fn new(syntax: SyntaxNode, line_at: &dyn Fn(usize) -> usize) -> ManifestNode {
        let convert = |child| ManifestNode::new(child, line_at);
        let mut node = ManifestNode {
            line: line_at(syntax.offset),
            tag: syntax.tag,
            ..ManifestNode::default()
        };
        match syntax.content {
            SyntaxNodeValue::Scalar(value) => node.text = value.as_str().map(str::to_owned),
            SyntaxNodeValue::List(items) => node.items.extend(items.into_iter().map(convert)),
            SyntaxNodeValue::Object(fields) => {
                node.fields.extend(
                    fields
                        .into_iter()
                        .map(|field| (field.key, convert(field.value))),
                );
            }
        }
        node
    }

    /// Returns the index of the line on which the value starts.
    pub fn line(&self) -> usize {
        self.line
    }

    /// Returns its custom tag, without the `!`.
    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    /// Returns a scalar other than null, as it is written.
    pub fn text(&self) -> Option<&str> {
        self.text.as_deref()
    }

    /// Returns the items of a list, or none.
    pub fn items(&self) -> &[ManifestNode] {
        &self.items
    }

    /// Returns the fields of an object in their order, or none.
    pub fn fields(&self) -> &[(String, ManifestNode)] {
        &self.fields
    }

    /// Returns whether this is an object with `key`.
    pub fn has(&self, key: &str) -> bool {
        self.fields.iter().any(|(own, _)| own == key)
    }
}

impl Index<&str> for ManifestNode {
    type Output = ManifestNode;

    fn index(&self, key: &str) -> &ManifestNode {
        static MISSING: ManifestNode = ManifestNode {
            line: 0,
            tag: None,
            text: None,
            items: Vec::new(),
            fields: Vec::new(),
        };
        let field = self.fields.iter().rfind(|(own, _)| own == key);
        field.map_or(&MISSING, |(_, value)| value)
    }
}
