//! The checksum of a checkpoint: XXH3-128 of the compact JSON of its build information and content.

use serde::Serialize;
use xxhash_rust::xxh3::Xxh3Default;

/// Returns the checksum of `content` from the build `origin`.
pub fn of_value(origin: &impl Serialize, content: &impl Serialize) -> String {
    digest(Some(origin), &compact_json(content))
}

/// Returns the checksum of the content as it is spelled in the file `text`.
///
/// This differs from [`of_value`] for a file that was written before a field was added to the
/// content's type. The checksum of format version 4 covers no origin.
pub fn of_text(origin: Option<&impl Serialize>, text: &str) -> Option<String> {
    let text = strip_whitespace(text);
    // The content is the last field.
    let (_, rest) = text.split_once(r#","content":"#)?;
    Some(digest(origin, rest.strip_suffix('}')?.as_bytes()))
}

fn digest(origin: Option<&impl Serialize>, content: &[u8]) -> String {
    let mut hasher = Xxh3Default::new();
    if let Some(origin) = origin {
        hasher.update(&compact_json(origin));
    }
    hasher.update(content);
    format!("{:032x}", hasher.digest128())
}

fn compact_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("checkpoints hold only JSON types")
}

/// Removes the whitespace between the tokens of a JSON text.
fn strip_whitespace(json: &str) -> String {
    let mut in_string = false;
    let mut escaped = false;
    let keep = |char: &char| {
        if *char == '"' && !escaped {
            in_string = !in_string;
        }
        escaped = *char == '\\' && !escaped;
        in_string || !char.is_ascii_whitespace()
    };
    json.chars().filter(keep).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_and_value_agree_and_cover_origin_and_content() {
        let content = json!({"path": "a \"b\" c\\", "seeds": [1, 20]});
        let file = json!({"checksum": "", "content": content});
        let text = serde_json::to_string_pretty(&file).expect("JSON");
        let origin = json!({"model": "2"});
        let checksum = Some(of_value(&origin, &content));
        assert_eq!(of_text(Some(&origin), &text), checksum);
        assert_ne!(of_text(None::<&()>, &text), checksum);
        assert_ne!(of_text(Some(&origin), &text.replace("20", "21")), checksum);
        assert_ne!(of_text(Some(&origin), &text.replace("a ", "a")), checksum);
    }
}
