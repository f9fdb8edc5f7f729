//! Parser for YAML 1.2 with anchors and merge keys. `yes` and `no` are booleans, as in YAML 1.1.

use std::collections::{BTreeMap, BTreeSet};

use granit_parser::{Event, Marker, Parser, ScalarStyle, StrInput};
use serde_json::Value;

use super::{
    FORMATS, MAX_DEPTH, MAX_OBJECTS, ScenarioSyntaxError, SyntaxField, SyntaxNode, SyntaxNodeValue,
    parse_number,
};

/// The bytes that the copies for anchors and aliases may take in all. Nested aliases grow
/// exponentially.
const MAX_COPIED_BYTES: usize = 2 << 20;

/// The size limit of a scenario in YAML. Its values cannot be counted before it is parsed, as those
/// of JSON are, and this size has no room for more than a million.
pub(super) const MAX_SCENARIO_BYTES: usize = 2 << 20;

type Result<T> = std::result::Result<T, ScenarioSyntaxError>;

pub(super) fn parse(text: &str) -> Result<SyntaxNode> {
    if text.len() > MAX_SCENARIO_BYTES {
        let message = "is larger than 2 MiB, the limit for a scenario in YAML: expected a smaller \
                       one, or JSON of up to 16 MiB";
        return Err(ScenarioSyntaxError::new(0, message));
    }

    let mut reader = YamlReader::new(text);
    let mut root = None;
    loop {
        let (event, offset) = reader.next()?;
        if matches!(event, Event::StreamEnd) {
            break;
        }
        let node = reader.read_node(event, offset, 0)?;
        // A final `---` starts an empty document.
        if !matches!(node.content, SyntaxNodeValue::Scalar(Value::Null))
            && root.replace(node).is_some()
        {
            let message = "a second YAML document: expected one scenario in a file";
            return Err(ScenarioSyntaxError::new(offset, message));
        }
    }
    // Almost any text is a YAML string.
    root.filter(|root| !matches!(root.content, SyntaxNodeValue::Scalar(Value::String(_))))
        .ok_or_else(|| ScenarioSyntaxError::new(0, format!("not JSON or YAML data: {FORMATS}")))
}

/// Parses every document of another tool's file. Scalars other than null stay text.
pub(super) fn parse_verbatim(text: &str) -> Result<Vec<SyntaxNode>> {
    let mut reader = YamlReader::new(text);
    reader.is_verbatim = true;
    let mut documents = Vec::new();
    loop {
        let (event, offset) = reader.next()?;
        if matches!(event, Event::StreamEnd) {
            return Ok(documents);
        }
        documents.push(reader.read_node(event, offset, 0)?);
    }
}

struct YamlReader<'t> {
    events: Parser<'t, StrInput<'t>>,
    anchors: BTreeMap<usize, SyntaxNode>,
    copied_bytes: usize,
    objects: usize,
    /// Whether to accept tags, and to keep numbers and booleans as they are written.
    is_verbatim: bool,
}

fn offset_of(marker: &Marker) -> usize {
    marker.byte_offset().unwrap_or(marker.index())
}

