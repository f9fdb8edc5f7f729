//! The servers' own words for the errors that a trace has only in the model's terms.

use std::collections::BTreeMap;

use rebound_server::valkey::Reply;

use super::Annotation;

/// The latest text of each error and each redirect, with its dash.
#[derive(Clone, Debug, Default)]
pub struct ErrorTexts(BTreeMap<String, String>);

fn key(reply: Reply) -> Option<String> {
    if let Reply::Redirect(redirect) = reply {
        return Some(format!("{} {}", redirect.kind, redirect.to.0));
    }
    let Reply::Error(error) = reply else {
        return None;
    };
    Some(error.text().to_owned())
}

impl ErrorTexts {
    pub fn observe(&mut self, annotation: &Annotation) {
        if let Annotation::ErrorText(reply, text) = annotation
            && let Some(key) = key(*reply)
        {
            self.0.insert(key, text.clone());
        }
    }

    pub fn get(&self, reply: Reply) -> Option<&str> {
        // A run of the model has none, and its story must not allocate.
        if self.0.is_empty() {
            return None;
        }
        self.0.get(&key(reply)?).map(String::as_str)
    }
}
