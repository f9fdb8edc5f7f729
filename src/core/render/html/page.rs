//! The page template: head, styles, data and scripts.

use maud::{PreEscaped, html};
use rebound_sim::scenario::escape;

use crate::output::sanitize;
use crate::render::document::Document;

/// The colours, fonts and layout of all pages.
const STYLE: &str = concat!(
    include_str!("palette.css"),
    include_str!("base.css"),
    include_str!("../report/assets/pages.css"),
    include_str!("../report/assets/charts.css"),
    include_str!("chart/marks.css"),
);

/// The scripts of all pages. Each does nothing without the elements that it enhances.
const SCRIPT: &str = concat!(
    include_str!("../report/assets/copy.js"),
    include_str!("../report/assets/sort.js"),
    include_str!("../report/assets/options.js"),
    include_str!("../report/assets/stack.js"),
    include_str!("../report/assets/seeds.js"),
    include_str!("../report/assets/heat.js"),
);

/// Forbids all network access, so that opening a shared report contacts no server.
const SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

const GENERATOR: &str = concat!("rebound ", env!("CARGO_PKG_VERSION"));

/// The parts of an HTML page.
#[derive(Default)]
pub struct HtmlPage {
    pub title: String,
    pub body: Document,
    /// JSON for the index of a folder, in the `<meta>` element named `rebound-page`.
    pub metadata: Option<String>,
    /// JSON for the scripts, in the element with the ID `data`.
    pub data: Option<String>,
    /// A further style sheet.
    pub style: &'static str,
    /// A further script.
    pub script: &'static str,
}

/// Returns a page that needs nothing but its `body`.
pub fn page(title: impl Into<String>, body: Document) -> HtmlPage {
    HtmlPage {
        title: title.into(),
        body,
        ..HtmlPage::default()
    }
}

impl HtmlPage {
    pub fn render(&self) -> String {
        // `<` occurs only inside JSON strings, where this escape is equivalent and closes no element.
        let script_data = |json: &str| PreEscaped(sanitize::json(json).replace('<', "\\u003c"));

        let page = html! {
            // The writer of files recognises a page by this spelling.
            (PreEscaped("<!doctype html>\n"))
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    meta name="generator" content=(GENERATOR);
                    meta http-equiv="Content-Security-Policy" content=(SECURITY_POLICY);
                    @if let Some(json) = &self.metadata {
                        meta name="rebound-page" content=(sanitize::json(json));
                    }
                    title { (escape(&self.title)) }
                    style { "\n" (PreEscaped(STYLE)) (PreEscaped(self.style)) }
                }
                body {
                    main id="main" { "\n" (self.body.html()) }
                    footer.faint { (GENERATOR) }
                    @if let Some(json) = &self.data {
                        script type="application/json" id="data" { (script_data(json)) }
                    }
                    script { (PreEscaped("\n\"use strict\";\n")) (PreEscaped(SCRIPT)) (PreEscaped(self.script)) }
                }
            }
            "\n"
        };
        page.into_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_leaves_its_element_and_nothing_may_be_loaded() {
        let page = HtmlPage {
            data: Some("{\"a\":\"</script><!--\u{2028}\"}".to_owned()),
            ..page("</title><script>alert(1)</script>", Document::default())
        };
        let html = page.render();
        assert!(!html.contains("<script>alert"), "{html}");
        assert!(html.contains(r#"{"a":"\u003c/script>\u003c!--\u2028"}"#));
        assert!(html.contains("default-src 'none'"), "{html}");
    }
}