impl<'t> YamlReader<'t> {
    fn new(text: &'t str) -> YamlReader<'t> {
        YamlReader {
            events: Parser::new_from_str(text),
            anchors: BTreeMap::new(),
            copied_bytes: 0,
            objects: 0,
            is_verbatim: false,
        }
    }

    /// Returns the next event that is a value or ends one, and its offset.
    fn next(&mut self) -> Result<(Event<'t>, usize)> {
        for event in self.events.by_ref() {
            let (event, span) = event.map_err(|error| {
                let message = format!("not JSON or YAML: {}", error.info());
                ScenarioSyntaxError::new(offset_of(error.marker()), message)
            })?;
            let ends = matches!(
                event,
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd
            );
            if ends || event.is_node() || event.is_alias() {
                return Ok((event, offset_of(&span.start)));
            }
        }
        Ok((Event::StreamEnd, 0))
    }

    /// Reads the value that starts with `event`.
    fn read_node(&mut self, event: Event<'t>, offset: usize, depth: usize) -> Result<SyntaxNode> {
        let fail = |message: &str| ScenarioSyntaxError::new(offset, message);
        if depth > MAX_DEPTH {
            return Err(ScenarioSyntaxError::too_deep(offset));
        }

        if let Some(id) = event.alias_id() {
            let anchor = self.anchors.get(&id);
            let node = anchor.ok_or_else(|| fail("an alias inside its own anchor"))?;
            let node = node.clone();
            // Nested aliases can grow exponentially, so each copy counts towards a limit.
            self.count_copy(&node, offset, depth)?;
            return Ok(node);
        }

        // A scenario has no tags. Verbatim mode reads the files of other tools, such as Compose,
        // and also keeps their numbers and booleans as text.
        if !self.is_verbatim && event.tag().is_some_and(|tag| tag.is_custom()) {
            return Err(fail("a YAML tag: put a text that starts with ! in quotes"));
        }
        let content = if let Some((text, style)) = event.scalar() {
            let has_string_tag = event
                .tag()
                .is_some_and(|tag| tag.is_yaml_core_schema_tag("str"));
            let is_text = has_string_tag || (self.is_verbatim && !plain_scalar(text).is_null());
            SyntaxNodeValue::Scalar(if style == ScalarStyle::Plain && !is_text {
                plain_scalar(text)
            } else {
                text.into()
            })
        } else if matches!(event, Event::SequenceStart(..)) {
            SyntaxNodeValue::List(self.read_items(depth + 1)?)
        } else if matches!(event, Event::MappingStart(..)) {
            self.count_object(offset)?;
            SyntaxNodeValue::Object(self.read_fields(depth + 1)?)
        } else {
            return Err(fail("not JSON or YAML: expected a value"));
        };

        let tag = event
            .tag()
            .filter(|tag| tag.is_custom())
            .map(|tag| tag.to_string().trim_start_matches('!').into());
        let node = SyntaxNode {
            offset,
            content,
            tag,
        };
        if let Some(id) = event.anchor_id() {
            self.count_copy(&node, offset, depth)?;
            self.anchors.insert(id, node.clone());
        }
        Ok(node)
    }

    fn read_items(&mut self, depth: usize) -> Result<Vec<SyntaxNode>> {
        let mut items = Vec::new();
        loop {
            let (event, offset) = self.next()?;
            if matches!(event, Event::SequenceEnd) {
                return Ok(items);
            }
            items.push(self.read_node(event, offset, depth)?);
        }
    }

    fn read_fields(&mut self, depth: usize) -> Result<Vec<SyntaxField>> {
        let mut fields = Vec::new();
        let mut merged = Vec::new();
        loop {
            let (event, offset) = self.next()?;
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let Some((key, style)) = event.scalar() else {
                return Err(ScenarioSyntaxError::new(offset, "expected text as a key"));
            };
            let (start, at) = self.next()?;
            let value = self.read_node(start, at, depth)?;
            if key == "<<" && style == ScalarStyle::Plain {
                merge(value, offset, &mut merged)?;
            } else {
                let key = key.to_owned();
                fields.push(SyntaxField { key, offset, value });
            }
        }

        // The mapping's own keys override merged ones, and an earlier merge overrides a later one.
        let mut keys: BTreeSet<String> = fields.iter().map(|field| field.key.clone()).collect();
        fields.extend(
            merged
                .into_iter()
                .filter(|field| keys.insert(field.key.clone())),
        );
        Ok(fields)
    }

    /// Charges an object of a scenario to the limit. The manifests of a whole cluster may have more.
    fn count_object(&mut self, offset: usize) -> Result<()> {
        self.objects += 1;
        if self.objects > MAX_OBJECTS && !self.is_verbatim {
            return Err(ScenarioSyntaxError::too_many(
                offset,
                MAX_OBJECTS,
                "objects",
            ));
        }
        Ok(())
    }

    /// Charges a copy of `node` at `depth` to the limits.
    fn count_copy(&mut self, node: &SyntaxNode, offset: usize, depth: usize) -> Result<()> {
        self.copied_bytes += 64;
        if depth > MAX_DEPTH {
            return Err(ScenarioSyntaxError::too_deep(offset));
        }
        match &node.content {
            SyntaxNodeValue::Scalar(value) => {
                self.copied_bytes += value.as_str().map_or(0, str::len)
            }
            SyntaxNodeValue::List(items) => {
                for item in items {
                    self.count_copy(item, offset, depth + 1)?;
                }
            }
            SyntaxNodeValue::Object(fields) => {
                for field in fields {
                    self.copied_bytes += field.key.len();
                    self.count_copy(&field.value, offset, depth + 1)?;
                }
            }
        }
        if self.copied_bytes > MAX_COPIED_BYTES {
            let message = "the aliases expand to more than 2 MiB: expected fewer nested aliases";
            return Err(ScenarioSyntaxError::new(offset, message));
        }
        Ok(())
    }
}

/// Appends the fields of the value of a merge key, which is an object or a list of objects.
fn merge(value: SyntaxNode, offset: usize, merged: &mut Vec<SyntaxField>) -> Result<()> {
    match value.content {
        SyntaxNodeValue::Object(fields) => merged.extend(fields),
        SyntaxNodeValue::List(items) => {
            for item in items {
                merge(item, offset, merged)?;
            }
        }
        SyntaxNodeValue::Scalar(_) => {
            let message = "expected an object or a list of objects after <<";
            return Err(ScenarioSyntaxError::new(offset, message));
        }
    }
    Ok(())
}

/// Returns the value of a scalar without quotes.
pub(in crate::scenario) fn plain_scalar(text: &str) -> Value {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" | "yes" | "Yes" | "YES" => true.into(),
        "false" | "False" | "FALSE" | "no" | "No" | "NO" => false.into(),
        _ => parse_number(text).unwrap_or_else(|| text.into()),
    }
}
