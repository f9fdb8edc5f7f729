//! SARIF's message strings, in which braces and square brackets are syntax.

use serde::Serialize;

/// A `message` or a `multiformatMessageString`. Its constructors are the only way into a log for
/// text that a viewer shows as a message.
#[derive(Serialize)]
pub(super) struct SarifMessage {
    text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    markdown: Option<String>,
}

impl SarifMessage {
    /// Returns the message that a viewer shows as `text`, without placeholders or links.
    pub fn plain(text: &str) -> SarifMessage {
        SarifMessage {
            text: escape_placeholders(&escape_links(text)),
            markdown: None,
        }
    }

    /// Returns a message from Rebound's own Markdown, whose source serves as its plain text.
    pub fn formatted(markdown: &str) -> SarifMessage {
        SarifMessage {
            markdown: Some(escape_placeholders(markdown)),
            ..SarifMessage::plain(markdown)
        }
    }
}

/// Doubles each brace, as plain and formatted messages must (SARIF 2.1.0, §3.11.5).
fn escape_placeholders(text: &str) -> String {
    text.replace('{', "{{").replace('}', "}}")
}

/// Escapes the characters of which a plain message could form an embedded link (§3.11.6).
fn escape_links(text: &str) -> String {
    text.replace('\\', r"\\")
        .replace('[', r"\[")
        .replace(']', r"\]")
}

#[cfg(test)]
mod tests {
    use super::SarifMessage;

    #[test]
    fn plain_text_forms_no_placeholder_and_no_link() {
        let message = SarifMessage::plain(r"{0} {{a}} [b](1) \[c\](2) \");
        assert_eq!(message.text, r"{{0}} {{{{a}}}} \[b\](1) \\\[c\\\](2) \\");
        assert_eq!(message.markdown, None);
    }

    #[test]
    fn markdown_keeps_its_links_and_forms_no_placeholder() {
        let message = SarifMessage::formatted("`{0}` [a](https://a.example)");
        assert_eq!(message.markdown.unwrap(), "`{{0}}` [a](https://a.example)");
        assert_eq!(message.text, r"`{{0}}` \[a\](https://a.example)");
    }
}
