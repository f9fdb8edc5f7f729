//! Rustdoc's JSON for a set of crates, with references resolved across them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::Value;

/// The documentation of several crates that may refer to each other.
pub struct Crates {
    documents: Vec<Value>,
    /// Every item with a path, by its kind and the path of its definition.
    definitions: BTreeMap<String, ItemId>,
}

/// An item in one of the [`Crates`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ItemId {
    document: usize,
    id: u64,
}

impl ItemId {
    /// The item that `id` refers to in the document of this item.
    pub fn sibling(self, id: &Value) -> ItemId {
        let id = id.as_u64().expect("rustdoc's IDs are numbers");
        ItemId { id, ..self }
    }
}

impl Crates {
    /// Reads every `*.json` file in `folder`.
    pub fn read(folder: &Path) -> Crates {
        let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{folder:?}: {error}"));
        let documents: Vec<Value> = entries
            .map(|entry| entry.expect("a directory entry").path())
            .filter(|path| path.extension().is_some_and(|found| found == "json"))
            .map(|path| serde_json::from_slice(&fs::read(path).expect("a readable file")))
            .collect::<Result<_, _>>()
            .expect("rustdoc writes JSON");
        let mut definitions = BTreeMap::new();
        for (document, json) in documents.iter().enumerate() {
            for (id, summary) in json["paths"].as_object().expect("rustdoc lists paths") {
                if summary["crate_id"] == 0 {
                    let id = id.parse().expect("rustdoc's IDs are numbers");
                    definitions.insert(definition_key(summary), ItemId { document, id });
                }
            }
        }
        Crates {
            documents,
            definitions,
        }
    }

    /// The root module of each crate.
    pub fn roots(&self) -> impl Iterator<Item = ItemId> {
        let documents = self.documents.iter().enumerate();
        documents.map(|(document, json)| ItemId { document, id: 0 }.sibling(&json["root"]))
    }

    /// The item's JSON, or null if its document does not define it.
    pub fn item(&self, item: ItemId) -> &Value {
        &self.documents[item.document]["index"][item.id.to_string()]
    }

    /// The item's kind, such as `struct`, and the details of that kind.
    pub fn inner(&self, item: ItemId) -> (&str, &Value) {
        variant(&self.item(item)["inner"])
    }

    /// The item's own name.
    pub fn name(&self, item: ItemId) -> &str {
        text(&self.item(item)["name"])
    }

    /// The path at which the item is defined, which may lead through private modules.
    pub fn definition_path(&self, item: ItemId) -> Vec<&str> {
        list(&self.summary(item)["path"]).iter().map(text).collect()
    }

    /// The item in the crate that defines it, or `None` if that crate is not among these.
    pub fn resolve(&self, item: ItemId) -> Option<ItemId> {
        if self.item(item)["crate_id"] == 0 {
            return Some(item);
        }
        let key = definition_key(self.summary(item));
        self.definitions.get(&key).copied()
    }

    /// Follows aliases that only rename a type of these crates, such as `type Old<T> = New<T>`.
    pub fn unalias(&self, item: ItemId) -> ItemId {
        let ("type_alias", alias) = self.inner(item) else {
            return item;
        };
        let ("resolved_path", target) = variant(&alias["type"]) else {
            return item;
        };
        let parameters = list(&alias["generics"]["params"]).iter();
        let arguments = list(&target["args"]["angle_bracketed"]["args"]).iter();
        let arguments = arguments.map(|argument| match variant(argument) {
            ("lifetime", name) => name,
            (_, argument) => &argument["generic"],
        });
        let only_renames = parameters.map(|parameter| &parameter["name"]).eq(arguments);
        match self.resolve(item.sibling(&target["id"])) {
            Some(target) if only_renames => self.unalias(target),
            _ => item,
        }
    }

    fn summary(&self, item: ItemId) -> &Value {
        &self.documents[item.document]["paths"][item.id.to_string()]
    }
}

fn definition_key(summary: &Value) -> String {
    format!("{} {}", summary["kind"], summary["path"])
}

/// Splits a serialized Rust enum into the variant's name and its content.
pub fn variant(value: &Value) -> (&str, &Value) {
    match value.as_object().and_then(|object| object.iter().next()) {
        Some((name, content)) => (name, content),
        None => (text(value), &Value::Null),
    }
}

/// The elements of an array. Null has none.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The content of a string. Null is empty.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
